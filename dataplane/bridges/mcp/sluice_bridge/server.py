"""One server as the fleet sees it: of MCP 2026-07-28, whatever it is itself. Callers may share a session with it, so
their ids and progress tokens are replaced by numbers of the bridge."""

import contextlib
from collections.abc import AsyncGenerator, Callable, Collection

import sluice
from sluice_bridge_common import MAX_BYTES, metadata
from sluice_bridge_common.callers import bare

from . import messages
from .caller import Origin, with_baggage, with_trace, without_claims
from .description import Description
from .messages import PREFIX, TOO_DEEP, TOO_LARGE, VERSION, Failure, Json, Message, Refused, error_for
from .questions import ASKING, Call, Questions
from .session import Session, tools_in
from .sessions import NoRoom, Sessions
from .waiting import first_of

LISTEN = "subscriptions/listen"
CACHEABLE = ("server/discover", "tools/list", "prompts/list", "resources/list", "resources/templates/list",
             "resources/read")
PASSIVE = (LISTEN, *CACHEABLE[:-1])  # These are no work: they do not excuse silence, and start or prolong no session.
# With these, a caller would change an older server for all others, or see what they do.
# A name with a slash at its end stands for all below it.
NOT_PASSED = ("initialize", "ping", "logging/", "resources/subscribe", "resources/unsubscribe", "notifications/")
NOT_FOR_OLD = ("tasks/", LISTEN)
PLAINTEXT = "this MCP server has a session for each caller, so it accepts only encrypted calls; see tenants[].seal"


