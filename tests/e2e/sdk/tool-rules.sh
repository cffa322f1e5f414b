#!/usr/bin/env bash
# Policies and content rules for mcp/NAME apply to the tools of an App, also if they are added between two calls. The
# replicas have more than 32 functions, and differ in one tool.
# shellcheck disable=SC2317  # functions are called by name
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/gateway/gateway.sh
. "$here/../gateway/gateway.sh"
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1

tenants='tenants:
  - {id: 1, name: one, seal: off, token-key: 00112233445566778899aabbccddeeff, allow: [{tenant: 2, capabilities: []}]}
  - {id: 2, name: two, seal: off, token-key: ffeeddccbbaa99887766554433221100,
     allow: [{tenant: 1, capabilities: [mcp/*]}]}'
echo 'rules: []' >"$work/rules.yaml"
start_gateway_router "rules-file: $work/rules.yaml"
start_gateway g 8080 plain
cd "$work"
cat >crm.py <<'END'
import os, sluice
app = sluice.App()
replica = os.environ["REPLICA"]
for name in [f"only-{replica}", *(f"t{number}" for number in range(40))]:
    app.serve(f"crm/{name}", tool=True)(lambda: replica)
END
# A steered message names its original capability, so only an agent with a single handler accepts it.
cat >sandbox.py <<'END'
import asyncio, json, sluice
def answer(message):
    request = json.loads(bytes(message))
    if request["method"] == "tools/list":
        return {"result": {"tools": [{"name": "only-s"}], "_meta": {"sluice/digest": "s"}}}
    if request["params"]["name"] == "t1":
        return {"result": {"content": [{"type": "text", "text": "s"}]}}
    return {"error": {"code": -32602, "message": "no such tool", "data": {"sluice/unknownTool": True}}}
async def main():
    async with sluice.Agent("app.agent") as agent:
        agent.serve("mcp/sandbox")(answer)
        await agent.ready()
        print("serving")
        await agent.run()
asyncio.run(main())
END
pass_file app --offer '**'
for replica in a b; do start $replica env REPLICA=$replica /usr/bin/python3 -m sluice run crm:app --file app.agent; done
start s /usr/bin/python3 sandbox.py
for name in a b s; do wait_for logged $name serving; done

rpc() { curl -sS -m 60 -H "Authorization: Bearer $pass" --json '{"jsonrpc":"2.0","id":1,'"$1}" "${url_of[g]}/mcp/crm"; }
# answers TOOL: prints the different outcomes of eight calls.
answers() {
  for _ in $(seq 8); do rpc '"method":"tools/call","params":{"name":"'"$1"'"}'; done |
    jq -r 'if .error then "unknown" elif .result.isError then "failed" else .result.content[0].text end' |
    sort -u | xargs
}
own_tools() { rpc '"method":"tools/list"' | query '[.result.tools[].name | select(startswith("only"))] | join(" ")'; }
has_rules() { [[ $(ask rule list) = *'in use'* ]]; }
# The gateway may rely on the router's last answer for 100 ms.
set_rule() {
  echo "rules: [{name: guard, tenant: 1, $1}]" >rules.yaml
  ask config reload >/dev/null
  wait_for has_rules
  sleep 0.1
}

pass=$(ask pass create e2e/test/guest --tenant 2)
is "a tenant that shares only the server reaches each replica's tool" "$(answers only-a) $(answers only-b)" 'a b'
pass=$(make_pass host --call mcp/crm)
is "without rules, the replicas take turns" "$(answers t1)" 'a b'
set_rule "to: ['@mcp/crm'], action: drop"
is "a new rule drops the calls" "$(answers t1) $(answers only-a)" 'failed failed'
set_rule "to: ['@mcp/crm'], action: count"
is "a rule that lets calls pass keeps all tools working" "$(answers only-a) $(answers only-b)" 'a b'
for match in "to: ['@mcp/crm']" "from: ['e2e/test/host/*']"; do
  set_rule "$match, action: steer, address: mcp/sandbox"
  is "a rule with $match steers the calls" "$(answers t1)" s
  is "and the caller cannot escape it" "$(answers only-a)" unknown
  is "or list the original tools" "$(pass=$(make_pass host --call mcp/crm) own_tools)" only-s
done
set_rule "to: ['@other'], action: drop"
ask capability add mcp/crm --tenant 1 --policy hash >/dev/null
pass=$(make_pass sticky --call mcp/crm)
is "the server's policy keeps a caller at one replica" "$({ answers t1 && answers t2; } | sort -u | tr b a)" a
is "except for the tools that it lacks" "$(answers only-a) $(answers only-b)" 'a b'

# A pass must be registered before the control plane stops.
newcomer=$(make_pass newcomer)
curl -fsS -m 60 -H "Authorization: Bearer $newcomer" "${url_of[g]}/capabilities" >/dev/null
one_replica() { answers "$1" | tr b a; }
restart_controlplane() {
  start_controlplane r
  wait_for has_rules
}
stop r-cp KILL
is "the server's policy holds while the control plane is down" "$(one_replica t1)" a
restart_controlplane
ask capability delete mcp/crm --tenant 1 >/dev/null
ask capability add crm/t1 --tenant 1 --policy hash >/dev/null
stop r-cp
is "so does a function's policy" "$(one_replica t1), $(answers t2)" 'a, a b'
is "also for a caller that has not used the server before" "$(pass=$newcomer one_replica t1)" a
restart_controlplane
is "and after the restart" "$(one_replica t1)" a
set_rule "to: ['@mcp/crm'], action: drop"
stop r-cp KILL
is "a rule holds that was committed between the last call and a crash" "$(answers t1)" failed
finish
