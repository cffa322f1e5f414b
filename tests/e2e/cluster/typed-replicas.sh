#!/usr/bin/env bash
# Replicas of a typed Python service on two routers with a slow link between them. One replica uses the C library, and
# the other uses a gateway. While either one is occupied, the other must get all direct calls and all tool calls.
# shellcheck source=tests/e2e/cluster/site.sh
. "$(dirname "$0")/site.sh"

site_cluster+=', profile: wan'
start_site 2 'metrics: {error-texts: true}'
start_site_gateway 2
slow_trunk 2 160
cd "$work"
cat >shop.py <<'END'
import sluice, time
app = sluice.App()

@app.serve("shop/who", parallel=1, tool=True)
def who(*, block: str = "") -> str:
    name = app.agent.name.split("/")[2]
    if block == name:
        print("blocked")
        open("release").read()
    elif block:
        time.sleep(1)
    return name
END
cat >caller.py <<'END'
import asyncio, sys, sluice

async def block(agent):
    while True:
        await agent.request("@shop/who", {"block": sys.argv[1]})

async def main():
    async with sluice.Agent("caller.agent") as agent:
        blocking = [asyncio.create_task(block(agent)) for _ in range(2)]
        while "blocked" not in open(sys.argv[1] + ".log").read():
            await asyncio.sleep(0.05)
        for task in blocking:
            task.cancel()
        call = {"id": 1, "method": "tools/call", "params": {"name": "who"}}
        tools = await asyncio.gather(*(agent.request("@mcp/shop", call, 60) for _ in range(8)))
        direct = await asyncio.gather(*(agent.request("@shop/who", {}, 60) for _ in range(8)))
        print(*{one.json()["result"]["content"][0]["text"] for one in tools}, *{one.text for one in direct})
asyncio.run(main())
END
mkfifo release
site_file near 1
site_file far g2
site_file caller 1
for name in near far; do
  start $name /usr/bin/python3 -m sluice run shop:app --file $name.agent
  wait_for logged $name serving
done

is "calls avoid an occupied replica that uses the library" "$(timeout 60 /usr/bin/python3 caller.py near)" 'far far'
timeout 60 tee release </dev/null
is "and one that uses a gateway" "$(timeout 60 /usr/bin/python3 caller.py far)" 'near near'
timeout 60 tee release </dev/null
check "invalid input names its field" refused 'block: ' \
  "$sluice" ask @shop/who --file caller.agent --data '{"block": []}'
# shellcheck disable=SC2317  # called by name
shows_error() { [[ $(ask_of r1 service show shop/who) == *'block: '* ]]; }
check "metrics.error-texts shows the error of that encrypted call" wait_for shows_error
finish
