"""receiver.py PORT: takes spans by OTLP as protobuf, and writes each as a line of the file SPANS."""

import http.server
import io
import json
import os
import sys


def number_in(stream):
    byte = stream.read(1)[0]
    return byte if byte < 0x80 else byte - 0x80 + (number_in(stream) << 7)


def fields(data, *path):
    """Yields the values that these numbers of fields lead to."""
    stream = io.BytesIO(data)
    while stream.tell() < len(data):
        field, kind = divmod(number_in(stream), 8)
        value = number_in(stream) if kind == 0 else stream.read({1: 8, 5: 4}.get(kind) or number_in(stream))
        if field == path[0]:
            yield from fields(value, *path[1:]) if path[1:] else [value]


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        for span in fields(self.rfile.read(int(self.headers["Content-Length"])), 1, 2, 2):
            trace, own, parent, name = (next(fields(span, field), b"") for field in (1, 2, 4, 5))
            with open(os.environ["SPANS"], "a", encoding="utf-8") as spans:
                print(json.dumps({"trace": trace.hex(), "id": own.hex(), "parent": parent.hex(),
                                  "name": "gateway: " + name.decode()}), file=spans)
        self.send_response(200)
        self.end_headers()


http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Receiver).serve_forever()
