"""Converts metadata to and from W3C Baggage without properties, which is its form in calls and HTTP headers. The
rules are those of include/sluice/base/baggage.hpp."""

from __future__ import annotations

import re
import urllib.parse
from collections.abc import Mapping

MAX_ENTRIES, MAX_BYTES = 64, 8192
_KEY = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")  # a token of RFC 9110
_NOT_TEXT = re.compile("[\0\ud800-\udfff]")
_UNESCAPED = "!#$&'()*+/:<=>?@[]^`{|}"  # quote() also keeps letters, digits and "-._~".


def encode_baggage(metadata: Mapping[str, str]) -> str:
    """Raises ValueError, whose text never contains a value."""
    if not isinstance(metadata, Mapping) or not all(isinstance(one, str) for pair in metadata.items() for one in pair):
        raise ValueError("metadata must be a dictionary whose keys and values are strings")
    if len(metadata) > MAX_ENTRIES:
        raise ValueError(f"metadata can have at most {MAX_ENTRIES} entries")
    entries = []
    for key, value in metadata.items():
        if not _KEY.fullmatch(key):
            raise ValueError("a metadata key must consist of ASCII letters, digits and the characters !#$%&'*+-.^_`|~")
        if _NOT_TEXT.search(value, 0, MAX_BYTES):
            raise ValueError("a metadata value must be UTF-8 text without zero bytes")
        encoded = urllib.parse.quote(value[:MAX_BYTES], _UNESCAPED)  # A cut value is too long.
        entries.append(key + "=" + encoded)  # An f-string would give the name of an Enum member, not its text.
    if len(text := ",".join(entries)) > MAX_BYTES:
        raise ValueError(f"metadata can be at most {MAX_BYTES} bytes long after percent-encoding")
    return text


def decode_baggage(text: str) -> dict[str, str]:
    """Decodes a text that the library or a gateway has validated."""
    entries = (entry.partition("=") for entry in text.split(","))
    return {key.strip(" \t"): urllib.parse.unquote(value.strip(" \t")) for key, equals, value in entries if equals}
