"""Writes NAME.plan, the traffic of each agent of ledger.sh, so that the agents of all languages do the same.

Usage: ledger_plan.py SEED SHORT-TIMEOUT

An agent repeats the steps of `steady`, and starts all steps of `surge` or `long` when the scenario signals it. A step's
`seconds` is the time that its handler takes. The default handlers process one message at a time, so records and
messages by name form a backlog.
"""
import json
import random
import sys

DIRECT, CLIENTS = ["a", "b", "c"], ["python", "node"]
REPLICAS = DIRECT + CLIENTS
POLICIES = ["turn", "least", "hash", "range"]
WEIGHTS = {"request": 6, "repeatable": 3, "send": 4, "stream": 1, "broadcast": 1, "post": 1, "job": 1, "publish": 6,
           "enqueue": 3}
STEPS_PER_SECOND = 4
TIMEOUT_S = 40
LONG_CALL_S = 13  # This is more than half of the gateways' drain time.
BACKLOG_S = 6  # Handlers do not pause for older messages, so backlogs cannot grow from one surge to the next.


def full_name(name):
    return f"e2e/test/ledger/{name}"


def step(kind, to, **fields):
    return {"kind": kind, "to": to, "size": 0, "seconds": 0, "timeout": TIMEOUT_S, **fields}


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
            return step(kind, "@chunks", size=size, seconds=seconds, timeout=timeout)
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


def replica_plan(name, seed, short_timeout):
    dice = random.Random(seed + name)
    others = [full_name(other) for other in REPLICAS if other != name]
    return {
        "capabilities": [*POLICIES, f"shard:{REPLICAS.index(name) % 2}/2", f"only-{name}"],
        "topics": ["all", "group"],
        "max_waiting": 1000,
        "replicas": others,
        "receivers": [*others, full_name("sink")],
        "steady": [{**random_step(dice, others, short_timeout), "pause": dice.expovariate(STEPS_PER_SECOND)}
                   for _ in range(1000)],
        "surge": surge(name, others),
        "long": [step("request", f"@only-{client}", seconds=LONG_CALL_S) for client in CLIENTS],
    }


def main(seed, short_timeout):
    plans = {name: replica_plan(name, seed, int(short_timeout)) for name in REPLICAS}
    plans["sink"] = {"capabilities": [], "topics": ["sink"], "max_waiting": 4}
    for name, plan in plans.items():
        with open(f"{name}.plan", "w") as file:
            file.write(json.dumps({**plan, "client": name in CLIENTS, "backlog_s": BACKLOG_S}))


main(*sys.argv[1:])
