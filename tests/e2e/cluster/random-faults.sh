#!/usr/bin/env bash
# Injects random faults into three routers, one of them behind a slow link, and two gateways, while five agents call
# each other with every policy. No guarantee may be violated, and the cluster must recover.
#
#   SEED=7 SEAL=required FAULTS=20 scripts/test --quick random-faults
#
# The seed determines the faults and the calls, but not their timing.
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/site.sh"

export SEED=${SEED:-1}
site_seal=${SEAL:-offered}
site_cluster='dead-after-ms: 1500'
site_leases+=', default-s: 9, min-s: 1'
start_site 3 'capabilities:
  - {address: least, policy: least}
  - {address: hash, policy: hash}
  - {address: range, policy: range}'
slow_trunk 3 80
for n in 1 2; do start_site_gateway $n; done
cd "$work"

names=(a b c d e)
site_file a 1 2 3
site_file b 2 3 1
site_file c 3 1
site_file d g1 g2
site_file e g2 g1
start_agent() {
  : >"$1.log"
  start "$1" /usr/bin/python3 "$source_root/tests/e2e/cluster/ledger_agent.py" "$1" "${names[@]}"
  wait_for logged "$1" serving
}
for name in "${names[@]}"; do start_agent "$name"; done

# The faults use the random choices $n (a router), $other (another router), $g (a gateway), $name and $ms.
suspend_for_a_while() {
  local process
  for process; do kill -STOP "${pid_of[$process]}"; done
  rest_ms "$ms"
  for process; do kill -CONT "${pid_of[$process]}"; done
}
drop_for_a_while() {
  local rule
  in_host switch nft 'add table bridge f; add chain bridge f c { type filter hook forward priority 0; }'
  for rule; do in_host switch nft "add rule bridge f c $rule drop"; done
  rest_ms "$ms"
  in_host switch nft delete table bridge f
}
boot() { start_dataplane "r$n" && start_controlplane "r$n"; }
fault_crash() { kill9 "r$n-dp" && kill9 "r$n-cp" && rest_ms "$ms" && boot; }
fault_reboot() { ask_of "r$n" node leave >out && stop "r$n-cp" && stop "r$n-dp" && boot; }
fault_kill_controlplane() { kill9 "r$n-cp" && rest_ms "$ms" && start_controlplane "r$n"; }
fault_kill_dataplane() { kill9 "r$n-dp" && rest_ms "$ms" && start_dataplane "r$n" && wait_ready "r$n"; }
fault_pause_router() { suspend_for_a_while "r$n-cp" "r$n-dp"; }
fault_pause_controlplane() { suspend_for_a_while "r$n-cp"; }
fault_isolate() { drop_for_a_while "ip saddr 192.0.2.$n" "ip daddr 192.0.2.$n"; }
fault_one_way() { drop_for_a_while "ip saddr 192.0.2.$n ip daddr 192.0.2.$other"; }
fault_cut_lan() { drop_for_a_while "iifname lan$n" "oifname lan$n"; }
fault_loss() { drop_for_a_while 'ip protocol udp numgen random mod 5 0'; }
fault_kill_gateway() { kill9 "g$g" && rest_ms "$ms" && run_gateway "g$g"; }
fault_restart_gateway() { stop "g$g" && run_gateway "g$g"; }
fault_pause_gateway() { suspend_for_a_while "g$g"; }
fault_kill_agent() { kill9 "$name" && start_agent "$name"; }
fault_pause_agent() { suspend_for_a_while "$name"; }
mapfile -t faults < <(compgen -A function fault_)

RANDOM=$SEED
for ((step = 0; step < ${FAULTS:-5}; step++)); do
  fault=${faults[RANDOM % ${#faults[@]}]} n=$((RANDOM % 3 + 1)) g=$((RANDOM % 2 + 1)) name=${names[RANDOM % 5]}
  other=$(((n + RANDOM % 2) % 3 + 1)) ms=$((500 + RANDOM % 6000)) began=$EPOCHREALTIME
  note "$began $fault: routers $n and $other, gateway $g, agent $name, $ms ms"
  "$fault" || bail "$fault could not be injected"
  printf '{"event": "fault", "name": "%s", "from": %s, "until": %s}\n' \
    "${fault#fault_}" "$began" "$EPOCHREALTIME" >>ledger
  rest_ms 1000
done

check "the routers agree again" wait_for site_agrees
for name in "${names[@]}"; do kill -USR1 "${pid_of[$name]}"; done
for name in "${names[@]}"; do
  check "all calls of $name have ended" wait_for logged "$name" finished
  check "$name reaches every other replica" wait_for logged "$name" recovered
done
is "no process has died" "$(for process in "${!pid_of[@]}"; do alive "$process" || echo "$process"; done)" ''
check "all guarantees hold" /usr/bin/python3 "$source_root/tests/e2e/cluster/check_ledger.py" ledger "$site_seal"
note "$(grep -c '"began"' ledger) calls, of which $(grep -c '"succeeded"' ledger) succeeded"
finish
