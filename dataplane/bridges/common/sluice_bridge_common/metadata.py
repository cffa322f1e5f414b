"""Exports the metadata of calls to a bridge's server. Only the keys that the operator has listed leave the fleet."""

import argparse
import re
from collections.abc import Collection

import sluice
from sluice.bridging import baggage_of

HELP = "send these keys of each call's metadata to the server as W3C Baggage; by default, none is sent"
_MAX_BYTES = 8192  # W3C Baggage lets a server drop a longer text.


def option(text: str) -> list[str]:
    """The type of --metadata, which may be repeated."""
    keys = [key.strip() for key in text.split(",")]
    try:
        baggage_of(dict.fromkeys(keys, ""))
    except sluice.Error as error:
        raise argparse.ArgumentTypeError(f"expected keys such as request-id,locale: {error}") from None
    return keys


def exported(message: sluice.Message, keys: Collection[str]) -> str:
    """Returns the listed entries as W3C Baggage, or an empty string if the call has none of them. Several
    OpenTelemetry libraries read a plus sign as a space, so values have it escaped if the result fits."""
    if not keys:
        return ""
    shortest = baggage_of({key: value for key, value in message.metadata.items() if key in keys})
    escaped = re.sub("=[^,]*", lambda value: value[0].replace("+", "%2B"), shortest)
    return escaped if len(escaped) <= _MAX_BYTES else shortest
