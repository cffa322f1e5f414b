"""sluice.App, its tools and the runner's errors, without a router: python_app_test.py SOURCE.

It uses the interpreter's Pydantic, which is version 1 on Debian 12 and version 2 on Debian 13."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import datetime
import enum
import functools
import io
import pathlib
import sys
import tempfile
import threading
import unittest
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Annotated, Any, Literal, NamedTuple, Optional, Union
from unittest import mock

from pydantic import VERSION, BaseModel, Field

sys.path.insert(0, sys.argv.pop(1) + "/include/sdk/python")
import sluice  # noqa: E402
from sluice import _callers, _handlers, _options, _run, testing  # noqa: E402


class Line(BaseModel):
    item: str
    count: int = Field(1, gt=0)


class Secret(Line):
    password: str


class Order(BaseModel):
    lines: list[Line]
    due: Optional[datetime.datetime] = Field(None, alias="dueAt")


class Spot(NamedTuple):
    x: int


class Outdated(BaseModel):
    spot: Spot = Field(deprecated=True)


class Tree(BaseModel):
    children: list[Tree] = []


class Marked(Tree):
    mark: str = "private"


class Size(enum.Enum):
    SMALL = "s"


@dataclasses.dataclass
class Point:
    x: int


@dataclasses.dataclass
class Path:
    points: list[Point]
    start: Optional[datetime.date] = None


class Link:
    """Collects the reply to each message."""

    def __init__(self):
        self.requesters = {}

    def reply(self, message, *rest):
        return self.requesters[message._message].reply(message, *rest)

    def refuse(self, message, *rest):
        self.requesters[message._message].refuse(message, *rest)

    def is_from(self, message, callers):
        return message.caller is not None and any(_callers.fits(one, message.caller, 1) for one in callers)


class Served:
    def __init__(self, function=None, app=None, **options):
        agent = sluice.Agent()
        if app is None:
            app = sluice.App()
            assert app.serve("shop/a/b", **{"tool": True, **options})(function) is function
        app._add_handlers(agent)
        self.handlers = agent._handlers
        self.link = self.handlers.agent = Link()

    async def ask(self, payload=b"", to="shop/a/b", **options):
        message = testing.message(payload, **options)
        requester = self.link.requesters[message._message] = testing._Requester()
        self.work = _options.Handling(self.link, message)
        await self.handlers.run(message, self.handlers.by_capability[to], self.work)
        return requester.result()

    async def rpc(self, method, params, **options):
        return (await self.ask({"id": 7, "method": method, "params": params}, "mcp/shop", **options)).json()

    async def tool(self, arguments, **options):
        return (await self.rpc("tools/call", {"name": "a_b", "arguments": arguments}, **options))["result"]

    async def definition(self):
        return (await self.rpc("tools/list", {}))["result"]["tools"][0]


def echo(annotation, seen=None):
    def function(value):
        if seen is not None:
            seen.append(value)
        return value
    function.__annotations__ = {"value": annotation, "return": annotation}
    return Served(function)


def returning(annotation, value):
    def function():
        return value
    function.__annotations__ = {"return": annotation}
    return Served(function)


class AppTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)

    async def test_one_parameter_receives_the_payload(self):
        day = datetime.date(2026, 1, 2)
        for annotation, payload, wanted in [
                (str, '"é"', '"é"'), (str, "", ""), (bytes, b"\xff", b"\xff"), (int, 3, 3), (int, {"value": 3}, 3),
                (Optional[str], "12", "12"), (Literal["1", "b"], "1", "1"), (Size, "s", Size.SMALL),
                (datetime.date, day, day), (datetime.date, "2026-01-02", day), (list[int], [1], [1]),
                (dict, {"value": 1}, {"value": 1}), (Any, {"value": 1}, {"value": 1}), (Optional[Line], "null", None),
                (Line, {"item": "a"}, Line(item="a")), (Union[Line, Order], {"lines": []}, Order(lines=[])),
                (Tree, {"children": [{}]}, Tree(children=[Tree()])),
                (Path, {"points": [{"x": "1"}], "start": day}, Path([Point(1)], day))]:
            with self.subTest(annotation=annotation, payload=payload):
                seen = []
                self.assertIsNone((await echo(annotation, seen).ask(payload)).error)
                self.assertEqual(seen, [wanted])

    async def test_invalid_input_names_the_field(self):
        for annotation, payload, text in [
                (Order, {"lines": [{"item": "a", "count": 0}]}, "^lines.0.count: "), (Order, "", "^lines: "),
                (Order, {"lines": [], "dueAt": "x"}, "^dueAt: "), (Order, "{", "Invalid JSON"), (Line, 3, "dict|obj"),
                (Tree, "[" * 100000, "Invalid JSON"), (Order, {"lines": [{}] * 12}, "and 2 more errors$"),
                (str, b"\xff", "^value: "), (int, "x", "^value: "), (Size, "xl", "^value: "), (Path, {}, "points"),
                (Path, {"points": [{"x": "a"}]}, "^points.0.x: "),
                (Annotated[str, Field(min_length=2)], "a", "^value: ")]:
            with self.subTest(annotation=annotation, text=text):
                reply = await echo(annotation).ask(payload)
                self.assertEqual(reply.code, 400, reply)
                self.assertRegex(reply.error, text)

    async def test_named_parameters_and_the_message(self):
        async def function(json: int, /, message: sluice.Message, _id: Annotated[str, Field(description="Which")],
                           schema=None, *, model_config: int = Field(5, lt=9, alias="n")):
            """Does something."""
            return [json, _id, schema, model_config, message.caller.service]
        served, given = Served(function), {"_id": "a", "json": 1, "message": "ignored"}
        self.assertEqual((await served.ask(given, caller="a/b/c/1")).json(), [1, "a", None, 5, "a/b/c"])
        self.assertRegex((await served.ask({**given, "n": 9})).error, "^n: ")
        definition = await served.definition()
        properties = definition["inputSchema"]["properties"]
        self.assertEqual((definition["description"], list(properties), properties["_id"]["description"]),
                         ("Does something.", ["json", "_id", "schema", "n"], "Which"))

    async def test_a_given_schema_is_listed_unchanged_and_the_annotations_validate(self):
        def function(line: Line):
            return line.item
        schema = {"$schema": "https://json-schema.org/draft/2020-12/schema", "type": "object",
                  "allOf": [{"anyOf": [{"required": ["item"]}]}]}
        served = Served(function, input_schema=schema)
        self.assertEqual((await served.definition())["inputSchema"], schema)
        self.assertEqual((await served.tool({"item": "a"}))["content"][0]["text"], "a")
        self.assertTrue((await served.tool({"item": "a", "count": 0}))["isError"])
        for tool, wrong in (False, schema), (True, {"type": "string"}), (True, Line):
            self.assertRaisesRegex(ValueError, "'input_schema'", Served, function, tool=tool, input_schema=wrong)

    async def test_a_tool_and_its_server_can_be_described(self):
        class Hints(BaseModel):
            readOnlyHint: Optional[bool] = None
            destructiveHint: Optional[bool] = None

        def function():
            """For programmers."""
        self.assertEqual((await Served(function).definition()).keys(), {"name", "description", "inputSchema", "_meta"})
        self.assertNotIn("instructions", (await Served(function).rpc("server/discover", {}))["result"])
        for hints in {"destructiveHint": False}, Hints(destructiveHint=False):
            app = sluice.App(instructions="Ask first.")
            app.serve("shop/a/b", tool=True, title="Buy", description="For models.", annotations=hints)(function)
            served = Served(app=app)
            definition = await served.definition()
            self.assertEqual([definition[name] for name in ("title", "description", "annotations")],
                             ["Buy", "For models.", {"destructiveHint": False}])
            self.assertEqual((await served.rpc("server/discover", {}))["result"]["instructions"], "Ask first.")
        for options, text in [({"title": "a", "tool": False}, "'title' needs tool=True"), ({"title": 1}, "string"),
                              ({"annotations": ["readOnlyHint"]}, "dictionary"),
                              ({"annotations": {"readOnlyHint": "yes"}}, "type bool"),
                              ({"annotations": {"read_only_hint": True}}, "write 'readOnlyHint'")]:
            self.assertRaisesRegex((TypeError, ValueError), text, Served, function, **options)
        self.assertRaisesRegex(TypeError, "'instructions'", sluice.App, instructions=["a"])

    async def test_media_fits_the_listed_output_schema(self):
        image = sluice.Media(b"x", "image/png")
        for annotation, value, stand_in in [
                (Union[sluice.Media, Line], image, None), (Annotated[sluice.Media, "a"], image, None),
                (Optional[list[sluice.Media]], [image], None), (Sequence[sluice.Media], [image], None),
                (Iterator[Union[Line, sluice.Media]], iter([image]), None), (list, [image], []),
                (Optional[bytes], image, ""), (Iterator[Optional[bytes]], iter([image]), [""])]:
            with self.subTest(annotation=annotation):
                served = returning(annotation, value)
                result, has_schema = await served.tool({}), stand_in is not None and not VERSION.startswith("1.")
                self.assertEqual(result["content"], [{"type": "image", "data": "eA==", "mimeType": "image/png"}])
                self.assertEqual(("outputSchema" in await served.definition(), result.get("structuredContent")),
                                 (True, {"result": stand_in}) if has_schema else (False, None))

    async def test_the_alternatives_to_media_are_checked(self):
        either = Union[sluice.Media, sluice.ToolResult, Line]
        self.assertEqual((await returning(either, sluice.Media(b"x")).ask()).text, "x")
        result = await returning(either, sluice.ToolResult(content=[], isError=True)).tool({})
        self.assertEqual((result["content"], result["isError"]), ([], True))
        with self.assertLogs("sluice"):
            result = await returning(Union[sluice.Media, Line], Secret(item="a", password="b")).tool({})
        self.assertEqual(result["structuredContent"], {"item": "a", "count": 1})

    async def test_undeclared_fields_are_omitted_at_any_depth(self):
        tree = Tree()
        for _ in range(120):
            tree = Marked(children=[tree])
        with self.assertLogs("sluice"):
            reply = await returning(Tree, Tree(children=[tree])).ask()
        self.assertEqual(reply.text, '{"children":[' * 122 + "]}" * 122)

    async def test_a_deprecated_field_is_sent(self):
        self.assertEqual((await returning(Outdated, Outdated(spot=Spot(1))).ask()).json(), {"spot": [1]})

    async def test_a_proxy_of_a_dataclass_is_sent(self):
        class Proxy:
            __class__ = Point

            def __getattr__(self, name):
                return getattr(Point(1), name)
        self.assertEqual((await returning(Point, Proxy()).ask()).json(), {"x": 1})

    async def test_other_callables(self):
        async def add(a: int, b: int = 1) -> int:
            return a + b

        class Adder:
            async def __call__(self, a: int, b: int) -> int:
                return a + b
        for function, wanted in [(Adder(), 3), (Adder().__call__, 3), (functools.partial(add, b=5), 6),
                                 (functools.wraps(add)(lambda *values: add(*values)), 3), (lambda a, b: add(a, b), 3),
                                 (lambda: 4, 4)]:
            self.assertEqual((await Served(function).ask({"a": 1, "b": 2})).json(), wanted)

    async def test_a_partial_keeps_the_payload_of_its_function(self):
        def function(factor: int, point: Point) -> int:
            return factor * point.x
        self.assertEqual((await Served(functools.partial(function, factor=2)).ask({"x": 3})).json(), 6)

    async def test_nan_becomes_null(self):
        def function() -> dict[str, Optional[float]]:
            return {"NaN": float("nan"), "b": -float("inf")}
        for served in Served(function), Served(lambda: function()):
            self.assertEqual((await served.ask()).text, '{"NaN":null,"b":null}')
            self.assertEqual((await served.tool({}))["structuredContent"], {"NaN": None, "b": None})

    async def test_local_model(self):
        class Local(BaseModel):
            n: int
        app = sluice.App()

        @app.serve("local")
        def function(value: Local) -> Local:
            return value
        self.assertEqual((await Served(app=app).ask({"n": 1}, "local")).text, '{"n":1}')

    async def test_results_follow_the_annotation(self):
        def function(index: int) -> Line:
            return [{"item": "a"}, Secret(item="a", password="b"), {}][index] if index < 3 else Line()
        for index in 0, 1:
            self.assertEqual((await Served(function).ask(index)).text, '{"item":"a","count":1}')
        for index in 2, 3:  # The function's own mistakes are not the caller's.
            with self.assertLogs("sluice"):
                reply = await Served(function).ask(index)
            self.assertEqual((reply.code, "item" in reply.error), (0, True))

    async def test_a_forgotten_return_is_an_error(self):
        def function(index: int) -> str:
            pass
        with self.assertLogs("sluice"):
            self.assertIn("None instead of str", (await Served(function).ask(0)).error)

    async def test_excluded_fields_are_not_sent(self):
        class Account(BaseModel):
            password: str = Field(exclude=True)
        self.assertEqual((await echo(Account).ask({"password": "a"})).text, "{}")

    async def test_streams(self):
        def plain(count: int) -> Iterator[Point]:
            assert threading.current_thread() is not threading.main_thread()
            yield from map(Point, range(count))

        async def asynchronous(count: int) -> AsyncIterator[Point]:
            for x in range(count):
                yield Point(x)
        for served in Served(plain), Served(asynchronous):
            self.assertEqual([part.text for part in (await served.ask(2)).parts], ['{"x":0}', '{"x":1}'])
            self.assertEqual((await served.tool({"count": 2}))["structuredContent"], {"result": [{"x": 0}, {"x": 1}]})
        self.assertEqual((await Served(lambda: iter("ab")).tool({}))["content"][0]["text"], "ab")
        with self.assertLogs("sluice"):
            self.assertTrue((await Served(lambda: iter(lambda: "a" * 1000000, "")).tool({}))["isError"])

    async def test_tools_take_and_return_objects(self):
        order, line = {"lines": [], "dueAt": "2026-01-02T03:04:05"}, {"item": "a", "count": 1}
        for annotation, arguments, wanted in [
                (Order, order, order), (Tree, {}, {"children": []}), (int, {"value": 0}, {"result": 0}),
                (list[Line], {"value": [line]}, {"result": [line]}), (Optional[int], {"value": None}, {"result": None}),
                (Point, {"x": 1}, {"x": 1}), (str, {"value": "a"}, None)]:
            with self.subTest(annotation=annotation):
                served = echo(annotation)
                definition = await served.definition()
                self.assertEqual((await served.tool(arguments)).get("structuredContent"), wanted)
                self.assertEqual(definition["inputSchema"]["type"], "object")
                self.assertLessEqual(arguments.keys(), definition["inputSchema"]["properties"].keys())
                if wanted and not VERSION.startswith("1."):
                    schema = definition["outputSchema"]
                    self.assertEqual((schema["type"], schema["properties"].keys()), ("object", wanted.keys()))
                    self.assertEqual("$defs" in schema, "$ref" in str(schema))
                    self.assertNotIn("date-time", str(schema))

    async def test_tool_errors(self):
        served = echo(Line)
        result = await served.tool(None)
        self.assertEqual((result["isError"], result["content"][0]["text"][:5]), (True, "item:"))
        for method, params, code in ("tools/call", {"name": []}, -32602), ("x", {}, -32601), ("tools/call", 1, -32600):
            self.assertEqual((await served.rpc(method, params))["error"]["code"], code)

    async def test_tools_obey_callers(self):
        served = Served(lambda: "ok", callers=["a/b/c"])
        self.assertEqual(served.handlers.by_capability["shop/a/b"].callers, ("a/b/c",))
        for caller, is_refused in (None, True), ("a/b/x/1", True), ("a/b/c/1", False):
            self.assertEqual("isError" in await served.tool({}, caller=caller), is_refused)

    async def test_a_cancelled_thread_keeps_the_slot_from_a_tool_call(self):
        started, release, events = threading.Event(), threading.Event(), []

        def function() -> None:
            events.append("start")
            started.set()
            release.wait()
            events.append("end")
        served = Served(function, parallel=1)
        first = asyncio.create_task(served.ask())
        await asyncio.to_thread(started.wait)
        _handlers.interrupt(first, served.work)
        second = asyncio.create_task(served.tool({}))
        await asyncio.create_task(served.definition())
        self.assertFalse(first.done())
        release.set()
        await second
        self.assertEqual(events, ["start", "end"] * 2)

    async def test_pydantic_is_optional(self):
        def function(text: str) -> Point:
            return Point(len(text))
        with mock.patch.dict(sys.modules, pydantic=None):
            self.assertEqual((await Served(function, tool=False).ask("ab")).json(), {"x": 2})
            self.assertEqual((await Served(lambda message: message.text, tool=False).ask("ab")).text, "ab")
            self.assertRaisesRegex(sluice.Error, "pip install pydantic", echo, int)

    async def test_mistakes_in_declarations(self):
        self.assertRaisesRegex(sluice.Error, r"'shop/a/b' with function\(\).*'Missing'", echo, "Missing")
        self.assertRaisesRegex(sluice.Error, "Link", echo, Link)
        self.assertRaisesRegex(sluice.Error, "kwargs", Served, lambda **more: 0)
        self.assertRaisesRegex(sluice.Error, "annotation for its parameter 'x'", Served, lambda x: 0)
        app = sluice.App()
        self.assertRaisesRegex(TypeError, "CAPABILITY", app.serve, echo)
        self.assertRaisesRegex(ValueError, "MCP server", app.serve, "My_shop/a", tool=True)
        for name in "a/b/c", "a/b_c":
            app.serve(name, tool=True)(lambda: 0)
        self.assertRaisesRegex(ValueError, "already has a function", app.serve("a/b/c"), echo)
        self.assertRaisesRegex(sluice.Error, "already has a tool 'b_c'", Served, app=app)


class RunnerTest(unittest.TestCase):
    def test_errors(self):
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "empty.py").write_text("import sluice\nshop = sluice.App()\nnumber = 1\n")
            pathlib.Path(folder, "broken.py").write_text("import absent\n")
            for target, text in [
                    (f"{folder}/empty.py", "'app' in .*empty.py does not exist; try .*:shop"), (":app", "MODULE:APP"),
                    ("empty:number", "type int, not sluice.App"), ("empty:shop", "has no functions"),
                    ("absent.inner:app", "^sluice: there is no module 'absent.inner'"),
                    ("broken:app", r'^Traceback.*\n.*broken.py", line 1(.|\n)*absent')]:
                with self.subTest(target), contextlib.redirect_stderr(io.StringIO()) as errors:
                    self.assertEqual(_run.main([target]), 1)
                    self.assertRegex(errors.getvalue(), text)


unittest.main()
