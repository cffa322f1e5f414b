"""Writes NAME.plan, the traffic of each agent of ledger.sh, so that the agents of all languages do the same.

Usage: ledger_plan.py SEED SEAL SHORT-TIMEOUT

An agent repeats the steps of `steady`, and starts all steps of `surge` or `long` when the scenario signals it. A step's
`seconds` is the time that its handler takes. The default handlers process one message at a time, so records and
messages by name form a backlog.

Beside those steps, an agent runs its `flows`. A flow starts its step `at_once` times, waits until all have ended,
pauses and starts again. It therefore keeps the transport busy, but builds up no backlog during an outage.
"""
import json
import random
import sys

DIRECT, CLIENTS = ["a", "b", "c"], ["python", "node"]
REPLICAS = DIRECT + CLIENTS
POLICIES = ["turn", "least", "hash", "range"]
WEIGHTS = {"request": 6, "repeatable": 3, "send": 4, "stream": 1, "broadcast": 1, "post": 1, "job": 1, "publish": 6,
           "enqueue": 3}
STEPS_PER_SECOND = 2.5
TIMEOUT_S = 40
TOKENS = 80
CHUNK_INTERVAL_S = 0.025
LONG_CALL_S = 13  # This is more than half of the gateways' drain time.
BACKLOG_S = 6  # Handlers do not pause for older messages, so backlogs cannot grow from one surge to the next.


def full_name(name):
    return f"e2e/test/ledger/{name}"


def step(kind, to, **fields):
    return {"kind": kind, "to": to, "size": 0, "seconds": 0, "chunks": 0, "timeout": TIMEOUT_S, **fields}


def random_step(dice, others, short_timeout):
    (kind,) = dice.choices(list(WEIGHTS), WEIGHTS.values())
    size, seconds = dice.choice([0, 0, 0, 9000]), dice.choice([0, 0, 0.3, 1])
    timeout, topic = dice.choice([short_timeout, TIMEOUT_S]), dice.choice(["all", "all", "group"])
    match kind:
        case "publish":
            return step(kind, topic, size=size // 3)
        case "enqueue":
            return step(kind, topic, records=dice.randint(1, 4))
        case "broadcast":
            return step(kind, "*turn", timeout=3)
        case "post":
            return step(kind, dice.choice(others))
        case "job":
            return step(kind, "@work", size=size, seconds=seconds)
        case "stream":
            return step(kind, "@chunks", size=size, seconds=seconds, timeout=timeout, chunks=4)
    if dice.random() < 0.4:
        return step(kind, dice.choice(others), size=size, timeout=timeout)
    policy = dice.choice(POLICIES)
    key = {"conversation": f"key-{dice.randrange(100)}"} if policy in ("hash", "range") else {}
    return step(kind, "@" + policy, size=size, seconds=seconds, timeout=timeout, **key)


def surge(name, others):
    """The sink accepts few records at a time, so the backlog of its records stays with their publisher."""
    topic = "sink" if name in CLIENTS else "all"
    return [step("enqueue", topic, records=12, seconds=0.15),
            *(step("send", other) for other in others),
            *(step("job", "@work", seconds=1) for _ in range(2))]


def flows(name):
    """Agent c is behind the long link, and its large requests fill that link's queue."""
    def flow(kind, to, at_once, pause, **fields):
        return {"step": step(kind, to, **fields), "at_once": at_once, "pause": pause}

    def streams(at_once):
        return flow("stream", "@chunks", at_once, 0.1, chunks=TOKENS)

    eager = flow("eager", "@turn", 1, 0.1)  # The option takes effect while requests are at most 250 ms apart.
    return {
        "a": [flow("send", "@turn", 20, 0.2, size=1000), streams(1)],
        "b": [eager, flow("enqueue", "flow", 1, 0.3, size=1000, records=20)],
        "c": [streams(3), flow("request", "@least", 1, 1.5, size=300_000)],
        "python": [flow("request", "@turn", 8, 0.3)],
        "node": [eager, streams(1)],
    }[name]


def replica_plan(name, seed, short_timeout):
    dice = random.Random(seed + name)
    others = [full_name(other) for other in REPLICAS if other != name]
    return {
        "capabilities": [*POLICIES, f"shard:{REPLICAS.index(name) % 2}/2", f"only-{name}"],
        "topics": ["all", "group", *(["flow"] if name in ("c", "node") else [])],
        "max_waiting": 1000,
        "replicas": others,
        "receivers": [*others, full_name("sink")],
        "steady": [{**random_step(dice, others, short_timeout), "pause": dice.expovariate(STEPS_PER_SECOND)}
                   for _ in range(1000)],
        "flows": flows(name),
        "surge": surge(name, others),
        "long": [step("request", f"@only-{client}", seconds=LONG_CALL_S) for client in CLIENTS],
    }


def main(seed, seal, short_timeout):
    plans = {name: replica_plan(name, seed, int(short_timeout)) for name in REPLICAS}
    if seal == "off":  # Jobs need encryption.
        for plan in plans.values():
            for part in "steady", "surge":
                plan[part] = [one for one in plan[part] if one["kind"] != "job"]
    plans["sink"] = {"capabilities": [], "topics": ["sink"], "max_waiting": 4}
    for name, plan in plans.items():
        with open(f"{name}.plan", "w") as file:
            file.write(json.dumps({**plan, "client": name in CLIENTS, "backlog_s": BACKLOG_S,
                                   "chunk_interval_s": CHUNK_INTERVAL_S}))


main(*sys.argv[1:])
