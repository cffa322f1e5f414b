"""Decides which handler gets a message, and who may call it, for the agents with and without asyncio.

One function is one handler: its caller lists also protect its capabilities that have no list. The library or the
gateway enforces one list for each capability, but may deliver a message before it knows that list, as on a new
connection. All lists are therefore checked again here. The capability None stands for messages that name none."""

from __future__ import annotations

import dataclasses
import inspect
import threading
from collections.abc import Callable
from typing import Any

from ._callers import Callers
from ._message import Message, log, note_no_handler, without_secrets


@dataclasses.dataclass(eq=False)
class Handler:
    """The arguments of one call of serve()."""

    capability: str | None
    function: Callable[[Any], Any]
    parallel: int  # 0 means no limit.
    reads_parts: bool
    callers: Callers = None
    # The table's revision when serve() was called. Stacked decorators share it, because Python evaluates all of them
    # before it applies the first.
    revision: int = 0
    in_thread: bool = False
    has_warned: bool = False  # The log already says that it blocks the event loop.
    places: Any = None  # The semaphore or the threads that enforce `parallel`.
    announced: Callers = None  # The list that the link was last given.
    has_inherited: bool = False  # It has had a list of its function, so replacing that list must not make it public.
    origin: Any = None  # The program's own function. It differs from `function` if an App has wrapped it.
    is_dispatcher: bool = False  # It passes calls to the other handlers, so it does not count as a function.

    def __post_init__(self) -> None:
        if self.origin is None:
            self.origin = self.function

    @property
    def is_label(self) -> bool:
        return ":" in str(self.capability)

    def shares_function(self, other: Handler) -> bool:
        if self.revision == other.revision:  # Other decorators may stand between the two.
            return self.is_label or other.is_label or inspect.unwrap(self.origin) == inspect.unwrap(other.origin)
        return bool(self.origin == other.origin)

    def stays_public(self, other: Handler) -> bool:
        """Programs for release 0.4.0 serve public and restricted capabilities with one function, in separate calls."""
        if self.has_inherited or self.is_label or self.capability is None or self.revision == other.revision:
            return False
        return "/" in self.capability or self.revision < other.revision


class HandlerTable:
    """Any thread may use it."""

    def __init__(self) -> None:
        self.by_capability: dict[str | None, Handler] = {}
        self.revision = 0
        self._routes: dict[str | None, tuple[Handler, list[tuple[str, ...]]]] = {}  # A caller must be on each list.
        self._unannounced: dict[str | None, None] = {}  # The lists of these routes may have changed.
        self._changing = threading.RLock()

    def add(self, handler: Handler) -> None:
        with self._changing:
            affects_all = handler.capability is None or handler.capability in self.by_capability
            self.by_capability[handler.capability] = handler
            self.revision += 1
            handlers = self.by_capability.values()
            changed = {one.capability: (one, self._inherit_lists(one)) for one in handlers
                       if affects_all or one is handler or one.has_inherited
                       or (handler.callers and not one.callers and one.shares_function(handler))}
            self._unannounced.update(dict.fromkeys(changed))
            routes = {**self._routes, **changed}
            if None not in self.by_capability:
                routes.pop(None, None)
            main = (next((one for one in handlers if not one.is_dispatcher and not one.is_label), None)
                    or min(handlers, key=lambda one: one.is_dispatcher))
            if None not in routes and all(one.is_dispatcher or main.shares_function(one) for one in handlers):
                routes[None] = main, [one.callers for one in handlers if one.callers]
            self._routes = routes
            restricted = [one for one in handlers if one.callers]
        for name, (public, lists) in changed.items():
            if not lists and any(handler in (one, public) and one.shares_function(public) for one in restricted):
                log.warning("any service can still call '%s', although its function has a 'callers' list for another "
                            "capability; give it a list or a function of its own", without_secrets(str(name)))

    def _inherit_lists(self, handler: Handler) -> list[tuple[str, ...]]:
        if handler.callers:
            return [handler.callers]
        lists = [other.callers for other in self.by_capability.values()
                 if other.callers and handler.shares_function(other) and not handler.stays_public(other)]
        handler.has_inherited |= bool(lists)
        default = self._default_list()
        return [*lists, default] if default else lists

    def announce(self, link: Any, capability: str | None) -> None:
        """Tells the library or the gateway how a new handler takes its messages, and which lists it has changed."""
        with self._changing:
            added = self.by_capability[capability]
            if added.reads_parts:
                link.accept_parts()
            default, default_lists = self._routes[None] if None in self._routes else (None, [])
            for name in {**self._unannounced, capability: None}:
                handler, lists = self._routes[name]
                inherited = [one for one in lists if one is not self._default_list()]
                callers = handler.callers or next(iter(inherited), None)
                if name is not None and (handler is added or callers != handler.announced):
                    handler.announced = callers
                    link.allow(name, callers)
            self._unannounced.clear()
            # The link would also apply this list to the public capabilities.
            is_closed = default_lists and all(lists for _, lists in self._routes.values())
            link.allow(None, default_lists[0] if is_closed else None)
            if capability is not None and added.parallel:
                link.limit(capability, added.parallel)
            link.limit(None, default.parallel if default else 0)  # It also counts messages until their handlers end.

    def _default_list(self) -> Callers:
        return self.by_capability[None].callers if None in self.by_capability else None

    def allows(self, link: Any, message: Message, capability: str) -> bool:
        """Whether the sender may call this capability, whichever address the message has."""
        return all(link.is_from(message, callers) for callers in self._routes[capability][1])

    def select(self, link: Any, message: Message) -> Handler | None:
        """Returns the handler to run, or None if the message was refused or must first be joined."""
        routes = self._routes
        route = routes.get(None if len(self.by_capability) == 1 else message.capability)
        if route is None:
            note_no_handler(message)
            link.refuse(message, "this agent has no handler for this message")
            return None
        handler, lists = route
        for callers in lists:
            if not link.is_from(message, callers):
                who = "unauthenticated callers" if message.caller is None else message.caller.service
                link.refuse(message, f"this agent does not accept this message from {who}", 403)
                return None
        if message._is_in_parts and not handler.reads_parts:
            link.join(message)
            return None
        return handler
