"""The dissector config/deploy/wireshark/sluice.lua: wireshark_test.py SOURCE TSHARK."""

import ipaddress
import json
import os
import pathlib
import random
import re
import resource
import shutil
import struct
import subprocess
import sys
import tempfile
import unittest
import xml.etree.ElementTree as ElementTree

SOURCE, TSHARK = pathlib.Path(sys.argv[1]), sys.argv[2]
VECTORS = json.loads((SOURCE / "tests/golden/agent/frames.json").read_text(encoding="utf-8"))
WIRE = SOURCE / "include/sluice/wire"
ENVELOPE = struct.Struct(">BBBBBBHHHI16s16sQQ")
FRAME = struct.Struct(">BBHIQIIQQIIIHH")
ID = bytes(range(16))


def datagram(kind=0, payload=b"", **changed):
    fields = {"version": 0x14, "type": kind, "flags": 0, "class": 0x6b, "hops": 16, "reason": 0, "length": len(payload),
              "tenant": 1, "message_type": 42, "sequence": 7, "to": ID, "from": ID[::-1], "key": 8,
              "time": 1_800_000_000_123_456_789} | changed
    return ENVELOPE.pack(*fields.values()) + payload


def packet(payload, port):
    udp = struct.pack(">HHHH", 5000, port, 8 + len(payload), 0) + payload
    return struct.pack(">BBHHHBBH4s4s", 0x45, 0, 20 + len(udp), 0, 0, 64, 17, 0, b"\x7f\0\0\1", b"\x7f\0\0\1") + udp


def limit_memory():
    resource.setrlimit(resource.RLIMIT_DATA, (2 ** 30, 2 ** 30))


def dissect(datagrams, port=7600, captured=65535):
    """Returns what tshark says of each datagram: a list of (name, value, text), in its order."""
    capture = struct.pack("<IHHiIII", 0xa1b2c3d4, 2, 4, 0, 0, 65535, 101)  # 101: IP without a link layer
    for payload in datagrams:
        data = packet(payload, port)
        capture += struct.pack("<IIII", 1, 0, min(captured, len(data)), len(data)) + data[:captured]
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "all.pcap").write_bytes(capture)
        shutil.copy(SOURCE / "config/deploy/wireshark/sluice.lua", folder)
        for path in (pathlib.Path(folder), *pathlib.Path(folder).iterdir()):
            path.chmod(0o755)
        # tshark 4.4 loads no script for root. A dissector that loops makes it grow without end, and deaf to SIGTERM.
        nobody = {"user": 65534, "group": 65534} if os.geteuid() == 0 else {}
        done = subprocess.run([TSHARK, "-X", "lua_script:sluice.lua", "-r", "all.pcap", "-T", "pdml"], cwd=folder,
                              env=os.environ | {"HOME": folder}, capture_output=True, text=True, check=True,
                              timeout=100, preexec_fn=limit_memory, **nobody)
    if "Lua" in done.stderr or "Lua Error" in done.stdout:
        raise AssertionError(done.stderr + "".join(re.findall(".*Lua Error.*", done.stdout)[:3]))
    return [[(field.get("name"), field.get("show"), field.get("showname")) for field in found.iter("field")]
            for found in ElementTree.fromstring(done.stdout).iter("packet")]


def values(fields):
    """The first value of each name: those of a message stand before those of an undelivered one within it."""
    found = {}
    for name, value, _ in fields:
        found.setdefault(name, value)
    return found


def number(text):
    return {"True": 1, "False": 0}.get(text) if text in ("True", "False") else int(text, 0)


def names_of(header, function_of):
    """The names that to_string() of a header gives the values of an enumeration."""
    text = (WIRE / header).read_text(encoding="utf-8")
    return re.findall('"([^"]+)"', re.search(rf"to_string\({function_of} .*?kNames\[\] = {{(.*?)}};", text, re.S)[1])


def enumerators(name):
    text = (WIRE / "frame.hpp").read_text(encoding="utf-8")
    return [(enumerator, int(value)) for enumerator, value in
            re.findall(r"k(\w+) = (\d+)", re.search(rf"enum class {name} .*?}};", text, re.S)[0])]


