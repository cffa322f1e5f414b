"""Serves capabilities that reply with what they know about their caller: identity_worker.py FILE"""

import sys

from sluice.sync import Agent


def describe(message):
    print("ran for", message.caller.service, flush=True)
    return f"{message.caller.name} {message.caller.pass_id} {message.priority} {message.traceparent}"


with Agent(sys.argv[1]) as agent:
    agent.serve("shop/open")(lambda message: describe(message))
    agent.serve("shop/pay", callers=["e2e/test/web"])(lambda message: describe(message))
    print("serving", flush=True)
    agent.run()
