#!/usr/bin/env bash
# Bounds the time until agents leave a killed gateway, an isolated router and a router that cannot reach them. These
# generous bounds catch a timer that is wrongly connected; client-failover and out-of-service test the behaviour.
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/site.sh"

site_cluster='dead-after-ms: 1000'
start_site 3
for n in 1 2; do start_site_gateway $n; done
cd "$work"
has_standby() { [[ $(ask_of "r$1" agent list) = *"/$2/1 "*standby* ]]; }
# within LIMIT-MS TEXT COMMAND...: the command must succeed so soon after $fault_ms.
within() {
  wait_for "${@:3}"
  at_most "$2" $(($(now_ms) - fault_ms)) "$1" ms
}

site_file client g1 g2
site_file direct 1 2
site_file idle 3 2
for name in client direct idle; do start_replica $name $name; done
for name in direct idle; do wait_for has_standby 2 $name; done

fault_ms=$(now_ms)
kill9 g1
within 2000 "a client leaves a killed gateway" prints client agents_at 2

fault_ms=$(now_ms)
ip -n switch link set dev core1 down
within 4000 "a router without a trunk goes out of service" prints isolated get_of r1 .cluster.out_of_service status
within 10000 "its agent moves" prints 'client direct' agents_at 2

fault_ms=$(now_ms)
ip -n switch link set dev lan3 down
within 10000 "an idle agent leaves a router that cannot reach it" prints 'client direct idle' agents_at 2
finish
