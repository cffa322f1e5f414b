"""Reads the JSON-RPC of A2A 0.3 and 1.0: which task and context a call or a reply is about. Any other body is a call
about nothing."""

import hashlib
import json
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from . import version

STREAMS = {"SendStreamingMessage", "SubscribeToTask", "message/stream", "tasks/resubscribe"}
SENDS = {"SendMessage", "SendStreamingMessage", "message/send", "message/stream"}
LISTS = {"ListTasks", "tasks/list"}
CARDS = {"GetExtendedAgentCard", "agent/getAuthenticatedExtendedCard"}
# The parameter that names the task.
TASK_IN = {
    "GetTask": "id", "CancelTask": "id", "SubscribeToTask": "id",
    "CreateTaskPushNotificationConfig": "taskId", "GetTaskPushNotificationConfig": "taskId",
    "ListTaskPushNotificationConfigs": "taskId", "DeleteTaskPushNotificationConfig": "taskId",
    "tasks/get": "id", "tasks/cancel": "id", "tasks/resubscribe": "id",
    "tasks/pushNotificationConfig/set": "taskId", "tasks/pushNotificationConfig/get": "id",
    "tasks/pushNotificationConfig/list": "id", "tasks/pushNotificationConfig/delete": "id"}
METHODS = SENDS | LISTS | CARDS | TASK_IN.keys()

Json = dict[str, Any]


class Subject(NamedTuple):
    """Something that lives at one server."""

    kind: str  # "task" or "context"
    id: str

    @property
    def key(self) -> str:
        """Stands for the subject in tables and between bridges, because an id can have any length."""
        return hashlib.blake2b(f"{self.kind} {self.id}".encode(errors="surrogatepass"), digest_size=16).hexdigest()


def object_of(value: object) -> Json:
    return value if isinstance(value, dict) else {}


def parse(body: bytes) -> Json:
    """Returns {} for everything but a JSON object."""
    try:
        return object_of(json.loads(body))
    except (ValueError, RecursionError):
        return {}


def result_of(body: bytes) -> Json:
    return object_of(parse(body).get("result"))


def encode(value: object) -> bytes:
    # JSON can hold half of a surrogate pair, but only as an escape.
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode(errors="backslashreplace")


def snake_case(name: str) -> str:
    return "".join("_" + letter.lower() if letter.isupper() else letter for letter in name)


def member(holder: Json, name: str) -> Any:
    """ProtoJSON allows task_id for taskId."""
    return holder[name] if name in holder else holder.get(snake_case(name))


def is_error(body: bytes) -> bool:
    """Whether the body is a JSON-RPC error."""
    reply = parse(body) if b'"error"' in body else {}
    return "jsonrpc" in reply and isinstance(reply.get("error"), dict)


def _subjects(*found: tuple[str, object]) -> list[Subject]:
    return [Subject(kind, name) for kind, name in found if isinstance(name, str) and name]


def subjects_of_reply(body: bytes) -> list[Subject]:
    """Returns the task and the context of the reply to a message, or of an event."""
    result = result_of(body)
    is_task = result.get("kind") == "task" or "status" in result and "id" in result
    if "kind" not in result:  # since 1.0, the name of a wrapper tells the kind
        for name in ("task", "message", "statusUpdate", "artifactUpdate"):
            if inner := object_of(member(result, name)):
                result, is_task = inner, name == "task"
                break
    return _subjects(("task", member(result, "id" if is_task else "taskId")), ("context", member(result, "contextId")))


@dataclass
class Call:
    """A request. `version`: see version.py; `headers`: those that go to the server with it."""

    body: bytes
    version: int = 0
    headers: dict[str, str] = field(default_factory=dict)
    trace: dict[str, str] = field(default_factory=dict)  # The client's trace headers become options of the call.

    def __post_init__(self) -> None:
        request = parse(self.body)
        method, number = request.get("method"), request.get("id")
        self.id = number if type(number) in (str, int, float) else None
        self.method = method if isinstance(method, str) else ""
        self.params = object_of(request.get("params"))
        # An agent has no header for the version, and without one a server assumes 0.3, which has no such method.
        if not self.version and self.method in METHODS and "/" not in self.method:
            self.version = version.V1_0

    @property
    def is_1_0(self) -> bool:
        """Whether this is a call of A2A 1.0 or later."""
        return self.version >= version.V1_0 and self.method in METHODS

    @property
    def subjects(self) -> list[Subject]:
        """The task that the call is about, and then its context."""
        if self.method in TASK_IN:
            return _subjects(("task", member(self.params, TASK_IN[self.method])))
        if self.method in LISTS:
            return _subjects(("context", member(self.params, "contextId")))
        return _subjects(("task", member(self._message, "taskId")), ("context", member(self._message, "contextId")))

    @property
    def references(self) -> list[Subject]:
        """The tasks that a message refers to."""
        tasks = member(self._message, "referenceTaskIds")
        return _subjects(*(("task", task) for task in tasks)) if isinstance(tasks, list) else []

    @property
    def _message(self) -> Json:
        return object_of(self.params.get("message")) if self.method in SENDS else {}

    def another(self, method: str, params: Json, number: int | None = None) -> "Call":
        """Returns a call that the bridge makes for the same client. `number`: of another version."""
        tenant = {"tenant": self.params["tenant"]} if "tenant" in self.params else {}
        request = {"jsonrpc": "2.0", "id": 0 if self.id is None else self.id, "method": method,
                   "params": tenant | params}
        return Call(encode(request), self.version if number is None else number, self.headers, self.trace)
