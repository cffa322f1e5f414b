# shellcheck shell=bash
# Functions for scenarios with several routers, each with a gateway port. Router rN runs on host atN. Three switches
# connect them: lan for agents (10.77.0.N), core for trunks (192.0.2.N) and web for gateways (10.88.0.N). The scenario's
# own namespace has the address .100 on lan and web.
#
#   start_site 3 'capabilities: [...]'      # the text is added to each router's configuration
#   start_site_gateway 1                    # gateway g1
#   site_file shop 2 1                      # $work/shop.agent, with r2 as its first router; "g1" names a gateway

# shellcheck source=tests/e2e/gateway/gateway.sh
. "$(dirname "${BASH_SOURCE[0]}")/../gateway/gateway.sh"

SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1
site_routers=()
site_cluster='dead-after-ms: 10000' # further keys of the section cluster
site_leases='restart-grace-s: 2'
site_sleep_us=3000                  # of an idle worker
site_seal=offered                   # as `sluice setup` writes it
site_gateway=                       # further keys of the section gateway
site_service=                       # if set, all agents are instances of this service

# connect_to_switch HOST SWITCH N
connect_to_switch() { veth "$1" "$2" switch "$2$3" && ip -n switch link set dev "$2$3" master "$2"; }

write_site_router() {
  local n=$1 network
  host "at$n"
  place_of[r$n]=at$n
  for network in lan core web; do connect_to_switch "at$n" $network "$n"; done
  for network in lan core; do ip -n "at$n" link set dev $network arp off; done
  configure_link "at$n" web "10.88.0.$n/24"
  install -D -m 600 "$work/cluster.keys" "/run/r$n/state/cluster.keys"
  write_router "r$n" "idle-sleep-us: $site_sleep_us" <<YAML
ports:
  - {name: lan, device: "net_af_packet0,iface=lan", addresses: [10.77.0.$n/24]}
  - {name: core, device: "net_af_packet1,iface=core", role: trunk, addresses: [192.0.2.$n/24]}
  - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}
${site_port:-}
cluster: {bind: 0.0.0.0, advertise: 192.0.2.$n, join: [192.0.2.1, 192.0.2.2], $site_cluster}
leases: {$site_leases}
tenants: [{id: 1, name: one, seal: $site_seal,${site_tenant:-} token-key: 00112233445566778899aabbccddeeff}]
${2//%N/$n}
YAML
}

site_agrees() {
  local n
  for n in "${site_routers[@]}"; do
    prints $((${#site_routers[@]} - 1)) get_of "r$n" '[.routers[] | select(.complete)] | length' cluster check ||
      return 1
    ask_of "r$n" cluster check || return 1
  done
}

# start_site COUNT [YAML]: %N stands for the router's number. $site_port and $site_tenant add a port and tenant keys.
start_site() {
  local n network
  mapfile -t site_routers < <(seq "$1")
  host switch
  for network in lan core web; do ip -n switch link add $network up type bridge; done
  connect_to_switch - lan 0 && configure_link - lan 10.77.0.100/24
  connect_to_switch - web 0 && configure_link - web 10.88.0.100/24
  "$sluice" cluster init --keys-file "$work/cluster.keys" >"$work/out"
  for n in "${site_routers[@]}"; do
    write_site_router "$n" "${2:-}"
    start_dataplane "r$n"
  done
  for n in "${site_routers[@]}"; do start_in "at$n" "r$n-cp" "$controlplane" --config "$work/r$n.yaml"; done
  for n in "${site_routers[@]}"; do wait_ready "r$n"; done
  wait_for site_agrees
}

start_site_gateway() {
  local keys="listen: '10.88.0.$1:7680', insecure: true, router: /run/r$1/local/gateway"
  echo "gateway: {$keys${site_gateway:+, $site_gateway}}" >"$work/g$1.yaml"
  router_of[g$1]=r$1 url_of[g$1]=http://10.88.0.$1:7680
  run_gateway "g$1"
}

# slow_trunk N MILLISECONDS [OPTION OF slow_link.py]...: adds this round-trip time between router N and the others.
slow_trunk() {
  ip -n switch link add "far$1" up type veth peer name "near$1"
  ip -n switch link set dev "near$1" up master core
  ip -n switch link set dev "core$1" nomaster
  start_in switch "slow$1" /usr/bin/python3 "$source_root/tests/e2e/cluster/slow_link.py" "core$1" "far$1" "${@:2}"
  wait_for logged "slow$1" ready
}

# site_file SHORT ROUTER...
site_file() {
  local n routers=() name
  name=$(agent "$1")
  [ -z "$site_service" ] || name=e2e/test/$site_service/$1
  for n in "${@:2}"; do
    if [[ $n = g* ]]; then routers+=(--router "ws://10.88.0.${n#g}:7680"); else routers+=(--router "10.77.0.$n"); fi
  done
  ask_of r1 pass create "${name%/*}" --tenant 1 --offer '**' --offer shard --weight 10 --want '*' "${routers[@]}" \
    --file "$work/$1.agent" >"$work/out"
  echo "name: $name" >>"$work/$1.agent"
}

# start_replica SHORT CAPABILITY...: starts replica.py with the file that site_file has written.
start_replica() {
  start "$1" /usr/bin/python3 "$source_root/tests/e2e/cluster/replica.py" "$work/$1.agent" "${@:2}"
  wait_for logged "$1" serving
}

# agents_at N: prints the short names of the agents whose first router is rN, without stand-ins.
agents_at() { ask_of "r$1" agent list | sed -n '/standby/d; s|.*e2e/test/\([^/]*\)/1 .*|\1|p' | sort | xargs; }
