"""Typed services: functions that are declared at import time, and served by one Agent."""

from __future__ import annotations

import contextlib
import inspect
import os
import sys
from collections.abc import AsyncIterator, Callable, Collection
from typing import Any, TypeVar, Union

from ._agent import Agent
from ._arguments import check_capability, checked_parallel
from ._callers import checked_callers
from ._handler_table import Handler
from ._message import Error
from ._service import Declaration, Service
from ._signature import innermost
from ._tool_description import described
from ._tools import ToolServer, tool_names

_Function = TypeVar("_Function", bound=Callable[..., Any])
_Lifespan = Callable[["App"], Union[contextlib.AbstractAsyncContextManager[object], AsyncIterator[object]]]


class App:
    """A set of typed functions, which `sluice run MODULE:APP` or `async with app` serves.

        app = sluice.App()

        @app.serve("orders/price", parallel=4, tool=True)
        def price(order: Order) -> Quote: ...

    `lifespan(app)` is an async context manager or generator. It is entered before the app connects, and left after
    the last call has ended. With `mask_errors`, callers receive "internal error" for every exception other than a
    HandlerError, and only the log has its text. `instructions` tell a model how to use the tools, and each MCP server
    of the app has them.

    `file` and `options` are those of Agent. Creating an App does not connect to a router."""

    def __init__(self, file: str | os.PathLike[str] | None = None, *, lifespan: _Lifespan | None = None,
                 mask_errors: bool = False, instructions: str | None = None, **options: Any) -> None:
        if lifespan is not None and (not callable(lifespan) or inspect.iscoroutinefunction(lifespan)
                                     or inspect.isgeneratorfunction(inspect.unwrap(lifespan))):
            raise TypeError("'lifespan' must be an async function that takes the app and yields once")
        if instructions is not None and not isinstance(instructions, str):
            raise TypeError("'instructions' must be a string")
        self.file = file
        self.options = options
        self._lifespan: Any = lifespan
        if inspect.isasyncgenfunction(lifespan):
            self._lifespan = contextlib.asynccontextmanager(lifespan)
        self._masks_errors = mask_errors
        self._instructions = instructions
        self._cleanup: contextlib.AsyncExitStack | None = None  # It is set while the app starts, runs or stops.
        self._declared: dict[str, Declaration] = {}
        self._agent: Agent | None = None

    @property
    def agent(self) -> Agent:
        """The open agent, with which async functions can call other services."""
        if self._agent is None and self._cleanup is not None:
            raise RuntimeError("the app has no agent while its lifespan starts or ends: open a sluice.Agent there")
        if self._agent is None:
            raise RuntimeError("the app is not running: use 'sluice run MODULE:APP' or 'async with app'")
        return self._agent

    @property
    def capabilities(self) -> list[str]:
        """The capabilities of the functions, followed by those of their MCP servers."""
        servers = {f"mcp/{tool_names(name)[0]}" for name, one in self._declared.items() if one.is_tool}
        return [*self._declared, *sorted(servers)]

    def serve(self, capability: str, parallel: int = 100, *, tool: bool = False,
              callers: Collection[str] | None = None, input_schema: dict[str, Any] | None = None,
              title: str | None = None, description: str | None = None,
              annotations: object = None) -> Callable[[_Function], _Function]:
        """Declares the function of a capability, and returns it unchanged.

        A single parameter receives the whole payload, and several receive the members of a JSON object. Invalid input
        fails with code 400. A parameter of the type Message receives the message. Plain functions run in threads, and
        generators stream their items. With `tool`, "orders/price" is also the tool "price" of the MCP server "orders".
        It lists `input_schema` unchanged, if that is given. Calls are still validated by the parameters' types.
        Clients show `title` to people, and `description` replaces the docstring. `annotations` are MCP's hints, such as
        {"readOnlyHint": True}, as a dictionary or a Pydantic model.
        `parallel` and `callers` are those of Agent.serve(), and also apply to tool calls."""
        if not isinstance(capability, str) or callable(parallel):
            raise TypeError('write @app.serve("CAPABILITY") above the function')
        if not isinstance(parallel, int) or parallel < 1:
            raise ValueError("'parallel' must be a positive integer")
        if tool:
            tool_names(capability)
        listed = described(tool, title, description, annotations, input_schema)
        allowed = checked_callers(callers)
        frame = sys._getframe(1)
        scope = {} if frame.f_locals is frame.f_globals else dict(frame.f_locals)
        revision = len(self._declared)

        def declare(function: _Function) -> _Function:
            if self._agent is not None:
                raise RuntimeError("declare all functions before the app starts")
            if capability in self._declared:
                raise ValueError(f"the app already has a function for '{capability}'")
            self._declared[capability] = Declaration(capability, function, parallel, allowed, tool, scope, revision,
                                                     listed)
            return function
        return declare

    def _add_handlers(self, agent: Any) -> None:
        """Annotations are evaluated only now, so that they can name classes that are defined after the function."""
        first_revision = agent._handlers.revision
        agent._handlers.masks_errors = self._masks_errors
        servers: dict[str, ToolServer] = {}
        for capability, declared in self._declared.items():
            try:
                service = Service(declared, agent._handlers)
                if declared.is_tool:
                    name, tool = tool_names(capability)
                    if f"mcp/{name}" in self._declared:
                        raise ValueError(f"the app already has a function for 'mcp/{name}'")
                    servers.setdefault(name, ToolServer(name, self._instructions, agent._handlers)).add(tool, service)
            except Exception as error:  # Evaluating an annotation can raise any exception.
                function = innermost(declared.function).__name__
                raise Error(f"cannot serve '{capability}' with {function}(): {error}") from error
            check_capability(capability)
            agent._add(Handler(capability, service.answer, checked_parallel(declared.parallel), False,
                               declared.callers, first_revision + declared.revision, origin=declared.function))
        for name, server in servers.items():
            # Each tool has its own limit and caller lists.
            agent._add(Handler(f"mcp/{name}", server.answer, checked_parallel(sys.maxsize), False,
                               revision=agent._handlers.revision, is_dispatcher=True))

    async def __aenter__(self) -> App:
        """Returns when the router has accepted all capabilities."""
        if self._cleanup is not None:
            raise RuntimeError("the app is already running")
        self._cleanup = cleanup = contextlib.AsyncExitStack()
        try:
            if self._lifespan is not None:
                await cleanup.enter_async_context(self._lifespan(self))
            agent = Agent(self.file, **self.options)
            self._add_handlers(agent)
            self._agent = agent
            cleanup.push_async_callback(self._close_agent)
            await agent.__aenter__()
            await agent.ready()
        except BaseException:
            await self.__aexit__()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        """Finishes the calls in progress, closes the agent, and ends the lifespan. The lifespan is not given the
        exception, so that the code after a plain `yield` also runs after a failure."""
        try:
            if self._cleanup is not None:
                await self._cleanup.aclose()
        finally:
            self._cleanup = None

    async def _close_agent(self) -> None:
        try:
            await self.agent.close()
        finally:
            self._agent = None
