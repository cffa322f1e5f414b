#!/usr/bin/env bash
# Injects every kind of fault once, in random order, into the site of ledger.sh. No rule of check_ledger.py may be
# violated, and the cluster must recover.
#
#   SEED=7 SEAL=required SLUICE_KEEP=/tmp/seed-7 scripts/test --quick random-faults
#
# FAULTS sets another number of faults, and KINDS='crash isolate' restricts their kinds. The seed determines the faults
# and the calls, but not their timing.
# shellcheck source=tests/e2e/cluster/ledger.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/ledger.sh"

site_cluster='dead-after-ms: 1500'
site_leases+=', default-s: 9, min-s: 1, grace-s: 3'
start_ledger_site 3

suspend_for_a_while() {
  local process
  for process; do kill -STOP "${pid_of[$process]}"; done
  rest_ms "$ms"
  for process; do kill -CONT "${pid_of[$process]}"; done
}
drop_for_a_while() {
  local rule
  in_host switch nft 'add table bridge f; add chain bridge f c { type filter hook forward priority 0; }' || return
  for rule; do in_host switch nft "add rule bridge f c $rule drop" || return; done
  rest_ms "$ms"
  in_host switch nft delete table bridge f
}
# client_connections GATEWAY-ADDRESS [OPTION OF ss]: succeeds if there are any.
client_connections() { [ -n "$(ss -Htn "${@:2}" state established dst "$1" dport = 7680)" ]; }
has_expired() {
  local router
  for router in r1 r2 r3; do [[ $(ask_of $router agent list) != *"ledger/$1 "* ]] || return; done
}

# A fault gets its target as the argument. It also uses $n (a router's number), $other (another one) and $ms.
fault_crash() { kill9 "$1-dp" && kill9 "$1-cp" && rest_ms "$ms" && boot "$1"; }
fault_reboot() { ask_of "$1" node leave >out && stop "$1-cp" && stop "$1-dp" && boot "$1"; }
fault_kill_controlplane() { kill9 "$1-cp" && rest_ms "$ms" && start_controlplane "$1"; }
fault_kill_dataplane() { kill9 "$1-dp" && rest_ms "$ms" && start_dataplane "$1" && wait_ready "$1"; }
fault_pause_router() { suspend_for_a_while "$1-cp" "$1-dp"; }
fault_pause_controlplane() { suspend_for_a_while "$1-cp"; }
fault_isolate() { drop_for_a_while "ip saddr 192.0.2.$n" "ip daddr 192.0.2.$n"; }
fault_one_way() { drop_for_a_while "ip saddr 192.0.2.$n ip daddr 192.0.2.$other"; }
fault_cut_lan() { drop_for_a_while "iifname lan$n" "oifname lan$n"; }
fault_loss() { drop_for_a_while 'ip protocol udp numgen random mod 5 0'; }
fault_kill_gateway() { kill9 "$1" && rest_ms "$ms" && run_gateway "$1"; }
fault_restart_gateway() { restart_gateway "$1"; }
fault_pause_gateway() { suspend_for_a_while "$1"; }
fault_reset_clients() { wait_for client_connections 10.88.0.0/24 --kill; }
fault_kill_agent() {
  local process=$1.${pid_of[$1]}
  kill9 "$1" && record killed "\"process\": \"$process\"" && start_agent "$1"
}
fault_restart_agent() { restart_agent "$1"; }
fault_pause_agent() { suspend_for_a_while "$1"; }
fault_expire_agent() { kill -STOP "${pid_of[$1]}" && wait_for has_expired "$1" && kill -CONT "${pid_of[$1]}"; }
fault_kill_jobs() { kill9 jobs && start_jobs jobs r1; }

inject() {
  local kind=$1 n=$((RANDOM % 3 + 1)) g=$((RANDOM % 2 + 1)) ms=$((500 + RANDOM % 6000)) other target
  other=$(((n + RANDOM % 2) % 3 + 1))
  client_connections "10.88.0.$g" || g=$((3 - g))
  case $kind in
    expire_agent) target=${replicas[n - 1]} ;;
    *_agent) target=${replicas[RANDOM % 5]} ;;
    *_gateway) target=g$g ;;
    kill_jobs) target='jobs' ;;
    loss | reset_clients) target=all ;;
    one_way) target="r$n to r$other" ;;
    crash | isolate) target=r$n ms=$((3000 + ms / 2)) ;; # The other routers must have time to notice.
    *) target=r$n ;;
  esac
  surge
  [ "$kind" != reset_clients ] || rest_ms 2500 # The backlog must no longer be in transit.
  # Even a graceful restart is not planned here, because the site may not have recovered from the previous fault.
  record_fault "$kind" "$target" false "fault_$kind" "$target"
  rest_ms 500
}

read -ra kinds <<<"${KINDS:-$(compgen -A function fault_ | sed 's/^fault_//' | xargs)}"
remaining=()
RANDOM=$SEED
for ((step = 0; step < ${FAULTS:-${#kinds[@]}}; step++)); do
  [ ${#remaining[@]} -gt 0 ] || remaining=("${kinds[@]}")
  pick=$((RANDOM % ${#remaining[@]}))
  inject "${remaining[pick]}"
  remaining=("${remaining[@]:0:pick}" "${remaining[@]:pick+1}")
done
check_ledger
finish