class Proto:
    """agent.proto: a message of each type, with all of its fields, and what should be shown of it."""

    def __init__(self):
        text = re.sub("//.*", "", (SOURCE / "include/sluice/agent/agent.proto").read_text(encoding="utf-8"))
        self.messages = {name: re.findall(r"(\w+) (\w+) = (\d+);", body) for name, body in
                         re.findall(r"^message (\w+) {(}|.*?^})", text, re.M | re.S)}
        self.statuses = re.findall(r"(\w+) = (\d+);", re.search("enum ReplyStatus {(.*?)}", text, re.S)[1])
        self.expected = {}

    def encode(self, message):
        out = b""
        for kind, name, tag in self.messages[message]:
            wire, value, shown = self.value(kind, f"{message}.{name}")
            self.expected[f"sluice.{snake(message)}.{name}"] = shown
            key = int(tag) << 3 | wire
            out += bytes([key]) if key < 128 else bytes([key & 127 | 128, key >> 7])
            out += bytes([len(value) & 127 | 128, len(value) >> 7]) + value if wire == 2 else value
        return out

    def value(self, kind, name):
        if name == "ResolveReply.trust":
            kind = "Trust"  # serialized, because a MAC covers its bytes
        if kind in self.messages:
            return 2, self.encode(kind), None
        return {"string": (2, name.encode(), name), "bytes": (2, ID, ID.hex()), "bool": (0, b"\1", 1),
                "uint32": (0, b"\xac\x02", 300), "fixed32": (5, b"\1\2\0\0", 513), "ReplyStatus": (0, b"\4", 4),
                "fixed64": (1, b"\1\2\0\0\1\0\0\0", 2**32 + 513), "SealMode": (0, b"\2", 2)}[kind]


def snake(name):
    return re.sub("([a-z])([A-Z])", r"\1_\2", name).lower()


