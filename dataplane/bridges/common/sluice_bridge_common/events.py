"""Server-sent events (the media type text/event-stream of the HTML standard). Only the data of events passes."""

from collections.abc import Iterator

from . import MAX_BYTES

MEDIA_TYPE = "text/event-stream"
COMMENT = b":\n\n"  # clients ignore it


def encode(data: bytes) -> bytes:
    return b"".join(b"data: " + line + b"\n" for line in data.splitlines() or [b""]) + b"\n"


class Decoder:
    """Finds events in a stream that arrives in chunks of any size."""

    def __init__(self) -> None:
        self._rest = bytearray()  # a line whose end has not arrived
        self._data: list[bytes] = []

    def feed(self, chunk: bytes) -> Iterator[bytes]:
        """Yields the data of the events that this chunk completes."""
        self._rest += chunk
        if len(self._rest) + sum(map(len, self._data)) > MAX_BYTES:
            raise ValueError("an event of the server has more than 16 MiB")
        if b"\n" not in chunk and b"\r" not in chunk:
            return
        lines = self._rest.splitlines(keepends=True)
        # After a carriage return, a line feed that belongs to it may still come.
        self._rest = bytearray() if lines[-1].endswith(b"\n") else lines.pop()
        for line in lines:
            text = bytes(line).rstrip(b"\r\n")
            name, _, value = text.partition(b":")  # without a name: a comment
            if name == b"data":
                self._data.append(value.removeprefix(b" "))
            elif not text and self._data:
                data, self._data = b"\n".join(self._data), []
                yield data
