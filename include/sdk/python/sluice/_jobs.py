"""Durable jobs as submitters and handlers see them, with and without asyncio."""

from __future__ import annotations

import asyncio
import itertools
import time
import weakref
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from ._job_protocol import Answer, JobStatus, Operation, retry_delay_text, whole_bytes
from ._message import Error, Message, closed, log

_saves = itertools.count(1)  # These numbers order the checkpoints of each attempt.


class JobClient:
    """Performs the operations of one agent, which it does not keep alive."""

    def __init__(self, agent: Any) -> None:
        self._agent = weakref.proxy(agent)
        self._warned_end = 0

    async def perform(self, operation: Operation) -> Answer:
        while True:
            try:
                if answer := operation.answer_in(await self._agent._ask_daemon(operation)):
                    return self._noted(answer)
                continue
            except Error as error:
                pause = operation.pause_after(error)
            await asyncio.sleep(pause)
            self._check_open()

    def perform_sync(self, operation: Operation) -> Answer:
        while True:
            try:
                if answer := operation.answer_in(self._agent._ask_daemon(operation)):
                    return self._noted(answer)
                continue
            except Error as error:
                pause = operation.pause_after(error)
            time.sleep(pause)
            self._check_open()

    async def each(self, state: str | None, to: str | None) -> AsyncIterator[JobStatus]:
        after: str | None = "0"
        while after:
            page = await self.perform(Operation("list", {"state": state, "to": to, "after": after}))
            for status in page.listed():
                yield status
            after = page.fields.get("next")

    def each_sync(self, state: str | None, to: str | None) -> Iterator[JobStatus]:
        after: str | None = "0"
        while after:
            page = self.perform_sync(Operation("list", {"state": state, "to": to, "after": after}))
            yield from page.listed()
            after = page.fields.get("next")

    def _check_open(self) -> None:
        """The reason "closed" can come from a stopping gateway, or from the agent itself."""
        link = self._agent._link_if_open()
        if link is None:
            raise closed()
        link.check()

    def _noted(self, answer: Answer) -> Answer:
        """Warns of each job that will not run, and once for each pass, which is known by its expiry time."""
        if "warning" in answer.fields:
            end = round(answer.status().ends or 0)
            if end == 0 or end != self._warned_end:
                log.warning("%s", answer.fields["warning"])
            self._warned_end = end or self._warned_end
        return answer


class _Handle:
    def __init__(self, agent: Any, id: str) -> None:
        self._agent = agent
        self._client: JobClient = agent._job_client
        self.id = str(id)

    def __repr__(self) -> str:
        return f"<sluice job {self.id}>"


class Job(_Handle):
    """Refers to a stored job, which continues without this object."""

    async def result(self, timeout: float | None = None) -> Message:
        """Waits for the handler's reply, or raises the job's last error. A timeout cancels nothing."""
        return (await self._client.perform(Operation("result", {"id": self.id}, timeout=timeout))).result()

    async def status(self) -> JobStatus:
        return (await self._client.perform(Operation("status", {"id": self.id}))).status()

    async def payload(self) -> Message:
        """Returns what was submitted. A job that is done no longer has its payload."""
        return (await self._client.perform(Operation("payload", {"id": self.id}))).message()

    async def cancel(self) -> JobStatus:
        """Cancels the job and its running attempt. A job that has ended stays as it is."""
        return (await self._client.perform(Operation("cancel", {"id": self.id}))).status()

    async def retry(self) -> JobStatus:
        """Starts a failed or cancelled job again, or renews the pass of an open job."""
        return (await self._client.perform(Operation("retry", {"id": self.id}))).status()


class SyncJob(_Handle):
    """Like sluice.Job, but the methods block."""

    def result(self, timeout: float | None = None) -> Message:
        return self._client.perform_sync(Operation("result", {"id": self.id}, timeout=timeout)).result()

    def status(self) -> JobStatus:
        return self._client.perform_sync(Operation("status", {"id": self.id})).status()

    def payload(self) -> Message:
        return self._client.perform_sync(Operation("payload", {"id": self.id})).message()

    def cancel(self) -> JobStatus:
        return self._client.perform_sync(Operation("cancel", {"id": self.id})).status()

    def retry(self) -> JobStatus:
        return self._client.perform_sync(Operation("retry", {"id": self.id})).status()


class _Attempt:
    def __init__(self, message: Message, perform: Callable[[Operation], Any]) -> None:
        option = message._message.job
        self.id: str = option["id"]
        self.attempt: int = option["attempt"]
        self._fields = {"id": self.id, "token": option["token"]}
        self._message, self._perform = message, perform

    def _load(self) -> Any:
        return self._perform(Operation("load", self._fields, attempt=self._message))

    def _save(self, checkpoint: object) -> Any:
        try:
            data = whole_bytes(checkpoint, "a checkpoint", 1)
        except Error as error:
            error._is_from_output = True
            raise
        return self._perform(Operation("save", {**self._fields, "number": next(_saves)}, data, attempt=self._message))

    def _set_retry_delay(self, seconds: float) -> Any:
        fields = {**self._fields, "delay": retry_delay_text(seconds)}
        return self._perform(Operation("retry_delay", fields, attempt=self._message))


class JobAttempt(_Attempt):
    """The job that a handler works on. `attempt` counts from 1. Trust it only as far as the message's caller."""

    async def load(self) -> bytes | None:
        """Returns the job's last checkpoint, or None."""
        return (await self._load()).checkpoint()

    async def save(self, checkpoint: object) -> None:
        """Replaces the checkpoint, which is encoded like a payload, and returns when it is on disk."""
        await self._save(checkpoint)

    async def set_retry_delay(self, seconds: float) -> None:
        """If this attempt fails, the next one starts after this delay instead of the usual backoff."""
        await self._set_retry_delay(seconds)


class SyncJobAttempt(_Attempt):
    """Like sluice.JobAttempt, for handlers in threads."""

    def load(self) -> bytes | None:
        return self._load().checkpoint()

    def save(self, checkpoint: object) -> None:
        self._save(checkpoint)

    def set_retry_delay(self, seconds: float) -> None:
        self._set_retry_delay(seconds)
