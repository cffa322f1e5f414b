"""Servers for sign-in.sh.

    sign_in_servers.py desk             an MCP server by stdio. The tool whoami returns its _meta, others their name
    sign_in_servers.py flood CRT KEY    an issuer at https://127.0.0.1:9001, each of whose answers has 1 GB
"""
import contextlib
import http.server
import json
import ssl
import sys


def result_of(method, params):
    if method == "initialize":
        return {"protocolVersion": "2025-11-25", "capabilities": {"tools": {}},
                "serverInfo": {"name": "desk", "version": "1"}}
    if method == "tools/list":
        return {"tools": [{"name": name, "inputSchema": {"type": "object"}} for name in ("whoami", "wipe.all")]}
    if method == "tools/call":
        text = json.dumps(params.get("_meta")) if params["name"] == "whoami" else params["name"]
        return {"content": [{"type": "text", "text": text}]}
    return {} if method == "ping" else None


class Flood(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        with contextlib.suppress(OSError):
            for _ in range(1000):
                self.wfile.write(b" " * 1_000_000)


if sys.argv[1] == "desk":
    for request in map(json.loads, sys.stdin):
        if "id" in request:
            result = result_of(request["method"], request.get("params", {}))
            outcome = {"error": {"code": -32601, "message": "unknown"}} if result is None else {"result": result}
            print(json.dumps({"jsonrpc": "2.0", "id": request["id"], **outcome}), flush=True)
else:
    server = http.server.HTTPServer(("127.0.0.1", 9001), Flood)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*sys.argv[2:])
    server.socket = context.wrap_socket(server.socket, server_side=True)
    print("listening", flush=True)
    server.serve_forever()
