"""The types of _agent.py. scripts/lint compares them with that module."""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping, Sequence
from os import PathLike
from ssl import SSLContext
from typing import Any, TypeVar, Union, overload

from ._handlers import Input
from ._job_protocol import JobStatus
from ._jobs import Job
from ._message import Message, Recipients, User
from ._sync_handlers import Input as ThreadInput

_Path = Union[str, PathLike[str]]
_Callers = Union[list[str], tuple[str, ...], set[str], frozenset[str], None]
_Self = TypeVar("_Self", bound=Agent)
_Handler = TypeVar("_Handler", bound=Callable[[Input], Any] | Callable[[ThreadInput], Any])

class Agent:
    name: str
    id: str
    registered: bool
    def __init__(self, file: _Path | None = ..., *, telemetry: object = ..., name: str | None = ...,
                 token: str | None = ..., pass_: str | None = ..., routers: _Path | Sequence[str] | None = ...,
                 failback: bool | None = ..., compress_encrypted: bool | None = ...,
                 ssl: SSLContext | None = ..., tenant: int | None = ..., compress: int | None = ...,
                 max_memory: int | None = ..., max_waiting: int | None = ..., accept_timeout_ms: float | None = ...,
                 open_timeout_ms: float | None = ..., close_timeout_ms: float | None = ...) -> None: ...
    def __del__(self) -> None: ...
    async def __aenter__(self: _Self) -> _Self: ...
    async def __aexit__(self, kind: object = ..., *_: object) -> None: ...
    def counters(self) -> dict[str, int]: ...

    async def request(self, to: str, payload: object = ..., timeout: float | None = ..., *, conversation: object = ...,
                      type: int = ..., priority: int | None = ..., traceparent: str | None = ...,
                      tracestate: str | None = ..., wait: float | None = ..., silence: float | None = ...,
                      detached: bool = ..., trace: bool = ..., repeatable: bool = ..., eager: bool = ...,
                      batch: bool = ...,
                      metadata: Mapping[str, str] | None = ..., for_user: User | str | None = ...) -> Message: ...
    async def send(self, to: str, payload: object = ..., timeout: float | None = ..., *, conversation: object = ...,
                   type: int = ..., priority: int | None = ..., traceparent: str | None = ...,
                   tracestate: str | None = ..., wait: float | None = ..., silence: float | None = ...,
                   detached: bool = ..., trace: bool = ..., batch: bool = ...,
                   metadata: Mapping[str, str] | None = ..., for_user: User | str | None = ...) -> None: ...
    def stream(self, to: str, payload: object = ..., timeout: float | None = ..., *, conversation: object = ...,
               type: int = ..., priority: int | None = ..., traceparent: str | None = ..., tracestate: str | None = ...,
               wait: float | None = ..., silence: float | None = ..., detached: bool = ..., trace: bool = ...,
               repeatable: bool = ..., eager: bool = ...,
               metadata: Mapping[str, str] | None = ...,
               for_user: User | str | None = ...) -> AsyncGenerator[Message, None]: ...
    def post(self, to: str, payload: object = ..., *, conversation: object = ..., type: int = ...,
             priority: int | None = ..., traceparent: str | None = ..., tracestate: str | None = ...,
             lifetime: float | None = ..., trace: bool = ...) -> None: ...

    async def submit(self, to: str, payload: object = ..., timeout: float | None = ..., *, key: str | None = ...,
                     delay: float | None = ..., attempts: int | None = ..., attempt_timeout: float | None = ...,
                     lifetime: float | None = ..., priority: int | None = ..., type: int = ...,
                     conversation: object = ..., wait: float | None = ..., traceparent: str | None = ...,
                     tracestate: str | None = ...,
                     metadata: Mapping[str, str] | None = ..., for_user: User | str | None = ...) -> Job: ...
    def job(self, id: str) -> Job: ...
    def jobs(self, *, state: str | None = ..., to: str | None = ...) -> AsyncIterator[JobStatus]: ...

    async def want(self, *selectors: str, group: str | None = ..., timeout: float | None = ...) -> None: ...
    async def unwant(self, *selectors: str, group: str | None = ..., timeout: float | None = ...) -> None: ...
    async def affected(self, record: object, timeout: float | None = ...) -> Recipients: ...
    async def publish(self, record: object, payload: object = ..., timeout: float | None = ..., *,
                      traceparent: str | None = ..., tracestate: str | None = ...) -> Recipients: ...
    def enqueue(self, record: object, payload: object = ..., *, traceparent: str | None = ...,
                tracestate: str | None = ...) -> None: ...
    async def flush(self, timeout: float | None = ...) -> int: ...

    @overload
    def serve(self, capability: str | None = ..., parallel: float = ..., parts: bool = ..., *, callers: _Callers = ...,
              thread: bool = ...) -> Callable[[_Handler], _Handler]: ...
    @overload
    def serve(self, capability: _Handler, parallel: float = ..., parts: bool = ..., *, callers: _Callers = ...,
              thread: bool = ...) -> _Handler: ...
    async def ready(self) -> None: ...
    async def run(self) -> None: ...
    def drain(self) -> None: ...
    async def close(self, timeout: float | None = ..., *, strict: bool = ...) -> None: ...

async def connect(file: _Path | None = ..., *, telemetry: object = ..., name: str | None = ..., token: str | None = ...,
                  pass_: str | None = ..., routers: _Path | Sequence[str] | None = ..., ssl: SSLContext | None = ...,
                  failback: bool | None = ..., compress_encrypted: bool | None = ...,
                  tenant: int | None = ..., compress: int | None = ..., max_memory: int | None = ...,
                  max_waiting: int | None = ..., accept_timeout_ms: float | None = ...,
                  open_timeout_ms: float | None = ..., close_timeout_ms: float | None = ...) -> Agent: ...
