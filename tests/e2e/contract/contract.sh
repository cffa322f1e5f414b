#!/usr/bin/env bash
# Holds every way of writing an agent to config/manual/reference/guarantees.md.
# rows.py has the situations, ways/ the programs.
# A row runs for each way as caller of the program in C, and as server for it. The runs take turns at a tenant in clear
# and one that requires sealing, whose channels are renewed every 3 s. These words, as arguments or in SLUICE_CONTRACT,
# choose other runs:
#
#   ROW, or the number of a sentence     only these rows
#   WAY                                  only these ways: c cxx python python-sync python-gateway typescript http
#   CALLER:SERVER, or all-pairs          these pairs of ways
#   sealed, clear                        each run in this form, or with both words in both
#   app, agent                           Python and TypeScript serve only through App, or Agent, instead of in turns
#   cluster                              callers on one router, and servers on two others
#
#   SLUICE_CONTRACT='11 typescript' scripts/test contract
# shellcheck source=tests/e2e/contract/ways.sh
. "$(dirname "$0")/ways.sh"
read -ra chosen <<<"${SLUICE_CONTRACT:-} $*"
export SLUICE_REKEY_S=3
# One run changes the key of its tenant, for all ways together.
key_change_seal=required
[[ " ${chosen[*]} " != *' clear '* || " ${chosen[*]} " == *' sealed '* ]] || key_change_seal='"off"'

routers=(r)
[[ " ${chosen[*]} " != *' cluster '* ]] || routers+=(r2 r3)

# Prints the trunk port and the cluster section of router number N.
cluster_settings() {
  echo "  - {name: core, device: 'net_af_packet0,iface=core', role: trunk, addresses: [192.0.2.$1/24]}"
  echo "cluster: {bind: 0.0.0.0, advertise: 192.0.2.$1, join: [192.0.2.1], encryption: false, dead-after-ms: 10000}"
  echo 'leases: {restart-grace-s: 2}'
}
write_contract_router() { # NAME N
  write_router "$1" <<YAML
ports:
$(port "$2")
$gateway_ports
$([ ${#routers[@]} = 1 ] || cluster_settings "$2")
jobs: {directory: $work/jobs, min-free-mb: 1, keep-done-s: 86400}
capabilities:
$(for tenant in 1 3; do seq -f "  - {address: chat/%g, tenant: $tenant, policy: hash}" 98; done)
tenants:
  - {id: 1, name: clear, token-key: 00112233445566778899aabbccddeeff}
  - {id: 3, name: sealed, seal: required, jobs: true, token-key: 33112233445566778899aabbccddeeff,
     allow: [{tenant: 4, capabilities: []}]}
  - {id: 4, name: guest, seal: required, token-key: 44112233445566778899aabbccddeeff,
     allow: [{tenant: 3, capabilities: ['**']}]}
  - {id: 2, seal: $key_change_seal, name: two, token-key: ffeeddccbbaa99887766554433221100}
YAML
}
start_contract_cluster() {
  local name n=0
  ip link add core up type bridge
  for name in "${routers[@]}"; do
    n=$((n + 1))
    host "at$n"
    place_of[$name]=at$n host_of[$n]=h1
    veth "at$n" core - "core$n"
    ip link set dev "core$n" master core
    ip -n "at$n" link set dev core arp off
    write_contract_router "$name" $n
    sed -i '1s/}/, public-addresses: [10.77.1.2]}/' "$work/$name.yaml" # the address of a Line
    start_dataplane "$name"
    plug $n "$name"
    start_controlplane "$name"
  done
  wait_for gets 2 '[.routers[] | select(.complete)] | length' cluster check
}
if [ ${#routers[@]} = 1 ]; then write_contract_router r 1 && start_router r 1; else start_contract_cluster; fi
# The suite and all its programs are on host h1. One row starts and stops the gateway "leaving" itself.
limits='limits: {unknown-passes-per-address: 500}'
write_gateway leaving 8444 plain "$limits"
for n in "${!routers[@]}"; do
  router_of[g$n]=${routers[n]}
  write_gateway "g$n" $((8443 + 10 * n)) plain "$limits" 'insecure: true' # a Line has another port in the header Host
  start_in h1 "g$n" "$gateway" --config "$work/g$n.yaml"
  wait_for in_host h1 curl -fsS -m 2 "${url_of[g$n]}/healthz"
done

echo "${pid_of[r-cp]}" >"$work/control-plane.pid"
ln -s "${SLUICE_JOBS_DAEMON:-$(program sluice-jobs)}" "$work/sluice-jobs"
run_table run.py "${chosen[@]}"
finish
