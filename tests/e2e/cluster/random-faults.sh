#!/usr/bin/env bash
# Injects every kind of fault once, in random order, into the site of ledger.sh. No rule of check_ledger.py may be
# violated, and the cluster must recover. The faults that degrade a part come before the outages, because the routers'
# reports about an outage last long enough to hide a wrong diagnosis.
#
#   SEED=7 SEAL=required SLUICE_KEEP=/tmp/seed-7 scripts/test --quick random-faults
#
# FAULTS sets another number of faults, and KINDS='crash isolate' restricts their kinds. The seed determines the faults
# and the calls, but not their timing.
# shellcheck source=tests/e2e/cluster/ledger.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/ledger.sh"

site_cluster='dead-after-ms: 1500'
site_leases+=', default-s: 9, min-s: 1, grace-s: 3'

# with_slow_disk PROGRAM FILE: prints a wrapper under which the program's disk is slow while the file exists.
with_slow_disk() {
  local wrapper=$work/wrapped-${1##*/}
  printf '#!/bin/sh\nSLUICE_DISK_SLOW=%s LD_PRELOAD=%s exec %s "$@"\n' \
    "$2" "$build/tests/support/libhanging_disk.so" "$1" >"$wrapper"
  chmod +x "$wrapper" && echo "$wrapper"
}
# shellcheck disable=SC2016  # the wrapper's second argument is the router's configuration
controlplane=$(with_slow_disk "$controlplane" '${2%.yaml}.slow_disk')
jobs_daemon=$(with_slow_disk "$jobs_daemon" "$work/jobs.slow_database")
start_ledger_site 3
start_site_gateway 3 # It has no clients, but its absence would be a problem of r3.
start_probes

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

# await_diagnosis [SECONDS]: lets the current fault last for at least this time, and until a router has named it.
await_diagnosis() { /usr/bin/python3 "$ledger_tools/ledger_operator.py" "$sluice" "$kind" "$target" "${1:-6}"; }
# while_file_exists TARGET: the wrappers and the probes look for this file.
while_file_exists() { touch "$1.$kind" && await_diagnosis && rm "$1.$kind"; }
duty_cycle() { while kill -STOP "$1" && rest_ms 400 && kill -CONT "$1"; do rest_ms 100; done; }
# throttle PROCESS [SECONDS]
throttle() {
  start throttle duty_cycle "${pid_of[$1]}"
  await_diagnosis "${@:2}" && kill9 throttle && kill -CONT "${pid_of[$1]}"
}
# Limits the replication traffic towards router $n. Messages keep their bandwidth.
narrow_replication() {
  local way
  in_host switch tc qdisc add dev "core$n" root handle 1: htb &&
    in_host switch tc class add dev "core$n" parent 1: classid 1:1 htb rate "$1" burst 3k quantum 1500 &&
    in_host switch tc qdisc add dev "core$n" parent 1:1 tbf rate "$1" burst 3k latency 100ms || return
  for way in sport dport; do
    in_host switch tc filter add dev "core$n" parent 1: protocol all u32 \
      match ip protocol 6 0xff match ip $way 7601 0xffff flowid 1:1 || return
  done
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
# These faults degrade a part. One that can silence a router lasts much longer than the pause that this may cost.
fault_narrow_trunk() {
  narrow_replication 128kbit || return
  start_in probes churn /usr/bin/python3 "$ledger_tools/ledger_churn.py" "probe-r$other.agent"
  await_diagnosis 30 && in_host switch tc qdisc delete dev "core$n" root && stop_cleanly churn
}
fault_slow_controlplane() { throttle "$1-cp" 12; }
fault_slow_gateway() { throttle "$1"; }
fault_slow_disk() { while_file_exists "$1"; }
fault_slow_database() { while_file_exists "$1"; }
fault_slow_replica() { while_file_exists "$1"; }
fault_failing_replica() { while_file_exists "$1"; }
has_jobs || unset -f fault_kill_jobs fault_slow_database
degrades() { [[ $1 =~ ^(narrow|slow|failing)_ ]]; }

inject() {
  local kind=$1 n=$((RANDOM % 3 + 1)) g=$((RANDOM % 2 + 1)) ms=$((500 + RANDOM % 6000)) other target
  other=$(((n + RANDOM % 2) % 3 + 1))
  client_connections "10.88.0.$g" || g=$((3 - g))
  case $kind in
    expire_agent) target=${replicas[n - 1]} ;;
    *_agent) target=${replicas[RANDOM % 5]} ;;
    *_gateway) target=g$g ;;
    *_replica) target=${places[RANDOM % 5]} ;;
    kill_jobs | slow_database) target='jobs' ;;
    loss | reset_clients) target=all ;;
    one_way) target="r$n to r$other" ;;
    crash | isolate) target=r$n ms=$((3000 + ms / 2)) ;; # The other routers must have time to notice.
    *) target=r$n ;;
  esac
  if degrades "$kind"; then surge_from_clients; else surge; fi
  [ "$kind" != reset_clients ] || rest_ms 2500 # The backlog must no longer be in transit.
  # Even a graceful restart is not planned here, because the site may not have recovered from the previous fault.
  record_fault "$kind" "$target" false "fault_$kind" "$target"
  rest_ms 500
}

read -ra kinds <<<"${KINDS:-$(compgen -A function fault_ | sed 's/^fault_//' | xargs)}"
remaining=() degradations=() outages=()
RANDOM=$SEED
for ((step = 0; step < ${FAULTS:-${#kinds[@]}}; step++)); do
  [ ${#remaining[@]} -gt 0 ] || remaining=("${kinds[@]}")
  pick=$((RANDOM % ${#remaining[@]}))
  kind=${remaining[pick]}
  if degrades "$kind"; then degradations+=("$kind"); else outages+=("$kind"); fi
  remaining=("${remaining[@]:0:pick}" "${remaining[@]:pick+1}")
done
for kind in "${degradations[@]}" "${outages[@]}"; do inject "$kind"; done
check_ledger
finish
