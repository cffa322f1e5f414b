"""The content rules of the traffic `rules`, the payloads that they scan, and the check that they have matched."""
import random
import string
from collections.abc import Sequence
from typing import Any

import captures

PAYLOAD_BYTES = 64  # A rule scans this many by default.
MATCHING_MESSAGES = 40  # in each capture
# The rules take turns among these forms. Each has a key, a pattern for a word, and a text that the pattern matches.
FORMS = (
    ("literal", "WORD", "WORD"),
    ("match", r"WORD-[0-9]{4,8}", "WORD-12345"),
    ("literal", '"WORD":', '"WORD":'),
    ("match", r"(?i)WORD\s*[=:]", "WORD ="),
)
VOCABULARY = ("jsonrpc", "method", "params", "content", "text", "id", "tools/call", "name", "arguments", "user")


def word(number: int) -> str:
    chance = random.Random(number)
    return "".join(chance.choices(string.ascii_lowercase, k=chance.randint(8, 16)))


def configuration(count: int) -> dict[str, object]:
    """Returns the keys of a router's configuration for this many rules."""
    rules = [{"name": f"rule-{number}", "tenant": 1, "action": "count", key: pattern.replace("WORD", word(number))}
             for number in range(count) for key, pattern, _ in [FORMS[number % len(FORMS)]]]
    # The router measures the cost of the rules, and must not reject them because the machine is busy.
    return {"rules": rules, "limits": {"rule-cycles": 1_000_000}} if rules else {}


def matching(count: int) -> list[int]:
    """Returns the numbers of the rules that a message matches. They are spread from the first rule to the last."""
    return [(count - 1) * step // (MATCHING_MESSAGES - 1) for step in range(MATCHING_MESSAGES if count else 0)]


def with_payloads(frames: Sequence[bytes], count: int) -> list[bytes]:
    """Returns the messages with payloads that resemble JSON, a few of which end in a match of one of `count` rules."""
    chance = random.Random(1)
    endings = {step * len(frames) // MATCHING_MESSAGES: FORMS[number % len(FORMS)][2].replace("WORD", word(number))
               for step, number in enumerate(matching(count))}
    made = []
    for index, frame in enumerate(frames):
        text = "{" + "".join(f'"{name}":' for name in chance.choices(VOCABULARY, k=PAYLOAD_BYTES // 4))
        ending = endings.get(index, "")
        payload = text[:PAYLOAD_BYTES - len(ending)] + ending
        made.append(captures.sealed(bytearray(frame[:captures.FRAME] + payload.encode())))
    return made


def have_matched(listed: dict[str, Any] | None, count: int) -> bool:
    """Returns whether exactly the rules that have a matching message have counted one.

    `listed` is the output of 'sluice rule list --json', or None if that command has failed.
    """
    if listed is None or len(listed["rules"]) != count:
        return False
    return {number for number, rule in enumerate(listed["rules"]) if int(rule["matched"]) > 0} == set(matching(count))
