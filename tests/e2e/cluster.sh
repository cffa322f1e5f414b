# shellcheck shell=bash
# Functions for scenarios with a cluster of routers; includes tests/e2e/router.sh. Router r runs in the scenario's own
# namespace, each other router NAME on the host at-NAME. They meet at a switch, each with its port "core" and the
# address 192.0.2.N, where N is its position in the list of routers. Port pN of this router leads to host hN.
#
#   . "$(dirname "$0")/cluster.sh"
#   side_by_side
#   start_cluster 'r s t'
#   check "the routers find each other" wait_for agrees r

# shellcheck source=tests/e2e/router.sh
. "$(dirname "${BASH_SOURCE[0]}")/router.sh"

switch() { ip -n switch "$@"; }
routers=()
dataplane_lines=()  # of each router's configuration, for write_router
dead_after_ms=      # empty: the default
declare -A cluster_keys_of=() # as cluster_keys, by router
cluster_keys=       # further keys of the section cluster, each after a comma
more_ports=         # lines for further ports of each router
short_times='leases: {default-s: 5, min-s: 1, grace-s: 1, restart-grace-s: 2}
store: {base-delta-max: 1, base-interval-s: 0}'
# With these, no lease expires while a check waits.
# shellcheck disable=SC2034  # for scenarios
long_leases=${short_times/default-s: 5/default-s: 600}

# side_by_side: call it before start_cluster, unless the scenario runs alone. Routers then bear a busy machine, and
# idle workers look at their AF_PACKET ports less often, which saves each about a twentieth of a core.
side_by_side() {
  dead_after_ms=3000
  dataplane_lines+=('idle-sleep-us: 5000')
}

# start_cluster NAMES [KEYS OF THE PORT core [YAML]]: starts the routers and a host at each. YAML: sections of the
# configuration in place of $short_times.
start_cluster() {
  local name number=0 keys=${2:-role: trunk}
  local sections=${3-$short_times} probes=${dead_after_ms:+, dead-after-ms: $dead_after_ms}
  needs tun
  read -ra routers <<<"$1"
  host switch
  switch link add trunks type bridge
  switch link set dev trunks up
  for name in "${routers[@]}"; do
    number=$((number + 1))
    [ "$name" = r ] || { host "at-$name" && place_of[$name]=at-$name; }
    veth "${place_of[$name]:--}" "core-$name" switch "port-$name"
    switch link set dev "port-$name" master trunks
    # The kernel also sees the frames of an AF_PACKET port. It must not answer for a dataplane that is dead.
    in_host "${place_of[$name]:--}" ip link set dev "core-$name" arp off
    mkdir -p "/run/$name/state"
    if [ "$number" = 1 ]; then
      "$sluice" cluster init --keys-file "/run/$name/state/cluster.keys" >"$work/out"
    else
      cp -p "/run/${routers[0]}/state/cluster.keys" "/run/$name/state/"
    fi
    write_router "$name" "${dataplane_lines[@]}" <<YAML
ports:
$(port "$number")
$more_ports
  - {name: core, device: "net_af_packet0,iface=core-$name", $keys, addresses: [192.0.2.$number/24]}
cluster: {bind: 0.0.0.0, join: [192.0.2.1], profile: local$probes$cluster_keys${cluster_keys_of[$name]:-}}
$sections
$tenants
YAML
    start_in "${place_of[$name]:--}" "$name-dp" "${with_priority[@]}" "$dataplane" --config "$work/$name.yaml"
  done
  number=0
  for name in "${routers[@]}"; do
    number=$((number + 1))
    wait_for has_started "$name-dp" 0
    plug "$number" "$name"
    start_in "${place_of[$name]:--}" "$name-cp" "$controlplane" --config "$work/$name.yaml"
  done
  for name in "${routers[@]}"; do wait_ready "$name"; done
}

# agrees ROUTER: succeeds when the router knows all agents of all others and can reach them.
agrees() {
  ask_of "$1" cluster check &&
    [ "$(get_of "$1" '[.routers[] | select(.complete)] | length' cluster check)" = $((${#routers[@]} - 1)) ]
}

# wait_crossed: as wait_handled, for all hosts and all running routers. The second round is for notices.
wait_crossed() {
  local n
  for n in "${!routers[@]}" "${!routers[@]}"; do
    alive "${routers[n++]}-dp" || continue
    wait_handled "${host_of[$n]:-h$n}" "10.77.$n.1"
    wait_handled "${place_of[${routers[0]}]:--}" "192.0.2.$n"
  done
}

# ---- Agents at any of the routers.

listen_at() { # HOST SHORT ROUTER-ADDRESS ROUTER [OPTION...]
  local where=$1 short=$2 address=$3 router=$4
  shift 4
  : >"$work/$short.log"
  options "$short" "$address" 1 "$router"
  run_as "$where" "$short" listen "${given[@]}" "$@"
  wait_for logged "$short" listening
}
send_at() { # HOST SHORT ROUTER-ADDRESS ROUTER TO [OPTION...]
  local where=$1 short=$2 address=$3 router=$4 to=$5
  shift 5
  options "$short" "$address" 1 "$router"
  run_as "$where" "$short" send "$(agent "$to")" "${given[@]}" "$@"
  collect "$short"
}
