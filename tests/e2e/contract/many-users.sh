#!/usr/bin/env bash
# 100 signed-in users cross a service in each SDK, an HTTP hop and a job at the same time. Every handler must see the
# right user and metadata. many_users.py has the chain.
# shellcheck source=tests/e2e/contract/ways.sh
. "$(dirname "$0")/ways.sh"

write_router r <<YAML
ports:
$(port 1)
$gateway_ports
jobs: {directory: $work/jobs, min-free-mb: 1}
tenants:
  - {id: 3, name: sealed, seal: required, jobs: true, token-key: 33112233445566778899aabbccddeeff}
YAML
start_router r 1
start jobs "$(program sluice-jobs)" --socket /run/r/jobs.sock
(umask 077 && ask pass create e2e/test/people --tenant 3 --users >"$work/people.pass")
start_in h1 provider /usr/bin/python3 "$here/access_servers.py"
wait_for in_host h1 curl -fsS http://127.0.0.1:9000/keys
write_gateway g 8443 plain 'limits: {unknown-passes-per-address: 500}' \
  "sign-in: {issuer: 'http://127.0.0.1:9000', pass-file: people.pass, grants: [{call: ['work/**']}]}"
start_in h1 g "$gateway" --config "$work/g.yaml"
wait_for in_host h1 curl -fsS "${url_of[g]}/healthz"

run_table many_users.py
finish