class DissectorTest(unittest.TestCase):
    def test_every_field_of_the_vectors(self):
        # On any port, because agents have any.
        for row, fields in zip(VECTORS, dissect([bytes.fromhex(row["datagram"]) for row in VECTORS], port=9999)):
            shown = values(fields)
            with self.subTest(row["name"]):
                for prefix, part in (("sluice.", row["envelope"]), ("sluice.frame.", row["frame"])):
                    for name, value in part.items():
                        is_id = name in ("destination", "source")
                        got = shown[prefix + name] if is_id else number(shown[prefix + name])
                        self.assertEqual(got, value if is_id else int(value), name)
                working = [f"{int(value):016x}" for name, value, _ in fields if name == "sluice.frame.working"]
                self.assertEqual(shown.get("sluice.payload", "").replace(":", "") or "".join(working), row["payload"])
                self.assertNotIn("_ws.expert", shown)

    def test_the_rest_of_the_envelope(self):
        shown = values(dissect([datagram(payload=b'{"a": 1}', flags=15)])[0])
        for name, value in {"class": "3", "lifetime_ms": "1024", "hop_limit": "16", "message_type": "42",
                            "timestamp": "Jan 15, 2027 08:00:00.123456789 UTC"}.items():
            self.assertEqual(shown["sluice." + name], value)
        self.assertIn("json.member", shown)

    def test_names(self):
        def texts(datagrams, field):
            return [next(text for name, _, text in fields if name == field) for fields in dissect(datagrams)]

        types = names_of("envelope.hpp", "MessageType")
        for name, text in zip(types, texts([datagram(kind) for kind in range(len(types))], "sluice.type"), strict=True):
            self.assertIn(f"Type: {name} (", text)
        reasons = names_of("envelope.hpp", "NoticeReason")
        notices = [datagram(6, datagram(), reason=reason) for reason in range(len(reasons))]
        for name, text in zip(reasons, texts(notices, "sluice.reason"), strict=True):
            self.assertIn(f"Reason: {name} (", text)
        kinds = [self.frame(kind) for _, kind in enumerators("FrameKind")]
        self.assertFalse([text for text in texts(kinds, "sluice.frame.kind") if "Unknown" in text])
        refusals = enumerators("RefuseReason")
        shown = texts([self.frame(5, reason) for _, reason in refusals], "sluice.frame.refusal")
        for (name, _), text in zip(refusals, shown, strict=True):
            self.assertIn(f"because: {snake(name).replace('_', ' ')} (", text)

    @staticmethod
    def frame(kind, extra=0, payload=b"", **changed):
        head = FRAME.pack(0x10 | kind, 0, 42, 1, 1, 0, 0, 0, 1, 0, len(payload), extra, 128, changed.pop("key", 0))
        return datagram(payload=head + payload, message_type=0xffff, **changed)

    def test_what_fields_mean_in_each_kind(self):
        def frame(kind, flags=0, tag=0, transfer=1, offset=0, size=0, extra=0, payload=b"", options=b"", to=0):
            head = FRAME.pack(0x10 | kind, flags, tag, 1, 1, 6, 0 if to else 9, 5 << 32 | 3, transfer, offset, size,
                              extra, 128, 0)
            plain = datagram(payload=head + payload, message_type=0xffff, flags=to, version=0x14 + len(options) // 16)
            return plain[:64] + options + plain[64:]

        seal = struct.pack(">BBHIQ", 1, 2, 0, 77, 5) + ID
        rows = [  # None: the field must be absent.
            (frame(3, 8, offset=7, size=1, extra=50, payload=b"x", to=1),
             {"earlier_offers": 7, "time_left_ms": 50, "age": 6, "replica_tag": 5, "understands": 3}),
            (frame(1, 38, tag=0x102, size=1, extra=50, payload=b"x"), {"batch": 1, "time_left_ms": 50, "part": None}),
            (frame(1, 3, extra=4), {"part": 4, "time_left_ms": None, "age": None}),
            (frame(1, 17, tag=0x8000 + 404), {"error_code": 404}),
            (frame(1, 128, options=seal), {"flags.post": 1}),
            (frame(2, tag=2, transfer=9000, offset=11, size=3, extra=255),
             {"socket_drops": 2, "allowance": 9000, "queue_space": 11, "backlog": 3, "understands": 255}),
            (frame(4, offset=1, size=1), {"invitation": 1, "drained": 1, "replica_tag": None}),
            (frame(4, offset=77), {"invitation": 0, "drained": None, "replica_tag": 77}),
            (frame(5, tag=1, offset=12, size=1, extra=1), {"busy": 1, "refused_packet": 12, "backlog": 6}),
            (frame(5, tag=2, extra=10), {"denial": 2, "busy": None, "backlog": None}),
            (frame(6, transfer=0, size=4, payload=b"name"), {"time_left_ms": None})]
        for (_, expected), shown in zip(rows, map(values, dissect([data for data, _ in rows])), strict=True):
            self.assertNotIn("_ws.expert", shown, expected)
            got = {name: shown.get("sluice.frame." + name) for name in expected}
            self.assertEqual({name: text and number(text) for name, text in got.items()}, expected)
        wrong = [frame(1, offset=7, size=1, payload=b"x"), frame(3, size=1, payload=b"xx"), frame(1, 128), frame(1, 33)]
        for data, shown in zip(wrong, map(values, dissect(wrong)), strict=True):
            self.assertIn("sluice.malformed", shown, data.hex())

    def test_every_option_has_a_name(self):
        text = re.search("enum class OptionKind .*?};", (WIRE / "options.hpp").read_text(encoding="utf-8"), re.S)[0]
        kinds = [int(kind) for kind in re.findall(r"k\w+ = (\d+),", text)]
        for fields in dissect([datagram(version=0x15) + bytes([kind, 1]) + bytes(14) for kind in kinds]):
            self.assertNotIn("Unknown", next(text for name, _, text in fields if name == "sluice.option.kind"))

    def test_terms_of_the_router(self):
        [shown] = map(values, dissect([datagram(8, message_type=0xffff, sequence=1 << 17 | 9000)]))
        self.assertEqual([number(shown["sluice.terms." + name]) for name in ("mtu", "no_rules", "no_rate_limit")],
                         [9000, 0, 1])

    def test_control_messages(self):
        proto = Proto()
        requests = {1: "Register", 3: "Unregister", 4: "Resolve"}
        datagrams = [datagram(2, proto.encode("RegisterReply")), datagram(5, proto.encode("ResolveReply"))]
        for kind, message in requests.items():
            body = proto.encode(message)
            datagrams.append(datagram(kind, b"\x0a" + bytes([len(body) & 127 | 128, len(body) >> 7]) + body))
        shown = {}
        for fields in dissect(datagrams):
            self.assertNotIn("_ws.expert", values(fields))
            shown |= values(fields)
        self.assertGreater(len(proto.expected), 40)
        for name, value in proto.expected.items():
            if value is None:
                continue  # a message, whose own fields are shown
            got = shown[name]
            if name in ("sluice.register.router", "sluice.register_reply.seen_to"):
                got = ipaddress.ip_address(got).packed.hex()
            elif isinstance(value, int):
                got = number(got)
            elif value == ID.hex():
                got = re.sub("[-:]", "", got)
            self.assertEqual(got, value, name)
        replies = dissect([datagram(2, b"\x08" + bytes([int(value)])) for _, value in proto.statuses])
        for (status, _), fields in zip(proto.statuses, replies):
            self.assertIn(f": {status} (", next(text for name, _, text in fields
                                                if name == "sluice.register_reply.status"))

    def test_registration_with_a_long_list(self):
        shown, = map(values, dissect([datagram(1, b"\x0a\x05\x00\x6a\x02\x10\x07")]))
        self.assertNotIn("_ws.expert", shown)
        self.assertEqual(number(shown["sluice.long_list.offset"]), 7)

    def test_messages_between_routers_and_notices(self):
        load, probe, notice = map(values, dissect([
            datagram(10, message_type=200), datagram(9, message_type=0x0645),
            datagram(6, datagram(sequence=99, message_type=43), reason=2)]))
        self.assertEqual(load["sluice.load"], "200")
        self.assertEqual([number(probe["sluice.link_probe." + name]) for name in
                          ("hears_you", "stops", "ends", "interval_ms")], [1, 0, 1, 100])
        self.assertIn("sluice.undelivered", notice)

    def test_notice_of_a_closed_port(self):
        refused = struct.pack(">16sQI", ID[::-1], 1_800_000_000_000_000_005, 99)
        shown, *wrong = map(values, dissect([datagram(6, refused, reason=2), datagram(6, refused, reason=1),
                                             datagram(6, refused[:-1], reason=2)]))
        self.assertNotIn("_ws.expert", shown)
        self.assertEqual([shown["sluice.closed_port." + name].replace("-", "") for name in
                          ("destination", "timestamp_ns", "sequence")], [ID[::-1].hex(), "1800000000000000005", "99"])
        for fields in wrong:
            self.assertIn("sluice.malformed", fields)

    def test_short_heartbeats(self):
        beat, reply = map(values, dissect([datagram(11, message_type=7), datagram(12, message_type=0x103)]))
        self.assertIn("sluice.heartbeat.ticket", beat)
        self.assertEqual(number(beat["sluice.heartbeat.selectors"]), 7)
        self.assertEqual([number(reply["sluice.heartbeat." + name]) for name in ("state", "leaving")], [3, 1])

    def test_reports_of_calls(self):
        row = b"\x1a\x04work\x28\x07\x50\x80\x80\x80\x80\x10\x6a\x06\x08\x03\x22\x02no"
        report, damaged = map(values, dissect([datagram(11, b"\x0a" + bytes([len(row)]) + row, message_type=9),
                                               datagram(11, b"\x0a\x05")]))
        self.assertNotIn("_ws.expert", report)
        expected = {"heartbeat.report": "9", "heartbeat.interval_s": "8", "call_row.name": "work",
                    "call_row.calls": "7", "call_row.taken_sum_us": str(2 ** 32), "call_error.text": "no"}
        self.assertEqual({name: report["sluice." + name] for name in expected}, expected)
        self.assertIn("sluice.malformed", damaged)

    def test_encrypted_payload(self):
        sealed = self.frame(1, payload=ID + bytes(7) + b"\5" + b"secret" + ID, key=3, flags=32)
        shown = values(dissect([sealed])[0])
        self.assertEqual(shown["sluice.frame.seal_counter"], "5")
        self.assertEqual(shown["sluice.payload"].replace(":", ""), b"secret".hex())

    def test_options(self):
        def with_options(options, kind, payload, **changed):
            plain = self.frame(kind, payload=payload, version=0x14 + len(options) // 16, **changed)
            return plain[:64] + options + plain[64:]

        seal = struct.pack(">BBHIQ", 1, 2, 0, 77, 5) + ID
        datagrams = [
            with_options(seal, 1, b"{short}", flags=32), with_options(seal, 1, b'{"a": 1}'),
            with_options(b"\2\1" + bytes(14), 8, b"first"),
            with_options(b"\x63\1" + bytes(14) + struct.pack(">BBHIQ", 3, 1, 0, 78, 0), 2, b"second"),
            with_options(b"\1\1" + bytes(14), 1, b"x"), with_options(b"\1\0" + bytes(14), 1, b"x")]
        encrypted, readable, hello, welcome, wrong, empty = map(values, dissect(datagrams, port=9999))
        for shown in (encrypted, readable, hello, welcome, empty):
            self.assertNotIn("_ws.expert", shown)
        self.assertEqual([number(encrypted["sluice.option." + name]) for name in ("kind", "channel", "counter")],
                         [1, 77, 5])
        self.assertEqual(encrypted["sluice.option.tag"].replace(":", ""), ID.hex())
        self.assertEqual(encrypted["sluice.payload"].replace(":", ""), b"{short}".hex())
        self.assertIn("json.member", readable)
        self.assertEqual(hello["sluice.handshake"].replace(":", ""), b"first".hex())
        self.assertEqual(number(welcome["sluice.option.channel"]), 78)
        self.assertIn("sluice.malformed", wrong)
        self.assertNotIn("sluice.option.kind", empty)
        trace = b"\4\2\1" + bytes(5) + ID + ID[:8] + b"\5\1a=1" + bytes(11)
        for shown in map(values, dissect([with_options(trace, 1, b"{}"), with_options(seal + trace, 1, b"x")], 9999)):
            self.assertNotIn("_ws.expert", shown)
            self.assertEqual(shown["sluice.option.traceparent"], f"00-{ID.hex()}-{ID[:8].hex()}-01")
            self.assertEqual(shown["sluice.option.tracestate"], "a=1")
        job = struct.pack(">BBHIQ", 6, 2, 0, 3, 99) + ID
        [shown] = map(values, dissect([with_options(seal + trace + job, 1, b"x")], 9999))
        self.assertEqual([number(shown["sluice.option." + name]) for name in ("attempt", "token")], [3, 99])
        self.assertEqual(shown["sluice.option.job"].replace("-", ""), ID.hex())
        context = struct.pack(">BBHIII", 9, 1, 0, 5, 2, 0)
        [shown] = map(values, dissect([with_options(seal + context, 1, b"1234567", flags=32)], 9999))
        self.assertNotIn("_ws.expert", shown)
        self.assertEqual([number(shown["sluice.option." + name]) for name in ("context_bytes", "payload_bytes")],
                         [5, 2])
        name = "a/b/c/1.stand-in-0123456789abcdef"
        [shown] = map(values, dissect([with_options(b"\7\3" + name.encode().ljust(46, b"\0"), 1, b"x")], 9999))
        self.assertNotIn("_ws.expert", shown)
        self.assertEqual(shown["sluice.option.stand_in"], name)

    def test_short_and_malformed_messages_get_a_note(self):
        whole = [bytes.fromhex(row["datagram"]) for row in VECTORS] + [
            datagram(6, datagram()), datagram(2, Proto().encode("RegisterReply"))]
        short = [data[:size] for data in whole for size in range(1, len(data))]
        wrong = [datagram(version=0x24), datagram(version=0x13), datagram(13), datagram(flags=64),
                 datagram(6, b"short"), datagram(1, b"\x0a\x05"), datagram(2, b"\x08"), datagram(2, b"\xff" * 12),
                 datagram(2, b"\x2a\x03abc"), datagram(payload=b"no frame", message_type=0xffff),
                 self.frame(7, payload=b"123"), self.frame(1, payload=b"short", key=1)]
        # Sizes of 2^64 - 11 and 2^63, which are negative as integers of 64 bits.
        wrong += [datagram(2, b"\x7a\xf5" + b"\xff" * 8 + b"\1"), datagram(2, b"\x7a" + b"\x80" * 9 + b"\1")]
        for data, fields in zip(short + wrong, dissect(short + wrong), strict=True):
            self.assertIn("_ws.expert", values(fields), data.hex())
        cut = dissect([data for data in whole if len(data) > 64], captured=100)
        self.assertTrue(all("sluice.cut" in values(fields) for fields in cut))

    def test_random_changes(self):
        seed = random.randrange(2 ** 32)
        print("seed", seed)
        source = random.Random(seed)
        reply, request = Proto().encode("ResolveReply"), Proto().encode("Register")
        changed = []
        for _ in range(1000):
            body = source.choice([reply, request, bytes.fromhex(source.choice(VECTORS)["datagram"])[64:]])
            body = bytearray(body[:source.randrange(len(body) + 1)])
            for _ in range(source.randrange(4) if body else 0):
                body[source.randrange(len(body))] = source.randrange(256)
            changed.append(datagram(source.randrange(12), bytes(body), message_type=source.choice([42, 0xffff]),
                                    flags=source.choice([0, 32])))
        self.assertEqual(len(dissect(changed)), len(changed))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
