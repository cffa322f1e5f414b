"""What a user says of one server, by options or in a list of servers."""

import dataclasses
import re
from collections.abc import Mapping

MOST_NAME = 24
SESSIONS = ("caller", "shared")


def is_server_name(name: object) -> bool:
    return isinstance(name, str) and len(name) <= MOST_NAME and bool(re.fullmatch("[a-z0-9-]+", name))


@dataclasses.dataclass(frozen=True, repr=False)
class Description:
    """It has either `command` or `url`. All but the name may hold secrets."""

    name: str  # offered as mcp/NAME
    command: tuple[str, ...] = ()
    env: Mapping[str, str | None] = dataclasses.field(default_factory=dict)  # over the bridge's own; None removes one
    cwd: str | None = None
    url: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    header_files: tuple[str, ...] = ()
    transport: str = ""  # "sse": HTTP+SSE is tried before Streamable HTTP
    tools: frozenset[str] | None = None  # those that are offered; None: all
    without_tools: frozenset[str] = frozenset()  # those that are never offered
    callers: tuple[str, ...] | None = None  # patterns of the services that may call; None: anybody
    asks: frozenset[str] = frozenset({"form", "sampling"})  # what an older server may ask of callers; also "url"
    metadata: frozenset[str] = frozenset()  # These keys of a call's metadata are sent to the server.
    silence_s: float = 300  # for which the server may say nothing during a call
    sessions: str | None = None  # one of SESSIONS; None shares the session too, but with a warning
    session_idle_s: int = 1800
    max_sessions: int = 200

    @property
    def hides_tools(self) -> bool:
        return self.tools is not None or bool(self.without_tools)

    @property
    def has_one_session(self) -> bool:
        """Whether callers must not share a session, although the server's process has only one."""
        return self.sessions == "caller" and bool(self.command)

    def __repr__(self) -> str:
        return f"Description({self.name!r})"
