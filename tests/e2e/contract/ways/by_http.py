"""The program of README.md as a caller by HTTP. It reads its file for each request. Like a load balancer, it takes the
next gateway if one does not listen, or says that it is stopping."""

import asyncio
import base64
import json
import pathlib
import urllib.parse

import aiohttp
from lines import TIMES, entries_in, orders, say


def say_problem(order, problem, status=None):
    say("failed", id=order["id"], reason=problem["reason"], delivered=problem["delivered"],
        retryable=problem["retryable"], code=problem.get("code", 0), text=problem["detail"], status=status)


async def read_events(order, response):
    fields, data = {}, []
    async for raw in response.content:
        name, _, value = raw.decode().rstrip("\n").partition(": ")
        if name == "data":
            data.append(value)
        elif name:
            fields[name] = value
        elif fields.get("event") == "error":
            return say_problem(order, json.loads("\n".join(data)))
        elif data:
            say("part", id=order["id"], text="\n".join(data), sender=fields.get("id"))
            fields, data = {}, []
    return say("done", id=order["id"])


async def say_job(order, response):
    if order["op"] == "payload":
        return say("done", id=order["id"], text=await response.text("utf-8"))
    if order["op"] == "list":
        jobs = (await response.json())["jobs"]
        return say("done", id=order["id"], text="".join(f"{job['key']}:{job['size']}," for job in jobs))
    if order["op"] == "result" and response.status == 200:
        return say("done", id=order["id"], text=await response.text("utf-8"), sender=response.headers["Sluice-From"])
    status = await response.json()
    if order["op"] == "user":
        return say("done", id=order["id"], user=status.get("user"))
    if "warning" in status:
        say("warning", text=status["warning"])
    if order["op"] == "result":
        return say("failed", id=order["id"], reason="timeout")
    if response.status == 202:
        return say("done", id=order["id"], text=response.headers["Location"].rpartition("/jobs/")[2])
    return say("done", id=order["id"], error=status["error"] and status["error"]["detail"],
               **{key: status[key] for key in ("state", "attempt", "to")},
               **{key: int((status[key] or 0) * 1000) for key in ("due", "ends")})


def route_of(order):
    if "record" in order:
        return "POST", "/publish"
    if "of" in order:
        op = "status" if order["op"] == "user" else order["op"]
        return "POST" if op in ("cancel", "retry") else "GET", f"/jobs/{order['of']}/{op}".removesuffix("/status")
    to = order["to"]
    if order.get("op") == "list":
        return "GET", f"/jobs?state=waiting&to={to}"
    return "POST", {"@": "/any/" + to[1:], "*": "/all/" + to[1:]}.get(to[0], "/agent/" + to)


def attached_headers(order):
    headers = entries_in(order.get("headers"))
    if "metadata" in order:
        headers["Sluice-Metadata"] = ",".join(f"{key}={urllib.parse.quote(value)}"
                                              for key, value in entries_in(order["metadata"]).items())
    if user := order.get("for_user"):
        encoded = f"=?base64?{base64.b64encode(user.encode()).decode()}?="
        headers["Sluice-For-User"] = user if user.isascii() else encoded
    return headers


async def call_at(session, url, pass_, order, is_last):
    """Returns False if the next gateway should be asked."""
    (method, path), kind = route_of(order), order.get("kind", "request" if "record" in order else "job")
    query = {**{key: str(int(order[key]) / 1000) for key in TIMES if key in order},
             **{key: order[key] for key in ("priority", "type", "repeatable", "conversation", "trace", "attempts",
                                            "eager") if key in order},
             "mode": "request" if kind == "stream" else kind}
    headers = {"Authorization": "Bearer " + pass_, "Accept": "text/event-stream" if kind == "stream" else "*/*"}
    headers.update({key: order[key] for key in ("traceparent", "tracestate") if key in order})
    headers.update(attached_headers(order))
    if "key" in order:
        headers["Idempotency-Key"] = order["key"]
    async with session.request(method, url + path, params=query, headers=headers, data=order.get("data", "").encode(),
                               chunked=True if "pieces" in order else None) as response:
        if response.status >= 300:
            problem = await response.json(encoding="utf-8", content_type="application/problem+json")
            if problem["reason"] == "closed" and problem["delivered"] == "no" and not is_last:
                return False
            say_problem(order, problem, response.status)
        elif kind == "job":
            await say_job(order, response)
        elif kind == "stream":
            await read_events(order, response)
        else:
            say("done", id=order["id"], text=await response.text("utf-8"), sender=response.headers.get("Sluice-From"),
                traceparent=response.headers.get("traceparent"))
    return True


async def call(session, given, order):
    if "file" in given:
        given = dict(line.split(": ") for line in pathlib.Path(given["file"]).read_text().splitlines())
    urls = given["routers"].replace("ws://", "http://").split(",")
    try:
        for url in urls:
            try:
                if await call_at(session, url, given["pass"], order, url == urls[-1]):
                    return
            except (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError) as error:
                if url == urls[-1]:
                    say("failed", id=order["id"], reason="connection", text=repr(error))
    except asyncio.CancelledError:
        say("failed", id=order["id"], reason="cancelled")


async def main():
    given = orders()
    first, tasks = await given.__anext__(), {}
    unlimited = aiohttp.TCPConnector(limit=0)
    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(), connector=unlimited) as session:
        say("opened")
        async for order in given:
            if order["what"] == "cancel":
                tasks[order["id"]].cancel()
            else:
                tasks[order["id"]] = asyncio.create_task(call(session, first, order))


asyncio.run(main())
