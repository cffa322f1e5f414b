#!/usr/bin/env bash
# An app with 500 tools runs as three replicas on two routers: in Python with the C library, in Python through a
# gateway, and in TypeScript. All calls are encrypted. Every replica must serve every tool after each disturbance.
if [ -z "${SLUICE_MANY_SDK:-}" ]; then # The scenario's namespaces cannot reach the package registry.
  SLUICE_MANY_SDK=$("$(dirname "$0")/../../../scripts/npm-modules" --sdk) || exit 1
  export SLUICE_MANY_SDK
fi
# shellcheck source=tests/e2e/cluster/site.sh
. "$(dirname "$0")/site.sh"

site_seal=required
start_site 2
start_site_gateway 1
start_site_gateway 2
cd "$work"
mkdir node_modules
ln -s "$SLUICE_MANY_SDK/sluice-agent" node_modules
# With their access lists, the tools exceed the 64 KiB of JSON that the header of a gateway's frame can have.
cat >crm.py <<'END'
import asyncio, sys, time, sluice
name, count = sys.argv[1], int(sys.argv[2])
began = time.monotonic()
app = sluice.App(name + ".agent")

def declare(number):
    @app.serve(f"crm/list_open_customer_invoices_{number}", tool=True, callers=["e2e/test/caller", "acme/prod/web"])
    async def tool() -> str:
        return f"{name} {number}"

async def main():
    for number in range(count):
        declare(number)
    async with app:
        print(f"serving after {time.monotonic() - began:.2f} s")
        await app.agent.run()
asyncio.run(main())
END
cat >crm.mjs <<'END'
import {App, connect} from 'sluice-agent';
const [name, count] = process.argv.slice(2), began = Date.now(), app = new App();
for (let number = 0; number < count; number++) {
  app.serve(`crm/list_open_customer_invoices_${number}`, {tool: true, callers: ['e2e/test/caller', 'acme/prod/web']},
    () => `${name} ${number}`);
}
const agent = await connect(`${name}.agent`);
await app.attach(agent).catch(async (error) => { await agent.close(); throw error; });
console.log(`serving after ${(Date.now() - began) / 1000} s`);
await agent.run();
END
# Prints how many functions each replica has answered.
cat >survey.py <<'END'
import asyncio, collections, sys, sluice

async def main():
    answers = collections.Counter()
    async def call(number):
        seen = set()
        for _ in range(60):
            name, answered = (await agent.request(f"@crm/list_open_customer_invoices_{number}", {}, 60)).text.split()
            assert int(answered) == number
            seen.add(name)
            if seen >= set(sys.argv[1:]):
                break
        answers.update(seen)
    async with sluice.Agent("caller.agent") as agent:
        for first in range(0, 500, 50):
            await asyncio.gather(*map(call, range(first, first + 50)))
    print(*(f"{name}={count}" for name, count in sorted(answers.items())))
asyncio.run(main())
END
cat >mcp.py <<'END'
import json, sys, urllib.request
from concurrent.futures import ThreadPoolExecutor

def ask(method, **params):
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
    headers = {"Authorization": "Bearer " + sys.argv[2], "Content-Type": "application/json"}
    return json.load(urllib.request.urlopen(urllib.request.Request(sys.argv[1], body, headers), timeout=60))["result"]

def is_callable(name):
    return ask("tools/call", name=name, arguments={})["content"][0]["text"].split()[1] == name.split("_")[-1]

names = {tool["name"] for tool in ask("tools/list")["tools"] if "invoices" in tool["name"]}
print(len(names), "listed,", sum(ThreadPoolExecutor(4).map(is_callable, names)), "callable")
END
# shellcheck disable=SC2317  # called by name
survey() { /usr/bin/python3 survey.py "$@"; }
all_serve() { becomes "$1" 'direct=500 node=500 web=500' survey direct node web; }

site_file direct 1 2
site_file web g1 g2
site_file node g1 g2
site_file caller 2
limit='at most 1000 capabilities'
check "the library names the limit" refused "$limit" /usr/bin/python3 crm.py direct 1001
check "so does Python through a gateway" refused "$limit" /usr/bin/python3 crm.py web 1001
check "and TypeScript" refused "$limit" node crm.mjs node 1001

start direct /usr/bin/python3 crm.py direct 500
start web /usr/bin/python3 crm.py web 500
start node node crm.mjs node 500
for name in direct web node; do wait_for logged $name serving; done
grep serving direct.log web.log node.log | sed 's/^/# /'
all_serve "every replica serves every function to a caller at the other router"
for path in mcp/crm mcp; do
  is "/$path has all tools" "$(/usr/bin/python3 mcp.py "${url_of[g2]}/$path" "$(sed -n 's/^pass: //p' caller.agent)")" \
    '500 listed, 500 callable'
done

# replicas_of NUMBER: prints how many replicas answer nine calls of this tool at the other router's gateway.
replicas_of() {
  local call='{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"list_open_customer_invoices_'$1'"}}'
  for _ in $(seq 9); do
    curl -sS -m 60 -H "Authorization: Bearer $(sed -n 's/^pass: //p' caller.agent)" --json "$call" \
      "${url_of[g2]}/mcp/crm"
  done | jq -rs 'if any(.error or .result.isError) then "failed" else map(.result.content) | unique | length end'
}
for router in r1 r2; do
  ask_of $router capability add crm/list_open_customer_invoices_7 --tenant 1 --policy hash >"$work/out"
done
stop r2-cp
is "tool calls follow their function's policy without the caller's control plane" \
  "$(replicas_of 7) $(replicas_of 8)" '1 3'
start_controlplane r2
wait_for site_agrees
for router in r1 r2; do ask_of $router capability delete crm/list_open_customer_invoices_7 --tenant 1 >"$work/out"; done

stop r1-cp
start_controlplane r1
wait_for site_agrees
all_serve "they do so after a restart of their control plane"

ask_of r1 agent drain "$(agent web)" >"$work/out"
becomes "a drained replica gets no calls" 'direct=500 node=500' survey direct node
ask_of r1 agent drain --stop "$(agent web)" >"$work/out"

stop g1
all_serve "the clients take all functions to the next gateway"

stop direct
nft -f - <<'END'
table inet loss {
  chain in { type filter hook input priority 0; udp sport 7600 numgen random mod 20 0 drop; }
  chain out { type filter hook output priority 0; udp dport 7600 numgen random mod 20 0 drop; }
}
END
start lossy /usr/bin/python3 crm.py direct 500
check "a replica registers despite packet loss" wait_for logged lossy serving
becomes "its standby router gets the whole list" 500 \
  get_of r2 '[.agents[] | select(.name == "e2e/test/direct/1") | .capabilities[] |
    select(startswith("crm/"))] | length' agent list
nft delete table inet loss

stop r1-cp KILL
stop r1-dp KILL
all_serve "the standby router takes over all functions"
finish
