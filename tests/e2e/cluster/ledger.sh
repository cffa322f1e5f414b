# shellcheck shell=bash
# Functions for scenarios that check the delivery guarantees with a ledger. The site has three routers, two gateways
# and a jobs daemon. The paths between the routers have a rate limit and reorder frames, and those to r3 are also long
# and duplicate frames. Three direct agents and two gateway clients exchange every kind of message, and the agent "sink"
# is a slow subscriber. SEED chooses the traffic, and SEAL the tenant's encryption.
#
#   start_ledger_site 3                     # half of the calls have this timeout, in seconds
#   start_probes                            # for the bystander rule
#   surge                                   # builds up backlogs
#   record_fault crash r1 false COMMAND...  # runs the command as a fault of ledger_faults.py that is not planned
#   check_ledger

sdk=$("$(dirname "${BASH_SOURCE[0]}")/../../../scripts/npm-modules" --sdk) # before the scenario loses its network
# shellcheck source=tests/e2e/cluster/site.sh
. "$(dirname "${BASH_SOURCE[0]}")/site.sh"
# shellcheck source=tests/e2e/jobs/jobs.sh
. "$source_root/tests/e2e/jobs/jobs.sh"

# A starved process would be a fault that is missing from the ledger. The site needs little CPU time, so it runs with
# the priority that other scenarios give only to their dataplanes. Meson starts each test in its own process session,
# and the kernel divides CPU time between those first (autogroup). Meson also sets MALLOC_PERTURB_.
if [ ${#with_priority[@]} != 0 ]; then
  renice -n -10 -p $$ >/dev/null
  [ -z "${MALLOC_PERTURB_:-}" ] || [ ! -w /proc/self/autogroup ] || echo -10 >/proc/self/autogroup
fi
with_priority=()

: "${SEED:=1}"
ledger_tools=$source_root/tests/e2e/cluster
replicas=(a b c python node)
places=(r1 r2 r3 g1 g2) # of the probes
site_seal=${SEAL:-offered}
site_service=ledger # The members of a subscriber group must belong to one service.
site_sleep_us=10000
site_port='  - {name: local, device: local, addresses: [169.254.1.1/29]}'
has_jobs() { [ "$site_seal" != off ]; } # Jobs need encryption.
if has_jobs; then site_tenant=' jobs: true,'; fi
site_gateway='limits: {stop-delay-s: 0, drain-s: 20}'

launch_agent() {
  local command=(/usr/bin/python3 "$ledger_tools/ledger_agent.py")
  [ "$1" != node ] || command=(node ledger_agent.mjs)
  [ ! -e "$1.log" ] || mv --backup=numbered "$1.log" "$1.earlier"
  start "$1" "${command[@]}" "$1"
}
start_agent() { launch_agent "$1" && wait_for logged "$1" serving; }

start_ledger_site() {
  local n name
  start_site 3 "jobs: {directory: $work/jobs%N, min-free-mb: 1}
capabilities:
  - {address: least, policy: least}
  - {address: hash, policy: hash}
  - {address: range, policy: range}"
  slow_trunk 2 0 --mbit 50 --reorder 2
  slow_trunk 3 80 --mbit 10 --reorder 2 --duplicate 2
  for n in 1 2; do start_site_gateway $n; done
  if has_jobs; then start_jobs jobs r1; fi
  cd "$work" || return
  ln -s "$sdk" node_modules
  cp "$ledger_tools/ledger_agent.mjs" .
  /usr/bin/python3 "$ledger_tools/ledger_plan.py" "$SEED" "$site_seal" "$1"
  site_file a 1 2 3
  site_file b 2 3 1
  site_file c 3 1
  site_file python g1 g2
  site_file node g2 g1
  site_file sink 2 1
  for name in sink "${replicas[@]}"; do launch_agent "$name"; done
  for name in sink "${replicas[@]}"; do wait_for logged "$name" serving; done
  touch go
}

# The probes have a host of their own, so that no fault of the other agents' connections hits them.
start_probes() {
  local place site_service=probe
  host probes
  connect_to_switch probes lan 9 && configure_link probes lan 10.77.0.101/24
  connect_to_switch probes web 9 && configure_link probes web 10.88.0.101/24
  for place in "${places[@]}"; do site_file "probe-$place" "${place#r}"; done
  start_in probes probes /usr/bin/python3 "$ledger_tools/ledger_probes.py" "$site_seal"
  wait_for logged probes probing
}

# record EVENT [JSON MEMBERS]
record() { echo "{\"event\": \"$1\", \"time\": ${EPOCHREALTIME/,/.}${2:+, $2}}" >>ledger; }

# users_of TARGET: prints a JSON member that lists the agents at the target's routers. Gateway gN uses router rN.
users_of() {
  local n users=
  for n in "${site_routers[@]}"; do
    [[ $1 != *[rg]$n* ]] || users+=$(ask_of "r$n" agent list |
      sed -n '/standby/{/in use/!d}; s|.*e2e/test/ledger/\([a-z]*\).*|"\1",|p' | sort -u | tr -d '\n')
  done
  echo "\"users\": [${users%,}]"
}

# record_fault NAME TARGET IS-PLANNED COMMAND...
record_fault() {
  note "$(date -u +%T) $1 $2"
  record fault "\"name\": \"$1\", \"target\": \"$2\", \"planned\": $3, $(users_of "$2")"
  "${@:4}" || bail "$1 $2 has failed"
  record repaired "$(users_of "$2")"
}

signal_replicas() {
  local name
  for name in "${replicas[@]}"; do kill "-$1" "${pid_of[$name]}"; done
}
surge() { signal_replicas USR2 && rest_ms 500; }
# The backlogs of the direct agents make calls to the replicas time out, which the routers rightly report. Those of the
# clients are for the sink, so every replica stays healthy.
surge_from_clients() { kill -USR2 "${pid_of[python]}" "${pid_of[node]}" && rest_ms 500; }
start_long_calls() { kill -HUP "${pid_of[a]}" && rest_ms 300; }

# ---- Planned operations.

# operate FUNCTION TARGET...: runs the operation amid backlogs, and records it.
operate() { surge && record_fault "$1" "${*:2}" true "$@"; }
stop_cleanly() { stop "$1" && [ "$exit_status" = 0 ]; }
boot() { start_dataplane "$1" && start_controlplane "$1"; }
restart_gateway() { start_long_calls && stop_cleanly "$1" && run_gateway "$1"; }
restart_agent() { stop_cleanly "$1" && start_agent "$1"; }

# ---- The verdict.

has_no_open_jobs() {
  prints 0 get_of r1 '[.jobs[]?] | length' job list --tenant 1 --state waiting &&
    prints 0 get_of r1 '[.jobs[]?] | length' job list --tenant 1 --state running
}

check_ledger() {
  local name status=0
  check "the routers agree again" wait_for site_agrees
  signal_replicas USR1
  if alive probes; then check "all probes have ended" stop_cleanly probes; fi
  for name in "${replicas[@]}"; do
    check "all calls of $name have ended" wait_for logged "$name" finished
    check "$name reaches every other replica and subscriber" wait_for logged "$name" recovered
  done
  if has_jobs; then check "all jobs have ended" wait_for has_no_open_jobs; fi
  rest_ms 5000 # The library delays a warning for up to this time.
  sed -n 's/^overflow \(.*\)/{"event": "overflow", "time": \1}/p' slow?.log >>ledger
  /usr/bin/python3 "$ledger_tools/check_ledger.py" ledger "$site_seal" >violations 2>&1 || status=$?
  is "all guarantees hold" $status 0
  note "$(<violations)"
}
