"""Handlers in Python with messages that are made by hand: python_testing_test.py SOURCE."""

import asyncio
import sys
import unittest

sys.path.insert(0, f"{sys.argv[1]}/include/sdk/python")
sys.modules["cffi"] = sys.modules["aiohttp"] = None  # it needs neither
from sluice import Error, HandlerError  # noqa: E402
from sluice.testing import handle, handle_sync, message  # noqa: E402

FROM = "0f8fad5b-d9cb-469f-a165-70867728950e"


def describe(got):
    return [got.json(), got.capability, got.sender, got.type, got.wants_reply, got.time_left is None]


class HandlerTest(unittest.IsolatedAsyncioTestCase):
    async def both(self, handler, request):
        return await handle(handler, request), handle_sync(handler, request)

    async def test_the_handler_sees_what_was_given(self):
        for reply in await self.both(describe, message({"n": 1}, capability="a/b", sender=FROM, type=7, timeout=600)):
            self.assertEqual(reply.json(), [{"n": 1}, "a/b", FROM, 7, True, False])
            self.assertEqual((len(reply.parts), reply.error), (1, None))
        self.assertEqual(describe(message("2"))[:2], [2, None])

    async def test_a_caller_can_be_given(self):
        def who(got):
            return got.caller and [got.caller.name, got.caller.service, got.caller.tenant, got.caller.user]

        for reply in await self.both(who, message(caller="a/b/c/7", tenant=2, user="ann")):
            self.assertEqual(reply.json(), ["a/b/c/7", "a/b/c", 2, "ann"])
        self.assertIsNone(who(message()))
        self.assertRaises(Error, message, caller="a/b/c")
        self.assertRaises(Error, message, user="ann")

    async def test_metadata_and_a_user_can_be_given(self):
        def context(got):
            return [got.metadata, got.user and [got.user.name, got.user.service, got.user.delegated]]

        for reply in await self.both(context, message(metadata={"id": "ü,"}, for_user="a/b/people/x/y")):
            self.assertEqual(reply.json(), [{"id": "ü,"}, ["x/y", "a/b/people", True]])
        self.assertEqual(context(message(caller="a/b/c/7", user="ann")), [{}, ["ann", "a/b/c", False]])
        self.assertEqual(context(message(caller="a/b/c/7")), [{}, None])
        for wrong in {"for_user": "ann"}, {"metadata": {"id": 7}}, {"for_user": "a/b/c/x", "user": "ann"}:
            self.assertRaises(Error, message, caller="a/b/c/7", **wrong)

    async def test_nothing_is_an_empty_reply(self):
        for reply in await self.both(lambda _: None, message()):
            self.assertEqual((bytes(reply), reply.parts, reply.error), (b"", [], None))

    async def test_parts_are_read_and_those_before_a_failure_are_kept(self):
        async def upper(got):
            reused = bytearray()
            async for part in got:
                reused[:] = bytes(part).upper()
                yield reused
            raise KeyError("more")

        with self.assertLogs("sluice", "ERROR"):
            reply = await handle(upper, message(iter(["a", "", "bc"])))
        self.assertEqual([part.text for part in reply.parts], ["A", "", "BC"])
        self.assertEqual((reply.text, reply.error), ("ABC", "KeyError: 'more'"))
        reply = handle_sync(lambda got: [part.text for part in got], message(iter(["a", "b"])))
        self.assertEqual(reply.json(), ["a", "b"])

    async def test_a_handler_may_yield_return_an_iterator_or_pass_its_message_on(self):
        for handler in lambda got: (part for part in got), lambda got: iter("ab"), lambda got: got:
            for reply in await handle(handler, message(iter("ab"))), handle_sync(handler, message(iter("ab"))):
                self.assertEqual(([part.text for part in reply.parts], reply.error), (["a", "b"], None))

    async def test_only_a_handler_error_has_a_code(self):
        def fail(got):
            raise HandlerError(got.priority + 400, "no") if got.text else Error("inner", "refused", code=404)

        with self.assertNoLogs("sluice"):
            for reply in await self.both(fail, message("own", priority=4)):
                self.assertEqual((reply.error, reply.code), ("no", 404))
        with self.assertLogs("sluice", "ERROR"):
            for reply in await self.both(fail, message()):
                self.assertEqual((reply.error, reply.code), ("inner", 0))
        self.assertRaises(ValueError, HandlerError, 32768, "too high")

    async def test_an_exception_without_a_text_is_told_by_its_name(self):
        class Mute(Exception):
            __str__ = None

        def fail(_):
            raise Mute()

        with self.assertLogs("sluice", "ERROR"):
            for reply in await self.both(fail, message()):
                self.assertEqual(reply.error, "Mute")

    async def test_cancelling_and_the_timeout_end_a_handler(self):
        def endless(got):
            yield str(got.cancelled)
            got.cancel()
            while True:
                yield "unread"

        for reply in await handle(endless, message()), handle_sync(endless, message()):
            self.assertEqual((reply.text, reply.error), ("False", "the call was cancelled"))
        request = message(timeout=0.01)
        reply = await handle(lambda _: asyncio.Event().wait(), request)
        self.assertEqual((request.cancelled, reply.error), (True, "the call was cancelled"))

    async def test_what_an_agent_could_not_send_is_an_error(self):
        for result, text in ({1}, "JSON"), (bytes((16 << 20) + 1), "16 MiB"):
            with self.assertLogs("sluice", "ERROR"):
                for reply in await self.both(lambda _: result, message()):
                    self.assertIn(text, reply.error)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
