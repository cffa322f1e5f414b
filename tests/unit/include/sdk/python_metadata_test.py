"""Metadata and users in Python, with a gateway that the test plays: part of python_gateway_test.py."""

import asyncio
import enum
import random

from python_callers_test import caller
from python_jobs_test import answer
from python_peer import FROM, Case

import sluice
from sluice._baggage import decode_baggage, encode_baggage
from sluice._frames import CALL, CANCEL, FAIL, PART, decode, encode

READY = {"revision": 2, "tenant": 1, "metadata": True}
ANN = {"name": "ann", "service": "a/b/people", "delegated": True}
GIVEN = {"caller": caller("a/b/desk"), "metadata": "id=7,city=K%C3%B6ln", "user": ANN}
INHERITED = {"inherited_metadata": "id=7,city=K%C3%B6ln", "inherited_user": "a/b/people/ann"}


def context_in(frame):
    return {name: value for name, value in frame.fields.items() if name.endswith(("metadata", "user"))}


async def complete(peer):
    """Answers the agent's next call, and returns its fields for metadata and user."""
    frame = await peer.expect(CALL)
    await peer.send(PART, frame.call, {"from": FROM}, last=True)
    return context_in(frame)


async def drain(stream):
    return [part async for part in stream]


class MetadataTest(Case):
    async def handling(self, handler, ready=READY, **fields):
        agent, peer = await self.open(**ready)
        agent.serve()(handler)
        await peer.confirm()
        await peer.ask(2, **GIVEN | fields)
        return agent, peer

    def test_any_text_survives_the_encoding(self):
        chance, letters = random.Random(1), "ab+%,;= \t\r\n\"\\ü\U0001f600\x7f"
        for _ in range(300):
            metadata = {f"k{n}%": "".join(chance.choices(letters, k=chance.randrange(8))) for n in range(4)}
            self.assertRegex(text := encode_baggage(metadata), r"^[!#-:<-\[\]-~]+$")
            self.assertEqual(decode_baggage(text), metadata)

    def test_members_of_a_string_enum_are_encoded_as_their_text(self):
        class Word(str, enum.Enum):
            PLAN = "plan"
            FREE = "free"

        self.assertEqual(encode_baggage({Word.PLAN: Word.FREE}), "plan=free")

    async def test_every_kind_of_call_sends_the_options(self):
        agent, peer = await self.open(**READY)
        options = {"metadata": {"k": "x" * 8190}, "for_user": sluice.User("zoë/1", "a/b/c", False)}
        for call in agent.request("@a", **options), agent.send("@a", **options), drain(agent.stream("@a", **options)):
            self.assertEqual((await asyncio.gather(complete(peer), call))[0],
                             {"metadata": "k=" + "x" * 8190, "for_user": "a/b/c/zoë/1"})
        self.assertEqual((await asyncio.gather(complete(peer), agent.request("@a")))[0], {})

    async def test_invalid_options_fail_without_repeating_a_value(self):
        agent, _ = await self.open(**READY)
        for metadata in ({"k": "x" * 8191}, {"k": "ü" * 1366}, {f"k{n}": "" for n in range(65)}, {"": "secret"},
                         {"a b": "secret"}, {"k": 7}, {"k": "secret\0"}, {"k": "\ud800"}, "k=secret", [("k", "v")]):
            self.assertNotIn("secret", await self.fails(agent.request("@a", metadata=metadata), "invalid", "no"))
        for user in "ann", "a/b/c/", "a//c/ann", "a/b/c/\0", "a/b/c/\ud800", "a/b/c/" + "ü" * 125, 7:
            await self.fails(agent.submit("@a", for_user=user), "invalid", "no")

    async def test_a_handler_reads_both_and_gets_their_headers(self):
        def read(message):
            message.metadata.clear()
            return [message.metadata, vars(message.user) if message.user else None, message.headers()]

        _, peer = await self.handling(read)
        headers = {"Sluice-Metadata": GIVEN["metadata"], "Sluice-For-User": "a/b/people/ann"}
        for number, fields, expected in (
                (2, None, [{"id": "7", "city": "Köln"}, ANN, headers]), (4, {}, [{}, None, {}]),
                (6, {"user": ANN | {"name": "\n"}},
                 [{}, ANN | {"name": "\n"}, {"Sluice-For-User": "=?base64?YS9iL3Blb3BsZS8K?="}])):
            if fields is not None:
                await peer.ask(number, **fields)
            self.assertEqual(sluice.testing.message(bytes((await peer.expect(PART)).payload)).json(), expected)
        for broken in {"user": "ann"}, {"user": {"name": "ann"}}, {"metadata": True}:
            self.assertRaises(ValueError, decode, encode(CALL, 2, broken))

    async def test_calls_inherit_only_while_the_handler_runs(self):
        async def later():
            await returned.wait()
            await agent.request("@a")

        async def handler(_):
            tasks.append(asyncio.create_task(later()))
            await agent.request("@a")
            await agent.send("@a")
            await agent.request("@a", metadata={"own": "1"})
            await agent.request("@a", metadata={}, for_user="")
            await agent.request("@a", detached=True)
            agent.post("@a")

        for mode in "request", "send":
            returned, tasks = asyncio.Event(), []
            agent, peer = await self.handling(handler, mode=mode)
            replaced = {"metadata": "own=1", "inherited_user": "a/b/people/ann"}
            self.assertEqual([await complete(peer) for _ in range(6)], [INHERITED, INHERITED, replaced, {}, {}, {}])
            await peer.expect(PART)
            returned.set()
            self.assertEqual(await complete(peer), {})
            await tasks[0]

    async def test_the_clean_up_of_a_cancelled_handler_inherits(self):
        async def handler(_):
            try:
                started.set()
                await asyncio.Event().wait()
            finally:
                await agent.request("@a")
                await agent.send("@a")
                await agent.submit("@a")

        started = asyncio.Event()
        agent, peer = await self.handling(handler)
        await started.wait()
        await peer.send(CANCEL, 2)
        self.assertEqual([await complete(peer), await complete(peer)], [INHERITED, INHERITED])
        submission = await peer.expect(CALL)
        self.assertEqual(context_in(submission), INHERITED)
        peer.frames.put_nowait(submission)
        await answer(peer, "state=waiting\n")
        await peer.expect(FAIL)

    async def test_another_agent_inherits_only_within_the_tenant(self):
        for tenant, expected in (1, INHERITED), (2, {}):
            other, its_peer = await self.open(**READY | {"tenant": tenant})
            await self.handling(lambda _, other=other: other.request("@a"))
            self.assertEqual(await complete(its_peer), expected)

    async def test_a_resent_submission_keeps_its_user_after_the_handler_has_returned(self):
        async def handler(_):
            jobs.append(asyncio.create_task(agent.submit("@a")))
            await asyncio.sleep(0)

        jobs = []
        agent, peer = await self.handling(handler)
        first = await peer.expect(CALL)
        await peer.expect(PART)
        await peer.send(FAIL, first.call, {"reason": "refused", "code": 503})
        again = await peer.expect(CALL)
        self.assertEqual([context_in(first), context_in(again)], [INHERITED, INHERITED])
        peer.frames.put_nowait(again)
        await answer(peer, "state=waiting\n")
        status = (await jobs[0]).status()
        self.assertEqual((await asyncio.gather(status, answer(peer, "state=waiting&user=a/b/people/ann\n")))[0].user,
                         "a/b/people/ann")

    async def test_an_older_gateway_fails_the_options_and_gets_nothing_inherited(self):
        older, its_peer = await self.open(revision=2, tenant=1)
        for options in {"metadata": {"k": ""}}, {"for_user": "a/b/c/ann"}:
            for call in older.request, older.send, older.submit:
                self.assertIn("older than release 0.7.0", await self.fails(call("@a", **options), "invalid", "no"))
        await self.handling(lambda _: older.request("@a", metadata={}))
        self.assertEqual(await complete(its_peer), {})

    async def test_a_typed_function_in_a_thread_reads_both_from_its_message(self):
        app = sluice.App()

        @app.serve("shop/who")
        def who(message: sluice.Message) -> str:
            return f"{message.user} {message.metadata['city']}"

        agent, peer = await self.open(**READY)
        app._add_handlers(agent)
        await peer.confirm_until(["shop/who"])
        await peer.ask(2, capability="shop/who", **GIVEN)
        self.assertEqual(bytes((await peer.expect(PART)).payload).decode(), "a/b/people/ann Köln")
