"""mcp_server.py old|new|both|mute|touchy|frail: a small MCP server on stdio. Before `initialize`, a mute one says
nothing to other methods, and a touchy one ends. A frail one ends at a ping."""

import json
import os
import subprocess
import sys
import time

PREFIX = "io.modelcontextprotocol/"
kind, lines, is_ready = sys.argv[1], [], False
waiting, later = [], {}


def send(**members):
    print(json.dumps({"jsonrpc": "2.0"} | members), flush=True)


def misbehave(number, name, given):
    """Returns the result, or None for another tool."""
    if name == "children":  # they hold the pipes
        return {"pids": [subprocess.Popen(["sleep", "600"], start_new_session=apart).pid for apart in given]}
    if name == "block":
        while not os.path.exists(given):
            time.sleep(0.01)
        return {"pid": os.getpid()}
    if name == "write":
        descriptor, text, times = given
        for _ in range(times):
            os.write(descriptor, text.replace("ID", str(number)).encode() * 1000)
        print(flush=True)
        return {"pid": os.getpid()}
    return None


def call(number, name, meta, given):
    if "progressToken" in meta:
        send(method="notifications/progress", params={"progressToken": meta["progressToken"], "progress": number})
    if name == "end":
        sys.exit()
    if name == "ask":
        send(id=number, method="roots/list")
    if name == "glued":
        print("got", lines[-1], end="")
        print('{"result": "private", cut off')
        print("working...", end="")
    if name == "release":
        send(id=waiting.pop(), result={})
    if (result := misbehave(number, name, given)) is not None:
        send(id=number, result=result)
    elif name == "questions":
        later[f"q{number}"] = given[1:]
        send(id=f"q{number}", **given[0])
    elif name == "question":
        send(id=f"q{number}", **given)
    elif name == "value":
        value = "".join(text * times for text, times in given)
        print(f'{{"result": {{"value": {value}}}, "jsonrpc": "2.0", "id": {number}}}', flush=True)
    elif name == "latin":
        os.write(1, b'{"jsonrpc": "2.0", "id": %d, "result": {"value": "private caf\xe9"}}\n' % number)
    elif name == "nameless":
        send(id=None, error={"code": -32700, "message": "Parse error"})
    elif name == "number":
        print(f'{{"jsonrpc": "2.0", "id": {number}, "result": {{"value": 0.10000000000000000001}}}}', flush=True)
    elif name == "wait":
        waiting.append(number)
    else:
        send(id=number, result={"lines": lines, "pid": os.getpid(), "pass": os.environ.get("SLUICE_PASS")})


print("a \x1b[31mbanner", flush=True)
for line in sys.stdin:
    lines.append(line)
    request = json.loads(line)
    number, method, params = request.get("id"), request.get("method"), request.get("params", {})
    if method is None and later.get(number):
        send(id=number, **later[number].pop(0))
    elif method is None and str(number).startswith("q"):
        send(id=int(number[1:]), result={"got": request})
    if method == "ping" and kind == "frail":
        sys.exit(1)
    if number is None or method is None:
        continue
    if method == "initialize" and kind != "new":
        is_ready = True
        send(id=number, result={"protocolVersion": "2025-06-18", "serverInfo": {"name": kind, "version": "1"},
                                "capabilities": {"tools": {"listChanged": True}, "tasks": {}}})
    elif not is_ready and kind in ("mute", "touchy"):
        if kind == "touchy":
            sys.exit(1)
    elif method == "server/discover" and kind in ("new", "both"):
        send(id=number, result={"supportedVersions": ["2026-07-28"], "capabilities": {"tools": {}}})
    elif method == "subscriptions/listen":
        send(method="notifications/subscriptions/acknowledged", params={"_meta": {PREFIX + "subscriptionId": number}})
    elif method == "tools/list":
        send(id=number, result={"tools": [{"name": "tell"}, {"name": "end"}]})
    elif method == "tools/call":
        call(number, params["name"], params.get("_meta", {}), params.get("arguments"))
    else:
        send(id=number, error={"code": -32002 if method == "resources/read" else -32601, "message": "no"})
