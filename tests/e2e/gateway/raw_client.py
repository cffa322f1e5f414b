"""A client of the gateway that sends any bytes, for gateway-http.sh, gateway-life.sh and gateway-limits.sh.

    raw_client.py URL PASS serve NAME    an agent that offers NAME/words, NAME/hang and others; prints what it gets
    raw_client.py URL PASS CASE          does what a careless client would; fails unless it gets the right answer
"""
import base64
import json
import os
import signal
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
import urllib.parse

URL, PASS = urllib.parse.urlsplit(sys.argv[1]), sys.argv[2]
HELLO, OFFER, READY, CALL, PART, FAIL, CANCEL, CREDIT, ALIVE = range(1, 10)
MIB = 1 << 20


def same(got, wanted):
    assert got == wanted, f"got {got!r:.300}, wanted {wanted!r:.300}"


class Connection:
    def __init__(self, tls=URL.scheme == "https"):
        self.socket = socket.create_connection((URL.hostname, URL.port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = ssl.create_default_context().wrap_socket(self.socket, server_hostname=URL.hostname)
        self.file = self.socket.makefile("rb")
        self.send = self.socket.sendall

    def head(self, *headers, path="/any/echo", method="POST", host=URL.netloc, bearer=PASS):
        lines = [f"{method} {path} HTTP/1.1", f"Host: {host}", f"Authorization: Bearer {bearer}", *headers, "", ""]
        return "\r\n".join(lines).encode()

    def post(self, body=b"x", **more):
        self.send(self.head(f"Content-Length: {len(body)}", **more) + body)
        return self

    def response(self):
        status = int(self.file.readline().split()[1])
        lines = iter(self.file.readline, b"\r\n")
        headers = dict(line.decode().lower().strip().split(": ", 1) for line in lines)
        return status, self.file.read(int(headers.get("content-length", 0)))

    def status(self):
        return self.response()[0]

    def ends(self):
        try:
            assert not self.file.read().startswith(b"HTTP")
        except (ConnectionError, ssl.SSLError):
            pass


class WebSocket(Connection):
    def __init__(self, hello=True):
        super().__init__()
        self.lock = threading.Lock()
        self.send(self.head("Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
                            f"Sec-WebSocket-Key: {base64.b64encode(os.urandom(16)).decode()}",
                            "Sec-WebSocket-Protocol: other, sluice.1", method="GET", path="/connect"))
        same(self.status(), 101)
        if hello:
            self.frame(HELLO, 1, {"pass": PASS})
            self.welcome = self.next()

    def message(self, data, first=0x82, length=None):
        """The mask is zero."""
        length = len(data) if length is None else length
        size = (bytes([0x80 | length]) if length < 126 else struct.pack("!BH", 0xfe, length) if length < 65536
                else struct.pack("!BQ", 0xff, length))
        with self.lock:
            self.send(bytes([first]) + size + bytes(4) + data)

    def frame(self, kind, call, fields=None, payload=b"", last=True):
        text = json.dumps(fields).encode() if fields else b""
        self.message(struct.pack("!BBHI", kind, last and kind in (CALL, PART), len(text), call) + text + payload)

    def read(self):
        first, length = self.file.read(2)
        if length > 125:
            length = int.from_bytes(self.file.read(2 if length == 126 else 8), "big")
        return first & 15, self.file.read(length)

    def next(self):
        """Kind, call, JSON and payload; for the end, 0 and its code."""
        opcode, data = self.read()
        if opcode == 8:
            return 0, int.from_bytes(data[:2], "big"), {}, b""
        kind, _, size, call = struct.unpack("!BBHI", data[:8])
        return self.next() if kind == ALIVE else (kind, call, json.loads(data[8:8 + size] or "{}"), data[8 + size:])

    def closes(self, code):
        frame = self.next()
        same((self.next() if frame[0] == FAIL else frame)[:2], (0, code))
        self.ends()


def serve(name):
    agent = WebSocket()
    agent.socket.settimeout(None)
    names = ["words", "hang", "refuse", "break", "large", "long", "who"]
    agent.frame(OFFER, 3, {"capabilities": [f"{name}/{one}" for one in names]})
    same(agent.next()[0], READY)
    print("serving", agent.welcome[2]["id"], flush=True)

    def stay_alive():
        while True:
            time.sleep(5)
            agent.frame(ALIVE, 0)
    threading.Thread(target=stay_alive, daemon=True).start()
    hanging = []
    while True:
        kind, call, fields, payload = agent.next()
        what = fields.get("capability", "").partition("/")[2]
        print({0: "closed", CALL: "call", CANCEL: "cancel", FAIL: "fail"}.get(kind), call, what, fields, flush=True)
        if kind == 0:
            return
        if kind != CALL or fields["mode"] == "post":
            continue
        for word in payload.split(b" ") if what in ("words", "break") else []:
            agent.frame(PART, call, payload=word, last=False)
        credit = MIB
        for _ in range(400) if what == "long" else []:
            while credit <= 0:
                credit += agent.next()[2]["bytes"]
            agent.frame(PART, call, payload=bytes(65536), last=False)
            credit -= 65536
        if what == "hang":
            hanging.append(call)
        elif what in ("refuse", "break"):
            agent.frame(FAIL, call, {"reason": "refused", "detail": payload.decode()})
        elif what == "who":
            agent.frame(PART, call, payload=json.dumps(fields).encode() if fields["mode"] == "request" else b"")
            while payload == b"release" and hanging:
                agent.frame(PART, hanging.pop(), payload=b"released")
        else:
            agent.frame(PART, call, payload=bytes(16 * MIB if what == "large" else 0))


def refuses(data, status):
    client = Connection()
    client.send(data(client))
    same(client.status(), status)
    client.ends()


def bytes_one_by_one():
    client = Connection()
    for byte in client.head("Transfer-Encoding: chunked") + b"2;a=b\r\nhe\r\n3\r\nllo\r\n0\r\nHost: late\r\n\r\n":
        client.send(bytes([byte]))
    same(client.response(), (200, b"hello"))
    client.send(b"".join(client.head("Content-Length: 4") + b"%04d\r\n" % i for i in range(300)))
    for i in range(300):
        same(client.response(), (200, b"%04d" % i))
    client.send(client.head("Content-Length: 2", "Expect: 100-continue"))
    same(client.status(), 100)
    client.send(b"ok")
    same(client.response(), (200, b"ok"))


def fragments_and_pings():
    client = WebSocket()
    text = b'{"to":"@echo"}'
    client.message(struct.pack("!BBHI", CALL, 1, len(text), 3), first=0x02)
    client.message(b"ping", first=0x89)
    same(client.read(), (10, b"ping"))
    payload = os.urandom(300_000)
    client.message(text + payload, first=0x80)
    same(client.next()[3], payload)
    client.message(struct.pack("!H", 1000), first=0x88)
    client.closes(1000)


def half_closed():
    client = Connection().post(path="/any/s/large")
    client.file.peek(1)
    socket.socket.shutdown(client.socket, socket.SHUT_WR)  # that of ssl would stop decrypting
    same(len(client.response()[1]), 16 * MIB)
    client.ends()


def no_tls():
    client = Connection(tls=False).post()
    status, body = client.response()
    same((status, json.loads(body)["detail"]), (400, "this port takes only https:// and wss://"))
    client.ends()


def says_nothing():
    for client in [Connection(tls=False), Connection()]:
        client.ends()


def slow_headers():
    client = Connection()
    client.send(b"POST /any/echo HTTP/1.1\r\nHost:")
    client.ends()


def no_hello():
    WebSocket(hello=False).closes(1008)


def slow_body():
    refuses(lambda client: client.head("Content-Length: 5") + b"ab", 408)


def idle():
    client = Connection().post()
    same(client.status(), 200)
    client.ends()


def reads_nothing():
    """The scenario ends this."""
    with Connection().post(path="/any/s/large").socket:
        time.sleep(600)


def long_headers():
    refuses(lambda client: client.head("X: " + "x" * 17_000), 431)
    refuses(lambda client: client.head(*(f"X-{i}: x" for i in range(101))), 431)


def too_large():
    refuses(lambda client: client.head(f"Content-Length: {16 * MIB + 1}"), 413)
    refuses(lambda client: client.head("Transfer-Encoding: chunked") + b"1000001\r\n" + bytes(16 * MIB + 1), 413)
    for hello, length in (True, 17 * MIB), (False, 17_000):
        client = WebSocket(hello)
        client.message(b"", length=length)
        client.closes(1009)


def bad_http():
    for headers in (["Content-Length: 1", "Content-Length: 1"], ["Content-Length: 1", "Transfer-Encoding: chunked"],
                    ["Transfer-Encoding: gzip"], ["Content-Length: -1"], ["No colon"]):
        refuses(lambda client: client.head(*headers) + b"0\r\n\r\n", 400)
    refuses(lambda client: client.head("Transfer-Encoding: chunked") + b"zz\r\n", 400)
    refuses(lambda client: client.head("Transfer-Encoding: chunked") + b"1;" + b"x" * 40_000, 400)


def bad_frames():
    for hello, data, first in ((True, b"text", 0x81), (True, b"\x0a" + bytes(7), 0x82), (True, b"", 0x83),
                               (False, struct.pack("!BBHI", CALL, 1, 0, 1), 0x82)):
        client = WebSocket(hello)
        client.message(data, first)
        client.closes(1002)


def wrong_host():
    same(Connection().post(host="other.example").status(), 421)
    client = Connection()
    client.send(client.head(host="other.example", method="GET", path="/healthz"))
    same(client.status(), 200)


def bad_pass():
    """The refusal comes before the body."""
    refuses(lambda client: client.head("Content-Length: 1000000", bearer=PASS[:-9] + "AAAAAAAAA"), 401)


def unknown_passes():
    passes = (PASS[:-9] + f"{i:08}A" for i in range(1000))
    assert any(Connection().post(bearer=one).status() == 429 for one in passes)


def first_answer(clients):
    """All but one of them wait for an agent that hangs."""
    answers = []
    for client in clients:
        threading.Thread(target=lambda one=client: answers.append(one.status()), daemon=True).start()
    while not answers:
        time.sleep(0.01)
    return answers[0]


def pass_calls():
    same(first_answer([Connection().post(path="/any/s/hang") for _ in range(4)]), 429)


def connections(last):
    clients = []
    for status in 200, 200, int(last):
        clients.append(Connection().post())
        same(clients[-1].status(), status)


def memory(status):
    client = Connection()
    client.send(client.head(f"Content-Length: {3 * MIB}") + bytes(2 * MIB + 1))
    same(client.status(), int(status))


def floods():
    """The scenario ends this."""
    client = Connection()
    requests = client.head(method="GET", path="/healthz", bearer="") * 1000

    def send():
        while True:
            client.send(requests)
    threading.Thread(target=send, daemon=True).start()
    same(client.status(), 200)
    print("flooding", flush=True)
    while client.file.read1(MIB):
        pass


def strangers():
    clients = [Connection() for _ in range(11)]
    clients[0].ends()
    same(clients[-1].post().status(), 200)


def moves_during_stall(gateway, *broadcast):
    client = WebSocket(hello=False)
    client.frame(HELLO, 1, {"pass": PASS, "revision": 2})
    name = client.next()[2]["name"]
    client.frame(OFFER, 3, {"capabilities": ["echo"]})
    same(client.next()[0], READY)
    time.sleep(0.2)
    os.kill(int(gateway), signal.SIGSTOP)
    try:
        client.frame(ALIVE, 0, {"moved": True})
        subprocess.run(broadcast, check=True)
    finally:
        os.kill(int(gateway), signal.SIGCONT)
    other = WebSocket()
    other.frame(CALL, 3, {"to": name}, b"by name")
    while (frame := client.read()[1])[0] == ALIVE:
        if b"ping" in frame:
            client.frame(ALIVE, 0, {"pong": True})
    assert frame.endswith(b"by name"), frame


def agents():
    clients = [WebSocket() for _ in range(3)]
    same([client.welcome[0] for client in clients], [READY, READY, FAIL])
    same(clients[-1].welcome[2]["retryable"], True)


globals()[sys.argv[3]](*sys.argv[4:])
