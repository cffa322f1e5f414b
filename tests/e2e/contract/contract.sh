#!/usr/bin/env bash
# Holds every way of writing an agent to config/manual/guarantees.md: rows.py has the situations, ways/ the programs.
# A row runs for each way as caller of the program in C, and as server for it. The runs take turns at a tenant in clear
# and one that requires sealing, whose channels are renewed every 3 s. These words, as arguments or in SLUICE_CONTRACT,
# choose other runs:
#
#   ROW, or the number of a sentence     only these rows
#   WAY                                  only these ways: c cxx python python-sync python-gateway typescript http
#   CALLER:SERVER, or all-pairs          these pairs of ways
#   sealed, clear                        each run in this form, or with both words in both
#
#   SLUICE_CONTRACT='11 typescript' scripts/test contract
# shellcheck source=tests/e2e/contract/ways.sh
. "$(dirname "$0")/ways.sh"
read -ra chosen <<<"${SLUICE_CONTRACT:-} $*"
export SLUICE_REKEY_S=3
# One run changes the key of its tenant, for all ways together.
key_change_seal=required
[[ " ${chosen[*]} " != *' clear '* || " ${chosen[*]} " == *' sealed '* ]] || key_change_seal='"off"'

write_router r <<YAML
ports:
$(port 1)
  - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}
capabilities:
$(for tenant in 1 3; do seq -f "  - {address: chat/%g, tenant: $tenant, policy: hash}" 98; done)
tenants:
  - {id: 1, name: clear, token-key: 00112233445566778899aabbccddeeff}
  - {id: 3, name: sealed, seal: required, token-key: 33112233445566778899aabbccddeeff,
     allow: [{tenant: 4, capabilities: []}]}
  - {id: 4, name: guest, seal: required, token-key: 44112233445566778899aabbccddeeff,
     allow: [{tenant: 3, capabilities: ['**']}]}
  - {id: 2, seal: $key_change_seal, name: two, token-key: ffeeddccbbaa99887766554433221100}
YAML
start_router r 1
# The suite and all its programs are on host h1. One row starts and stops the gateway "leaving" itself.
limits='limits: {unknown-passes-per-address: 500}'
write_gateway g 8443 plain "$limits" 'insecure: true' # a Line has another port in the header Host
write_gateway leaving 8444 plain "$limits"
start_in h1 g "$gateway" --config "$work/g.yaml"
wait_for in_host h1 curl -fsS -m 2 "${url_of[g]}/healthz"

run_table run.py "${chosen[@]}"
finish
