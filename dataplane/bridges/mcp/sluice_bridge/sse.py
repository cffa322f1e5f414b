"""A server with the transport HTTP+SSE of 2024-11-05. All its messages come as events of one GET, and the first event
says where to POST those of the client. The session ends with that stream."""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator
from typing import Any

from sluice_bridge_common import client, events
from yarl import URL

from . import caller
from .description import Description
from .link import Channel, Pace
from .messages import TOO_LARGE, Down, Message, Refused, Rejected, why_unreadable
from .remote import Remote, Site, failure_of, is_same_site
from .server_log import ServerLog

ENDPOINT_S = 10


class Sse(Channel):
    """`owner` is as for Remote."""

    is_metered = True

    def __init__(self, site: Site, owner: dict[str, str], server_log: ServerLog) -> None:
        super().__init__()
        self._remote = Remote(site, self, owner)
        self._log = server_log
        self._endpoint: asyncio.Future[URL] = asyncio.get_running_loop().create_future()
        self._reading = asyncio.create_task(self._read())

    @property
    def has_issued_session(self) -> bool:
        return True

    def another(self, owner: dict[str, str]) -> "Sse":
        """Returns a link for a further session."""
        return Sse(self._remote.site, owner, self._log)

    async def notify(self, message: Message) -> None:
        if not self._endpoint.done():
            either: set[asyncio.Future[Any]] = {self._endpoint, self._reading}
            await asyncio.wait(either, timeout=ENDPOINT_S, return_when=asyncio.FIRST_COMPLETED)
        if not self._endpoint.done():
            raise self._reading.result() if self._reading.done() else Refused("the server announced no endpoint")
        self._check_open()
        headers = {"Content-Type": "application/json"} | caller.headers_of(message)
        async with self._remote.request("POST", headers, message.text, self._endpoint.result()) as response:
            if response.status == 404:
                self.give_up("the server no longer knows the session")
            if response.status >= 300:
                raise failure_of(response)

    def tell(self, message: Message) -> None:
        self._remote.send_later(lambda: self.notify(message))

    def give_up(self, why: str) -> None:
        super().give_up(why)
        self._remote.abort()

    def _note(self, text: str) -> None:
        self._log.write(text, logging.WARNING)

    async def _read(self) -> Down | Refused:
        """Returns why it has ended."""
        failure: Down | Refused = Down("the server closed its event stream")
        try:
            async with self._remote.request("GET", {"Accept": events.MEDIA_TYPE}) as response:
                if response.status != 200 or response.content_type != events.MEDIA_TYPE:
                    raise failure_of(response)
                decoder, pace = events.Decoder(), Pace()
                async for chunk in response.content.iter_any():
                    for data in decoder.feed(chunk):
                        if not self._take_event(decoder.name, data, response.url):
                            await pace.spend(0)
                    await pace.spend(len(chunk) // 10)
        except (Down, Refused) as error:
            failure = error
        except ValueError:
            failure = Refused(f"its reply {TOO_LARGE}")
        self.give_up(str(failure))
        return failure

    def _take_event(self, name: bytes, data: bytes, url: URL) -> bool:
        """Returns whether it has ended a request."""
        if name == b"endpoint" and not self._endpoint.done():
            try:
                endpoint = url.join(client.url_of(data.decode().strip())).with_user(None)
            except ValueError as error:
                raise Rejected("the endpoint that the server announced is not a URL") from error
            if not is_same_site(url, endpoint):
                raise Rejected("the endpoint that the server announced is on another site")
            self._endpoint.set_result(endpoint)
        elif name in (b"", b"message") and data:
            if message := Message.read(data, "replace"):
                return self._take(message)
            self._take_unreadable(data, why_unreadable(data))
        return False

    async def aclose(self) -> None:
        try:
            await self._remote.flush()
        finally:
            self._reading.cancel()
            self.give_up("the bridge closed the connection")
            await self._remote.close()


@contextlib.asynccontextmanager
async def connected(description: Description, server_log: ServerLog) -> AsyncIterator[Sse]:
    async with contextlib.aclosing(Sse(Site(description), {}, server_log)) as link:
        yield link
