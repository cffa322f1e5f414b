"""An identity provider and an A2A server for access.sh, both at http://127.0.0.1:9000."""

import base64
import http.server
import json
import time

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

URL = "http://127.0.0.1:9000"
KEY = rsa.generate_private_key(65537, 2048)


def encoded(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def token_of(user):
    claims = {"iss": URL, "sub": user, "aud": "http://127.0.0.1:8443", "exp": int(time.time()) + 3600}
    text = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1"}, claims))
    return text + "." + encoded(KEY.sign(text.encode(), padding.PKCS1v15(), hashes.SHA256()))


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/keys":
            modulus = encoded(KEY.public_key().public_numbers().n.to_bytes(256, "big"))
            self.answer({"keys": [{"kty": "RSA", "kid": "1", "n": modulus, "e": "AQAB"}]})
        elif self.path.startswith("/token/"):
            self.answer(token_of(self.path.removeprefix("/token/")))
        else:
            self.answer({"issuer": URL, "jwks_uri": URL + "/keys"})

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.answer({"jsonrpc": "2.0", "id": 1, "result": {"text": "a poem"}})

    def answer(self, value):
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())


http.server.ThreadingHTTPServer(("127.0.0.1", 9000), Handler).serve_forever()
