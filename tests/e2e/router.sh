# shellcheck shell=bash
# shellcheck disable=SC2034  # variables are for scenarios
# Functions for scenarios with a router; includes tests/support/netns.sh. Each router has a name. Router "r" runs in the
# scenario's own namespace unless place_of says otherwise, and ask and get send their commands to it. Port pN has the
# addresses 10.77.N.1 and fd77:N::1; host hN on its wire has 10.77.N.2 and fd77:N::2. Agents have short names.
#
#   . "$(dirname "$0")/router.sh"
#   write_router r <<<"$two_ports"            # the configuration without its first sections
#   start_router r 1 2                        # starts both processes and hosts h1 and h2, waits until it is ready
#   listen_as h2 bob 10.77.2.1 --count 100
#   send_as h1 alice 10.77.1.1 bob --count 100
#   collect bob
#   is "delivered" "$(report bob .received)" 100
#   finish

# shellcheck source=tests/support/netns.sh
. "$(dirname "${BASH_SOURCE[0]}")/../support/netns.sh"
# shellcheck source=tests/support/server.sh
. "$source_root/tests/support/server.sh"

sluice=$(program sluice)
dataplane=$(program sluice-dataplane)
controlplane=$(program sluice-controlplane)
wire_tool=$source_root/tests/e2e/wire.py
# The last core that may be used, for the worker. Idle workers sleep, so several routers can share it.
core=$(taskset -cp $$ | sed 's/.*[ ,-]//')
default_workers=$core
load_senders=1 # of a load test
default_sizes=('memory-mb: 192' 'mbufs: 16384')
# With SLUICE_WORKERS=16, each router of write_router has that many workers on a simulated server.
if [ -n "${SLUICE_WORKERS:-}" ]; then
  simulate_cores $((core + SLUICE_WORKERS)) 1
  default_workers=$(seq -s ', ' "$core" $((core + SLUICE_WORKERS - 1)))
  # shellcheck disable=SC2034  # for scenarios
  load_senders=$((128 * SLUICE_WORKERS))
  default_sizes=('memory-mb: auto' 'mbufs: auto')
fi
# A real worker has a core of its own. In a test it must not use up its share of one by spinning, and it goes before
# the other processes where that is permitted. Benchmarks, which also include this file, keep the defaults.
shared_core=()
with_priority=()
if [[ $(cd "$(dirname "$0")" && pwd) == "$source_root"/tests/* ]]; then
  shared_core=('idle-after-us: 20')
  [ -n "$(nice -n -10 true 2>&1)" ] || with_priority=(nice -n -10)
fi
# port N [MORE KEYS]: prints the configuration line of port pN.
port() {
  local addresses="addresses: [10.77.$1.1/24, \"fd77:$1::1/64\"]"
  echo "  - {name: p$1, device: \"net_tap$1,iface=wire$1\", $addresses${2:+, $2}}"
}
tenants='tenants:
  - {id: 1, name: one, token-key: 00112233445566778899aabbccddeeff}
  - {id: 2, name: two, token-key: ffeeddccbbaa99887766554433221100}'
# With SLUICE_SEALED=1, a scenario whose agents have passes, or files of file_for, runs with sealed calls only.
if [ -n "${SLUICE_SEALED:-}" ]; then
  tenants=${tenants//token-key/seal: required, token-key}
  export SLUICE_REKEY_S=3
fi
two_ports="ports:
$(port 1)
$(port 2)
$tenants"
declare -A place_of=()  # by router: its host, unless it runs in the scenario's own namespace
declare -A host_of=()   # by number of a port: its host, unless it is hN
declare -a given=()

# ---- Routers.

# write_router NAME [LINE OF dataplane]... <<<YAML: such a line replaces the default line with the same key.
write_router() {
  local name=$1 line own
  shift
  [ -z "${SLUICE_WORKERS:-}" ] || set -- "${@/#mbufs: */mbufs: auto}"
  [ -z "${SLUICE_WORKERS:-}" ] || set -- "${@/#memory-mb: */memory-mb: auto}"
  {
    echo "router: {name: $name, run-dir: /run/$name, state-dir: /run/$name/state}"
    printf 'dataplane:\n'
    for line in "workers: [$default_workers]" 'idle: adaptive' 'huge-pages: off' "${default_sizes[@]}" \
      'routes: 16384' "${shared_core[@]}"; do
      for own in "$@"; do [ "${own%%:*}" != "${line%%:*}" ] || continue 2; done
      echo "  $line"
    done
    for own in "$@"; do echo "  $own"; done
    cat
  } >"$work/$name.yaml"
}

times_started() { grep -c 'event=started' "$work/$1.log" 2>/dev/null || true; }
has_started() { [ "$(times_started "$1")" -gt "$2" ] || ! alive "$1"; }

start_dataplane() {
  local before
  needs tun
  before=$(times_started "$1-dp")
  start_in "${place_of[$1]:--}" "$1-dp" "${with_priority[@]}" "$dataplane" --config "$work/$1.yaml"
  wait_for has_started "$1-dp" "${before:-0}"
  alive "$1-dp" || bail "the dataplane of $1 ended"
}

