#!/usr/bin/env bash
# Copies of the router s start beside it: one at an address of its own, and one that also announces the address of s.
# Neither gets a word in, and `cluster check` names them at every router that sees them.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"

side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {restart-grace-s: 1}'
for name in r s; do wait_for agrees "$name"; done
ask_of s agent add "$(agent tom)" 10.77.2.2:9000 --tenant 1 >"$work/out"
knows_tom() { ask route lookup "$(agent tom)"; }
wait_for knows_tom
connections() { grep -c event=sync_up "$work/r-cp.log"; }
before=$(connections)

# start_copy NAME NUMBER ADVERTISED: the control plane alone, which has no agents and is reached through the kernel.
start_copy() {
  host "at-$1"
  veth "at-$1" eth0 switch "port-$1"
  switch link set dev "port-$1" master trunks
  configure_link "at-$1" eth0 "192.0.2.$2/24"
  mkdir -p "/run/$1/state"
  cp -p /run/s/state/cluster.keys "/run/$1/state/"
  sed -e "s|/run/s|/run/$1|g; s|192.0.2.2/24|192.0.2.$2/24|; s|bind: 0.0.0.0|&, advertise: $3|" \
    "$work/s.yaml" >"$work/$1.yaml"
  start_in "at-$1" "$1" "$controlplane" --config "$work/$1.yaml"
}
finds() { refused "$2" ask_of "$1" cluster check; }

start_copy twin 8 192.0.2.8
check "another router says which of the two counts" \
  wait_for finds r 's: two routers have this name; the one at 192.0.2.2 is used, and the one at 192.0.2.8 is ignored'
check "the original names the copy" wait_for finds s "another router, at 192.0.2.8, has this router's name"
check "the copy names the original" wait_for finds twin "another router, at 192.0.2.2, has this router's name"
check "its connections are refused" wait_for logged r-cp 'sync_refused.*knows the router with this name at 192.0.2.2'
kill9 twin
for name in r s; do check "$name is content when the copy is gone" wait_for agrees "$name"; done

start_copy mimic 9 192.0.2.2
check "a copy that announces the original's address is named, too" \
  wait_for finds r 's: two routers have this name; .* the one at 192.0.2.9 is ignored'
kill9 mimic
is "the original has kept its connection all the time" "$(connections)" "$before"
check "and its agents" knows_tom

start_copy heir 10 192.0.2.10
wait_for finds r 'the one at 192.0.2.10 is ignored'
stop s-cp
check "a copy stays out when the original stops" wait_for finds r 'its copy at 192.0.2.10 is ignored.*force-leave s'
ask node force-leave s >"$work/out"
check "until an operator lets it take over" wait_for logged r-cp 'cluster_joined member=s address=192.0.2.10'
finish
