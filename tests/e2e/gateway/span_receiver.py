"""A receiver of spans at http://127.0.0.1:PORT, for spans.sh and the benchmark. The path says what it does.

    /v1/traces  prints the headers, the body in hexadecimal digits, and what `protoc --decode_raw` makes of it
    /take       only answers
    /hang       never answers
    /refuse     answers 401, and repeats the headers
    /busy       answers 503 with an explanation once, and then accepts
    /flood      answers with 1 GB
"""
import contextlib
import http.server
import subprocess
import sys
import threading


class Receiver(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    was_busy = False

    def log_message(self, *_):
        pass

    def answer(self, status, piece=b"", count=1):
        self.send_response(status)
        self.send_header("Content-Length", str(len(piece) * count))
        self.end_headers()
        with contextlib.suppress(OSError):
            for _ in range(count):
                self.wfile.write(piece)

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        print(f"post {self.path} from port {self.client_address[1]}", flush=True)
        if self.path == "/v1/traces":
            text = subprocess.run(["protoc", "--decode_raw"], input=body, capture_output=True, check=True).stdout
            print(f"{self.headers}{body.hex()}\n{text.decode()}", flush=True)
        if self.path == "/hang":
            threading.Event().wait()
        elif self.path == "/refuse":
            self.answer(401, self.headers.as_bytes())
        elif self.path == "/busy" and not Receiver.was_busy:
            Receiver.was_busy = True
            self.answer(503, b"\x08\x0e\x12\x09no memory")
        elif self.path == "/flood":
            self.close_connection = True
            self.answer(200, b" " * 1_000_000, 1000)
        else:
            self.answer(200)


server = http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Receiver)
print("listening", flush=True)
server.serve_forever()