start_controlplane() {
  start_in "${place_of[$1]:--}" "$1-cp" "$controlplane" --config "$work/$1.yaml"
  wait_ready "$1"
}

# start_router NAME [N]...: starts both processes and host hN on the wire of each port pN; waits until it is ready.
start_router() {
  local name=$1 n
  shift
  start_dataplane "$name"
  for n in "$@"; do plug "$n"; done
  start_controlplane "$name"
}

# plug N [ROUTER]: moves the wire of port pN to its host and gives it its own link address.
plug() {
  local n=$1 at=${place_of[${2:-r}]:--} to=${host_of[$1]:-h$1}
  [ -e "/run/netns/$to" ] || host "$to"
  wait_for in_host "$at" ip link show dev "wire$n"
  in_host "$at" ip link set dev "wire$n" netns "$to"
  # The long queue holds frames of the router while the host is busy.
  ip -n "$to" link set dev "wire$n" address "02:77:00:00:00:0$n" txqueuelen 10000
  configure_link "$to" "wire$n" "10.77.$n.2/24" "fd77:$n::2/64"
}

ask_of() {
  local name=$1
  shift
  "$sluice" --socket "/run/$name/api.sock" "$@"
}
ask() { ask_of r "$@"; }
is_ready() { ask_of "$1" status --wait 1; }
wait_ready() { wait_for is_ready "$1"; }

# wait_applied: a command returns before the dataplane has its change. This waits until it has all changes.
wait_applied() { wait_for gets true '.link | .commands_waiting == 0 and .applied_sequence == .sequence' status; }
# wait_handled HOST ROUTER-ADDRESS: a sender may end while its messages still wait for the router. This waits until the
# router has forwarded or dropped all that the host has sent, and counted it: a ping queues up behind them.
wait_handled() { in_host "$1" ping -q -c 1 -w 60 "$2" >"$work/.handled"; }

# get_of ROUTER JQ-FILTER COMMAND...: applies the filter to the output of `sluice --json COMMAND...`.
get_of() {
  local name=$1 filter=$2
  shift 2
  ask_of "$name" --json "$@" | query "$filter"
}
get() { get_of r "$@"; }
# gets WANTED JQ-FILTER COMMAND...: succeeds if get prints WANTED; for wait_for and check.
gets() {
  local wanted=$1 got
  shift
  if ! got=$(get "$@") && [ -z "$got" ]; then # Commands that report a problem also fail.
    ask tenant list >/dev/null || return "$no_answer"
    return 1 # The router is running, and has not found the item.
  fi
  echo "got $got, wanted $wanted"
  [ "$got" = "$wanted" ]
}
# doctor_of ROUTER JQ-FILTER [OPTION...]: as get_of for `doctor`, but fails only if there is no report.
doctor_of() {
  local findings
  findings=$(ask_of "$1" --json doctor "${@:3}") || [ -n "$findings" ] || return
  query "$2" <<<"$findings"
}

# ---- Agents.

# agent SHORT: prints the full name.
agent() { echo "e2e/test/$1/1"; }
# file_for ROUTER SHORT ROUTER-ADDRESS...: writes the agent's file $work/SHORT.agent, for the library.
file_for() {
  local address
  local -a options=(--tenant 1 --file "$work/$2.agent")
  for address in "${@:3}"; do options+=(--router "$address"); done
  if [ -z "${SLUICE_SEALED:-}" ]; then
    ask_of "$1" agent token "$(agent "$2")" "${options[@]}" >"$work/out"
  else
    ask_of "$1" pass create "e2e/test/$2" --offer '**' --offer shard "${options[@]}" >"$work/out"
    echo "name: $(agent "$2")" >>"$work/$2.agent"
  fi
}
reach_is() { gets "$2" .reachability agent show "$(agent "$1")"; }
# start_signer SHORT HOST ROUTER-ADDRESS: starts e2e/test/plain/SHORT with the class for single datagrams. Its
# heartbeats are signed, so the control plane reads each; those of the library end at a worker.
start_signer() {
  : "${signers_pass:=$(ask pass create e2e/test/plain --tenant 1 --offer hear --want 'order.*')}"
  start_in "$2" "$1" env "SLUICE_PASS=$signers_pass" \
    "INSTANCE=$1" "$(program datagram_agent)" serve "$3"
  wait_for logged "$1" "^first $3"
}
# wait_gone SHORT: a command may end before the router has its last request. This waits until the agent is unregistered,
# also in the store.
wait_gone() {
  before_expiry gets 0 "[.agents[]? | select(.name == \"$(agent "$1")\")] | length" agent list &&
    wait_for gets 0 .store.waiting status
}

# options SHORT ROUTER-ADDRESS [TENANT [ROUTER]]: sets the array `given` to the options for commands of this agent.
options() {
  local file=$work/$1.token tenant=${3:-1}
  ask_of "${4:-r}" agent token "$(agent "$1")" --tenant "$tenant" >"$file"
  given=(--name "$(agent "$1")" --tenant "$tenant" --token-file "$file" --router "$2")
}

