"""Who may call a bridge, and how its server is told who has. Only the bridge may say that, so it removes whatever a
client sends under a name that any server could take for the same."""

import argparse
import re
import unicodedata
from typing import Optional

import sluice
from sluice.bridging import checked_callers

from .headers import header_value

Callers = Optional[tuple[str, ...]]  # None admits all callers.

HELP = "accept only sealed (encrypted) calls from these services, such as acme/prod/web,acme/tools/*"
_OWN_HEADERS = ("sluicecaller", "sluicetenant", "sluiceuser", "sluiceforuser")


def option(text: str) -> list[str]:
    """The type of --callers, which may be repeated."""
    return [pattern.strip() for pattern in text.split(",")]


def checked(parser: argparse.ArgumentParser, patterns: list[str] | None) -> Callers:
    try:
        return checked_callers(patterns)
    except sluice.Error as error:
        parser.error(f"--callers: {error}")


def bare(name: str) -> str:
    """Servers may ignore case, accents and punctuation in a name, and those in C end it at a null character."""
    if not name.isascii():
        name = unicodedata.normalize("NFKD", name).replace("\u0131", "i")
    return re.sub("[^a-z0-9]", "", name.partition("\0")[0].casefold())


def is_own_header(name: str) -> bool:
    return bare(name) in _OWN_HEADERS


def delegated_user(message: sluice.Message) -> str | None:
    """Returns the user for whom the calling service acts, as SERVICE/NAME."""
    user = message.user
    return str(user) if user is not None and user.delegated else None


def headers_for(name: str, tenant: int, user: str | None, for_user: str | None) -> dict[str, str]:
    users = {"Sluice-User": user, "Sluice-For-User": for_user}
    return {"Sluice-Caller": name, "Sluice-Tenant": str(tenant),
            **{header: header_value(value) for header, value in users.items() if value}}
