#!/usr/bin/env bash
# Two uplinks with BIRD, configured with the text of config/manual/appliance/ip-routing.md. 1000 agents on one host,
# whose routes are in a route image, share the links; a link is cut and comes back; both processes are restarted.
# shellcheck source=tests/e2e/rack/flows.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/flows.sh"

# manual LANGUAGE: prints the code in this language of the section about BIRD.
manual() {
  awk -v fence='```'"$1" '/^## / {here = /BIRD/} /^```$/ {inside = 0} inside; here && $0 == fence {inside = 1}' \
    "$source_root/config/manual/appliance/ip-routing.md"
}
service=10.255.0.1
fleet=(10.50.0.2 1000 "$service")
"$flows" list "${fleet[@]}" >"$work/agents"
write_router r <<YAML
$(manual yaml | sed -E 's/0000:3b:00\.0/net_tap1,iface=wire1/; s/0000:3b:00\.1/net_tap2,iface=wire2/')
$tenants
agents-file: $work/agents
store: {base-delta-max: 500, base-interval-s: 0}
YAML
sed -i '1d; s|^router:$|&\n  name: r\n  run-dir: /run/r\n  state-dir: /run/r/state|' "$work/r.yaml"
manual text >"$work/bird.conf"
# BFD takes the longer interval of the two sides. With this one, a session outlasts a process that stalls.
cat >"$work/switch.conf" <<'BIRD'
router id 10.50.0.1;
protocol device { }
protocol direct { ipv4; interface "down"; }
protocol bfd { interface "wire*" { interval 700 ms; multiplier 5; }; }
protocol kernel { merge paths on; ipv4 { export where source = RTS_BGP; }; }
template bgp server {
  bfd on; connect delay time 1; error wait time 1, 2;
  ipv4 { import all; export where source = RTS_DEVICE; };
}
protocol bgp one from server { local 10.0.1.0 as 65000; neighbor 10.0.1.1 as 65001; }
protocol bgp two from server { local 10.0.2.0 as 65000; neighbor 10.0.2.1 as 65001; }
BIRD

plug_uplinks() {
  local n
  for n in 1 2; do
    give_link "wire$n" switch
    ip -n switch link set dev "wire$n" address "02:77:00:00:00:0$n" txqueuelen 10000
    configure_link switch "wire$n" "10.0.$n.0/31"
  done
}
next_hops() { in_host "$1" ip route show "$2" | grep -c via; }
links_are() { [ "$(next_hops - 10.50.0.0/24) $(next_hops switch "$service")" = "$1 $1" ]; }
both_links() { links_are 2 && uses 10.0.1.0 && uses 10.0.2.0; }
in_image() { [ "$(get .dataplane.tables.routes status)" -lt 100 ]; }
shared() { wait_for both_links && wait_for share_is 40 60 "${fleet[@]}"; }

make_network
start_dataplane r
plug_uplinks
start_controlplane r
start bird bird -f -c "$work/bird.conf" -s "$work/bird.ctl"
start_in switch switch bird -f -c "$work/switch.conf" -s "$work/switch.ctl"
check "each link has 40 to 60 % of the flows, which arrive in order from the service address" shared
note "$(<"$work/share")"
check "none is dropped" prints '' all_drops
is "or takes the general path" "$(counted general)" 0

listen_as far bob "$service"
is "agents that register at the service address reach each other" \
  "$(ping_as far ann "$service" bob --count 5 --timeout 60 --json | jq .answered)" 5
stop bob

wait_for in_image
commands=$(get .dataplane.tables.commands_applied status)
# The link stays up, but carries nothing: only BFD notices.
silence() { in_host switch tc qdisc "$1" dev wire1 root blackhole; }
# shellcheck disable=SC2016  # for the inner shell
start_in far again bash -c 'exec "${@:2}" >"$1"' - "$work/again.json" "$flows" reach "${fleet[@]}" "$work/gone"
wait_for logged again waiting
silence add
wait_for links_are 1
: >"$work/gone"
collect again
note "all agents were reached $(<"$work/again.json") ms after the route had gone"
is "all agents are reached when a link is cut" "$exit_status" 0
check "over the other one" wait_for share_is 0 2 "${fleet[@]}"
silence del
check "the link is used again when its route is back" shared
check "no route of an agent was sent again" \
  test "$(get .dataplane.tables.commands_applied status)" -lt $((commands + 100))

stop r-cp
check "messages flow without the control plane" all_reached "${fleet[@]}"
start_controlplane r
check "and share the links after its restart" shared
stop r-dp
start_dataplane r
plug_uplinks
wait_ready r
check "and after a restart of the dataplane" shared
check "every message is accounted for" wait_for accounted
finish