# run_as HOST SHORT COMMAND...: runs the command in the background as process SHORT, with its JSON in $work/SHORT.json.
run_as() {
  local where=$1 short=$2
  shift 2
  # shellcheck disable=SC2016  # for the inner shell
  start_in "$where" "$short" bash -c 'exec "${@:2}" >"$1"' - "$work/$short.json" "$sluice" --json "$@"
}
# listen_as HOST SHORT ROUTER-ADDRESS [OPTION...]: starts a listening agent and waits until it is registered.
listen_as() {
  local where=$1 short=$2 address=$3
  shift 3
  : >"$work/$short.log"
  options "$short" "$address"
  run_as "$where" "$short" listen "${given[@]}" "$@"
  wait_for logged "$short" listening
}
# start_send HOST SHORT ROUTER-ADDRESS TO [OPTION...]
start_send() {
  local where=$1 short=$2 address=$3 to=$4
  shift 4
  options "$short" "$address"
  run_as "$where" "$short" send "$(agent "$to")" "${given[@]}" "$@"
}
# send_as: like start_send, but waits for the end.
send_as() {
  start_send "$@"
  collect "$2"
}
# report NAME JQ-FILTER: applies the filter to the JSON output of the process. It fails if there is none.
report() { [ -s "$work/$1.json" ] && query "$2" "$work/$1.json"; }

# A stream flows until it is stopped, so it outlasts whatever the script does meanwhile.
endless=(--count 1000000000)
# start_stream HOST SHORT ROUTER-ADDRESS TO [OPTION...]: returns when router r forwards messages.
start_stream() {
  start_send "$@" "${endless[@]}"
  wait_flowing 50
}
# wait_flowing MESSAGES [COUNTER [ROUTER]]: waits until the router has forwarded so many more.
wait_flowing() {
  local sum="[.ports[].counters.${2:-forwarded}] | add" before
  before=$(get_of "${3:-r}" "$sum" stats)
  wait_for prints true get_of "${3:-r}" "$sum >= $((before + $1))" stats
}
# stop_stream HOST SHORT ROUTER-ADDRESS: returns when the router has handled its last message. Sets $sent.
stop_stream() {
  alive "$2" || bail "the stream of $2 has ended before it was stopped"
  stop "$2"
  wait_handled "$1" "$3"
  sent=$(report "$2" .sent)
}

# ping_as HOST SHORT ROUTER-ADDRESS TO [OPTION...]: TO is an agent's short name or router/NAME.
ping_as() {
  local where=$1 short=$2 address=$3 to=$4
  shift 4
  case $to in */*) ;; *) to=$(agent "$to") ;; esac
  options "$short" "$address"
  in_host "$where" "$sluice" ping "$to" "${given[@]}" --interval 0.02 "$@"
}

# ---- Counters.

# Messages received minus those accounted for; must be 0 (the invariant of include/sluice/link/status.hpp).
unaccounted_of() {
  get_of "$1" '[.ports[].counters] | (map(.messages + .released) | add)
    - (map(.forwarded + .replicated + .held + .punted + .answered + .dropped) | add)' stats
}
accounted() { [ "$(unaccounted_of "${1:-r}")" = 0 ]; }
# counted FIELD: prints the sum of a counter over all ports.
counted() { get "[.ports[].counters.$1] | add" stats; }
# dropped REASON: prints the number of messages dropped for this reason on all ports.
dropped() {
  grep -qF "\"$1\"," "$source_root/include/sluice/link/drop_reason.hpp" || return "$no_answer"
  get "[.ports[].drops[] | select(.reason == \"$1\") | .count] | add // 0" drops
}
# metric NAME[{LABELS}]: prints its values, in the order of their labels. The router must listen at 127.0.0.1:9464.
metric() {
  curl -sf -m 60 http://127.0.0.1:9464/metrics | sort |
    awk -v name="$1" '$1 == name || index($1, name "{") == 1 {print $2}' | xargs
}
# metric_total WHAT: prints the counter sluice_WHAT_total.
metric_total() { metric "sluice_$1_total"; }
total_reaches() {
  local total
  total=$(metric_total "$1") && [ -n "$total" ] || return "$no_answer"
  [ "$total" -ge "$2" ]
}
# Prints all drops as "reason=count reason=count".
all_drops() {
  get '[.ports[].drops[]] | group_by(.reason) | map("\(.[0].reason)=\(map(.count) | add)") | join(" ")' drops
}
drops_are() { prints "$1" all_drops; }
mbufs_free() { get .dataplane.tables.mbufs_free status; }
# Some buffers may be in drivers and caches, but none may be lost.
no_leak() {
  local now
  now=$(mbufs_free)
  echo "$now buffers free, $1 before"
  [ "$now" -ge $(($1 - ${2:-64})) ]
}
# start_pair R S: starts two routers with one host each, h1 at the first and h2 at the second.
start_pair() {
  start_dataplane "$1"
  start_dataplane "$2"
  plug 1 "$1"
  plug 2 "$2"
  start_controlplane "$1"
  start_controlplane "$2"
}