class Server:
    """`own` is the bridge's own session, which has greeted the server. `on_failure` gets the cause of each failed
    request. `on_sharing` is as for Sessions."""

    def __init__(self, own: Session, description: Description, on_failure: Callable[[str], None],
                 on_sharing: Callable[[], None]) -> None:
        self.own = own
        self.sessions = Sessions(own, description, on_sharing)
        self._link = own.link
        self._description = description
        self._on_failure = on_failure

    @property
    def version(self) -> str:
        return self._link.version or VERSION

    @property
    def is_empty(self) -> bool:
        """As far as the greeting has shown."""
        announced, tools = self.own.announced, self.own.tools
        if not isinstance(announced, dict) or announced.keys() & {"prompts", "resources"}:
            return False
        return "tools" not in announced if tools is None else not tools

    async def answer(self, message: sluice.Message) -> AsyncGenerator[bytes, None]:
        """The handler of the capability."""
        request = Message.read(bytes(message)) or Message.of()
        if refusal := self._refusal_of(request):
            yield refusal.text.encode()
            return
        origin = Origin.of(message)
        if origin.principal is None and self._description.sessions == "caller":
            self._on_failure(PLAINTEXT)
            raise sluice.HandlerError(403, PLAINTEXT)
        try:
            request = with_trace(without_claims(request, "params"), message.traceparent, message.tracestate)
            request = with_baggage(request, metadata.exported(message, self._description.metadata))
            async with (self._session_for(request, origin) as session,
                        contextlib.aclosing(self._replies_to(request, origin, session)) as replies):
                async for reply in replies:
                    if len(data := reply.text.encode()) > MAX_BYTES:
                        raise Refused(f"its reply {TOO_LARGE}")
                    yield data
        except NoRoom as error:
            self._on_failure(str(error))
            text = f"the bridge has not run the request: {error}"
            yield error_for(request.get("id"), messages.INTERNAL, text).text.encode()
        except (Failure, RecursionError) as error:
            failure = error if isinstance(error, Failure) else Refused(f"a message {TOO_DEEP}")
            if not self._link.end.done():
                self._on_failure(str(failure))
            outcome = "may have run" if failure.has_run else "has not run"
            text = f"the MCP server behind the bridge has failed, and {outcome} the request: {failure}"
            yield error_for(request.get("id"), messages.INTERNAL, text).text.encode()

    def _refusal_of(self, request: Message) -> Message | None:
        number, method = request.get("id"), request.get("method")
        if type(number) not in (str, int) or not isinstance(method, str):
            return error_for(number, messages.INVALID_REQUEST, "the message is not a JSON-RPC request")
        for members in (request.value, request.get("params")):  # a server may take "Name" for "name"
            if isinstance(members, dict) and len(set(map(without_case, members))) != len(members):
                return error_for(number, messages.INVALID_REQUEST, "two JSON keys differ only in their case")
        if any(name != "params" and bare(name) == "params" for name in request.value):
            return error_for(number, messages.INVALID_REQUEST, 'a JSON key differs from "params" only in its spelling')
        if is_among(method, NOT_PASSED + (NOT_FOR_OLD if self._link.version else ())):
            return error_for(number, messages.METHOD_NOT_FOUND, "this method is not supported")
        if method == "tools/call" and not self.offers(request.get("params", "name")):
            return error_for(number, messages.INVALID_PARAMS, "there is no tool of this name")
        return None

    def offers(self, tool: object) -> bool:
        named, left_out = self._description.tools, self._description.without_tools
        return not self._description.hides_tools or isinstance(tool, str) and tool not in left_out and (
            named is None or tool in named)

    def _is_answer(self, request: Message) -> bool:
        return self._link.version is not None and Questions.is_answer(request)

    def _session_for(self, request: Message, origin: Origin) -> contextlib.AbstractAsyncContextManager[Session]:
        is_call = request.get("method") not in PASSIVE
        return self.sessions.use(origin, is_call=is_call, may_open=is_call and not self._is_answer(request))

    def _source_for(self, request: Message, origin: Origin, session: Session) -> AsyncGenerator[Message, None]:
        method = request.get("method")
        if method in PASSIVE:
            return session.exchange(request, origin.identity)
        if not self._link.version or method not in ASKING:
            return self._work(request, origin, session, None)
        if self._is_answer(request):
            return session.questions.go_on(request, origin)
        call = session.questions.new_call(request, origin)
        return session.questions.begin(call, self._work(request, origin, session, call))

    async def _work(self, request: Message, origin: Origin, session: Session,
                    call: Call | None) -> AsyncGenerator[Message, None]:
        response = None
        with self.own.watch.call(), session.watch.call():  # work in one session may keep the whole server busy
            async with contextlib.aclosing(session.exchange(request, origin.identity, call)) as replies:
                async for reply in replies:
                    if reply.is_response:
                        response = reply
                        break
                    yield reply
        if response is not None:
            yield response

    async def _replies_to(self, request: Message, origin: Origin, session: Session) -> AsyncGenerator[Message, None]:
        if self._link.version and request.get("method") == "server/discover":
            yield self._for_caller(request, Message.of(id=0, result=session.discovered))
            return
        is_endless = request.get("method") == LISTEN
        wants_log = request.get("params", "_meta", PREFIX + "logLevel") is not None
        async with contextlib.aclosing(self._source_for(request, origin, session)) as replies:
            while True:
                coming = anext(replies)
                reply = await first_of(coming, session.leaving.wait()) if is_endless else await coming
                if reply is True or reply.get("method") == "notifications/cancelled":  # the end of a subscription
                    reply = Message.of(id=0, result={"resultType": "complete", "_meta": {PREFIX + "subscriptionId": 0}})
                if wants_log or reply.get("method") != "notifications/message":
                    yield self._for_caller(request, reply)
                if reply.is_response:
                    return

    def _for_caller(self, request: Message, reply: Message) -> Message:
        patch: Json = {"id": request.get("id")} if reply.is_response else {}
        place = "result" if reply.is_response else "params"
        changed: Json = {}
        if reply.get("params", "progressToken") is not None:
            changed["progressToken"] = request.get("params", "_meta", "progressToken")
        if reply.get(place, "_meta", PREFIX + "subscriptionId") is not None:
            changed["_meta"] = {PREFIX + "subscriptionId": request.get("id")}
        if (self._link.version and isinstance(reply.get("result"), dict)
                and reply.get("result", "resultType") != "input_required"):
            changed["resultType"] = "complete"
            changed |= {"ttlMs": 0, "cacheScope": "private"} if request.get("method") in CACHEABLE else {}
        if self._link.version and reply.get("error", "code") == messages.OLD_NOT_FOUND:
            patch["error"] = {"code": messages.INVALID_PARAMS}
        if self._description.hides_tools and request.get("method") == "tools/list" and "result" in reply.value:
            changed["tools"] = [tool for tool in tools_in(reply) if self.offers(tool.get("name"))]
        return reply.patched(patch | ({place: changed} if changed else {}))


def is_among(method: str, names: Collection[str]) -> bool:
    return any(method.startswith(name) if name.endswith("/") else method == name for name in names)


def without_case(name: str) -> str:
    """Java's equalsIgnoreCase() also takes the Turkish letters for i, which casefold() keeps apart."""
    return name.replace("\u0130", "i").replace("\u0131", "i").casefold()
