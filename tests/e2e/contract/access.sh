#!/usr/bin/env bash
# Crosses every access restriction with every way to address a handler, in every SDK and on every gateway route.
# access.py has the tables. Arguments such as typescript:python choose other pairs of caller and server.
# shellcheck source=tests/e2e/contract/ways.sh
. "$(dirname "$0")/ways.sh"

# Tenant 3 has the servers. Tenant 4 may call their main capabilities, tenant 6 everything, and tenant 5 nothing.
write_router r <<YAML
ports:
$(port 1)
  - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}
tenants:
  - {id: 3, name: servers, seal: required, token-key: 33112233445566778899aabbccddeeff, allow: [4, 5, 6]}
  - {id: 4, name: guest, seal: required, token-key: 44112233445566778899aabbccddeeff,
     allow: [{tenant: 3, capabilities: ['work/*/main']}]}
  - {id: 5, name: outsider, seal: required, token-key: 55112233445566778899aabbccddeeff}
  - {id: 6, name: partner, seal: required, token-key: 66112233445566778899aabbccddeeff, allow: [3]}
YAML
start_router r 1
(umask 077 && ask pass create e2e/test/people --tenant 3 --users >"$work/people.pass")
start_in h1 servers /usr/bin/python3 "$here/access_servers.py"
wait_for in_host h1 curl -fsS http://127.0.0.1:9000/keys
write_gateway g 8443 plain 'limits: {unknown-passes-per-address: 500}' \
  "sign-in: {issuer: 'http://127.0.0.1:9000', pass-file: people.pass, blocked: [blocked], grants: [
     {claim: sub, has: admin, call: ['**']}, {claim: sub, has: blocked, call: ['**']},
     {claim: sub, has: caller, call: ['work/*/main']}, {claim: sub, has: tool, tools: [desk/whoami]}]}"
start_in h1 g "$gateway" --config "$work/g.yaml"

export ACCESS_CALLERS='e2e/test/friend,e2e/test/people,**@4,**@5,e2e/test/partner@6'
ask pass create e2e/test/tools --tenant 3 --offer '**' --router 10.77.1.1 --file "$work/tools.agent" >/dev/null
bridge=(/usr/bin/python3 "$source_root/dataplane/bridges/mcp/sluice-bridge" "$work/tools.agent")
IFS=, read -ra callers <<<"$ACCESS_CALLERS"
bridge+=("${callers[@]/#/--callers=}")
start_in h1 mcp "${bridge[@]}" --mcp desk -- /usr/bin/python3 "$here/../gateway/sign_in_servers.py" desk
start_in h1 a2a "${bridge[@]}" --serve work/a2a/main=http://127.0.0.1:9000/rpc --serve poet=http://127.0.0.1:9000/rpc
wait_for in_host h1 curl -fsS "${url_of[g]}/healthz"

run_table access.py "$@"
finish
