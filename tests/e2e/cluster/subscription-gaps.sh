#!/usr/bin/env bash
# A control plane restarts without its store. Its direct subscribers and those behind its gateway must be warned.
# shellcheck source=tests/e2e/cluster/site.sh
. "$(dirname "$0")/site.sh"

start_site 2
start_site_gateway 2
cd "$work"
site_file direct 2
site_file client g2
site_file asker 1
for name in direct client; do
  start $name /usr/bin/python3 -c '
import asyncio, sys, sluice
async def main():
    async with sluice.Agent(sys.argv[1]) as agent:
        await agent.want("t=1")
        print("subscribed")
        await agent.run()
asyncio.run(main())' $name.agent
done
for name in direct client; do wait_for logged $name subscribed; done
silent_routers() {
  /usr/bin/python3 -c '
import sluice.sync
with sluice.sync.Agent("asker.agent") as agent:
    print(*agent.affected({"t": 1}).silent_routers)'
}

stop r2-cp
stop r1-cp
start_controlplane r1
is "a restarted router remembers one that is down" "$(silent_routers)" r2

find /run/r2/state -mindepth 1 -not -name 'cluster.*' -delete
start_controlplane r2
for name in direct client; do
  check "'$name' is warned" wait_for logged $name 'may have been lost'
done

ask_of r2 node leave >out
stop r1-cp
start_controlplane r1
check "a router that has left is not silent" prints '' silent_routers
finish
