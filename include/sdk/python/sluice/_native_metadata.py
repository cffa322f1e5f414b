"""Passes the metadata and the user of a call to the C library."""

from __future__ import annotations

from typing import Any

from ._library import HAS_METADATA, error_of, ffi, lib
from ._message import Message
from ._options import Attached, Options, too_old_for_metadata


def _checked(function: Any, *arguments: Any) -> None:
    if function(*arguments, error := ffi.new("sluice_error*")) != 0:
        raise error_of(error)


def _stand_in_for(source: Message) -> Any:
    """The library inherits only from a parent, and decides what the agent may pass on. This parent has nothing but the
    metadata, the user and the tenant of a message, so it neither limits nor cancels a call, and works for any link."""
    message, reply = ffi.new("sluice_message**"), ffi.new("sluice_test_reply**")
    _checked(lib.sluice_test_message, b"", 0, message, reply)

    def free(pointer: Any) -> None:
        lib.sluice_free(pointer)
        lib.sluice_test_free(reply[0])

    parent = ffi.gc(message[0], free)
    if (caller := source.caller) is not None:
        _checked(lib.sluice_test_set_caller, parent, caller.name.encode(), caller.tenant, ffi.NULL)
    _checked(lib.sluice_test_set_metadata, parent, source._message.baggage.encode())
    if (user := source.user) is not None:
        _checked(lib.sluice_test_set_user, parent, str(user).encode())
    return parent


def attach(call: Any, options: Options) -> list[Any]:
    """Gives a sluice_call its metadata and user. The result owns the memory to which the call then points."""
    attached, source = options.attached or Attached(), options.source
    kept: list[Any] = []
    if not HAS_METADATA:
        if attached.metadata or attached.for_user:
            raise too_old_for_metadata("libsluice-agent")
        return kept
    if attached.metadata is not None:
        kept.append(ffi.new("char[]", attached.metadata.encode()))
        call.flags, call.metadata = call.flags | lib.SLUICE_METADATA, kept[-1]
    if attached.for_user is not None:
        kept.append(ffi.new("char[]", attached.for_user.encode()))
        call.flags, call.for_user = call.flags | lib.SLUICE_FOR_USER, kept[-1]
    if options.parent is None and source is not None and source._message.has_attached:
        kept.append(_stand_in_for(source))
        call.flags, call.parent = call.flags | lib.SLUICE_NESTED, kept[-1]
    return kept
