#!/usr/bin/env bash
# Measures the agents' library through a real router, beside gRPC, NATS and ZeroMQ, in turn on one machine. Prints one
# JSON object per result, for scripts/bench. Needs root; runs in namespaces of its own.
#
#   --smoke       a quick run; its figures are meaningless
#   --runs N      default: 9        --seconds S   length of a run, which a warm-up as long precedes; default: 0.5
#   --mtu LIST    of all cables; default: 1500,9000
#   --offloads LIST  segmentation offload for TCP and UDP on all cables; default: on,off
#   --only REGEX  the rows whose "SYSTEM KIND BYTES" matches. Rows to a capability continue with "@one 1" or "@eight 8",
#                 and records with "subscribers N"
#
# Asker and server are on hosts of their own, with a cable each to the machine in the middle:
#
#   sluice   asker - router: both processes as installed, one worker - server
#   grpc     asker - Linux, which forwards the packets               - server
#   zmq      the same
#   nats     asker - nats-server                                     - server
#
# Asker and server on the router's own host:
#
#   sluice-local   by shared memory, through the same router
#   grpc-local     a Unix socket
#   zmq-local      the same
#   nats-local     nats-server, over the loopback interface
#
# sealed and sealed-local are agents of a tenant that requires sealing, and grpc-tls has mutual TLS.
#
# The router's worker has the last core for itself, as on a real router. The other systems have all cores: the router
# stands still meanwhile.
runs=9 seconds=0.5 mtus=1500,9000 offloads=on,off only=.
read_options() {
  while [ $# -gt 0 ]; do
    case $1 in
      --smoke) runs=2 seconds=0.05 ;;
      --runs) runs=$2 && shift ;;
      --seconds) seconds=$2 && shift ;;
      --mtu) mtus=$2 && shift ;;
      --offloads) offloads=$2 && shift ;;
      --only) only=$2 && shift ;;
      --help) sed -n '2,/^runs=/s/^# \{0,1\}//p' "$0" && exit ;;
      *) echo "unknown option $1; see --help" >&2 && exit 2 ;;
    esac
    shift
  done
}
read_options "$@"
if [[ $mtus$offloads = *,* ]]; then
  for mtu in ${mtus//,/ }; do
    for state in ${offloads//,/ }; do "$0" "$@" --mtu "$mtu" --offloads "$state" || exit; done
  done
  exit
fi
mtu=$mtus
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../tests/e2e/router.sh"
exec 3>&1 1>&2

# ---- The rows: SYSTEM KIND BYTES, and optionally a capability or "subscribers" with the number of receivers.
systems=(sluice sealed grpc grpc-tls sluice-local sealed-local grpc-local)
declare -A peer_of=()
for name in sluice grpc; do peer_of[$name]=$(program "${name}_peer"); done
for name in nats zmq; do
  if peer_of[$name]=$(program "${name}_peer" 2>/dev/null) && { [ $name = zmq ] || hash nats-server; }; then
    systems+=("$name" "$name-local")
  else
    note "$name is not measured; 'scripts/install-deps bench' installs it"
  fi
done
rows=()
add_row() { [[ ! $* =~ $only ]] || rows+=("$*"); }
for system in "${systems[@]}"; do
  [[ $mtu-$offloads = 1500-on || $system != *-local ]] || continue
  for bytes in 1000 100000; do add_row "$system" requests $bytes; done
  add_row "$system" 64 1000
  [[ $system = grpc* ]] || for bytes in 1000 64; do add_row "$system" messages $bytes; done
  [[ $system = nats* ]] || add_row "$system" requests 10000000
  [[ $system = nats* || $system = zmq* ]] || add_row "$system" parts 100
  case $system in
    sluice | sealed | nats) for n in 1 8 100; do add_row "$system" records 1000 subscribers $n; done ;;
  esac
  [[ $system = sluice* ]] || continue
  place=
  [ "$system" = sluice ] || place=local-
  for kind in requests 64; do add_row "$system" $kind 1000 "@${place}one" 1; done
  for kind in requests 64 messages; do add_row "$system" $kind 1000 "@${place}eight" 8; done
done
add_row sluice-python 64 1000
[ "$mtu-$offloads" != 1500-on ] || add_row sealed values 1000 shares 8 # ever different values among 1 M selectors
[ ${#rows[@]} != 0 ] || { check "no row matches with MTU $mtu and offloads $offloads" true && finish; }

# ---- The machines. The router has the first cable of each host, Linux the second.
# set_cable HOST INTERFACE: with offloads, a veth passes up to 64 kB as one packet. Without them, Linux segments it.
set_cable() {
  in_host "$1" ip link set "$2" mtu "$mtu"
  in_host "$1" ethtool -K "$2" tso "$offloads" tx-udp-segmentation "$offloads" >/dev/null
}
for n in 1 2; do
  host "h$n"
  veth - "port$n" "h$n" "wire$n"
  veth - "ip$n" "h$n" "eth$n"
  configure_link "h$n" "wire$n" "10.77.$n.2/24"
  configure_link "h$n" "eth$n" "10.78.$n.2/24"
  configure_link - "ip$n" "10.78.$n.1/24"
  for cable in "port$n" "ip$n"; do set_cable - "$cable"; done
  for cable in "wire$n" "eth$n"; do set_cable "h$n" "$cable"; done
  ip -n "h$n" route add 10.78.0.0/16 via "10.78.$n.1"
done
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore  # Linux must not answer for the router's addresses
write_router r <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=port1", mtu: $mtu, segmentation-offload: $offloads,
     addresses: [10.77.1.1/24]}
  - {name: p2, device: "net_af_packet2,iface=port2", mtu: $mtu, segmentation-offload: $offloads,
     addresses: [10.77.2.1/24]}
  - {name: local, device: local, mtu: 9000, addresses: [169.254.1.1/24]}
$tenants
  - {id: 3, name: sealed, token-key: 0123456789abcdef0123456789abcdef, seal: required, selectors: 2000000}
YAML
start_dataplane r
start_controlplane r

# ---- The programs.
beside_worker=()
[ "$core" = 0 ] || beside_worker=(taskset -c "0-$((core - 1))")
library=$(program libsluice-agent.so.0)
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=bench \
  -addext subjectAltName=IP:10.78.2.2 -keyout "$work/tls.key" -out "$work/tls.crt" 2>/dev/null

# write_agent SYSTEM INSTANCE ROUTER FILE
write_agent() {
  if [[ $1 = sealed* ]]; then
    ask pass create "bench/agent/$1" --tenant 3 --want topic --router "$3" --file "$4"
    echo "name: bench/agent/$1/$2" >>"$4"
  else
    ask agent token "bench/agent/$1/$2" --tenant 1 --router "$3" --file "$4"
  fi
}
# locate SYSTEM INSTANCE HOST-NUMBER: sets a program's host $at, its command $peer and its argument $where.
locate() {
  local router=10.77.$3.1
  at=h$3 peer=("${peer_of[${1%-*}]:-}")
  [[ $1 != *-local ]] || at=- router=/run/r/local/local
  case $1 in
    sluice* | sealed*)
      peer=("${beside_worker[@]}" "${peer_of[sluice]}") where=$work/$1-$2.agent
      [ -e "$where" ] || write_agent "$1" "$2" "$router" "$where" >/dev/null
      ;;
    grpc) where=10.78.2.2:7700 ;;
    grpc-tls) where=10.78.2.2:7701 peer=(env "TLS=$work/tls" "${peer[@]}") ;;
    grpc-local) where=unix:/run/grpc.sock ;;
    zmq) where=tcp://10.78.2.2:7702 ;;
    zmq-local) where=ipc:///run/zmq.sock ;;
    nats) where=nats://10.78.$3.1:4222 ;;
    nats-local) where=nats://127.0.0.1:4223 ;;
  esac
}
# serve SYSTEM INSTANCE [VARIABLE=VALUE]: starts a server, unless it is running.
starting=()
serve() {
  [ -z "${pid_of[$1-$2]:-}" ] || return 0
  locate "$1" "$2" 2
  if [[ $1 = nats* && -z ${pid_of[$1]:-} ]]; then
    start "$1" nats-server --port "${where##*:}"
    wait_for logged "$1" 'Server is ready'
  fi
  start_in "$at" "$1-$2" env "${@:3}" "${peer[@]}" serve "$where"
  # The clients of these two wait for their servers.
  [[ $1 = grpc* || $1 = zmq* ]] || starting+=("$1-$2")
}
# serve_row ROW...: starts the servers that the row needs.
serve_row() {
  local n topics
  case ${4:-} in
    '') serve "${1%-python}" server ;;
    @*) for ((n = 1; n <= $5; n++)); do serve "$1" "${4#@}$n" "OFFER=${4#@}"; done ;;
    shares) for ((n = 0; n < $5; n++)); do serve "$1" "share$n" "SHARE=$n" "SUBSCRIBERS=$5"; done ;;
    subscribers)
      for ((n = 1; n <= $5; n++)); do
        case $n in 1) topics='1 8 100' ;; [2-8]) topics='8 100' ;; *) topics=100 ;; esac
        serve "$1" "subscriber$n" "TOPICS=$topics"
      done
      ;;
  esac
}
# run_client ROW...: prints the number per second.
run_client() {
  local system=${1%-python}
  local -x SERVER=bench/agent/$system/server SUBSCRIBERS=${5:-1}
  [[ ${4:-} != @* ]] || SERVER=$4
  locate "$system" asker 1
  if [ "$1" = sluice-python ]; then
    in_host "$at" env PYTHONPATH="$source_root/include/sdk/python" SLUICE_AGENT_LIBRARY="$library" \
      taskset -c 0 "$source_root/perf/agent/python_peer.py" "$where" "$3" "$seconds"
  else
    in_host "$at" "${peer[@]}" ask "$where" "$2" "$3" "$seconds"
  fi
}
# measure ROW...: the router's dataplane is stopped while another system is measured, so that it uses no core.
measure() {
  local status=0
  [[ $1 = sluice* || $1 = sealed* ]] || kill -STOP "${pid_of[r-dp]}"
  run_client "$@" || status=$?
  kill -CONT "${pid_of[r-dp]}"
  return $status
}
# report ROW...: prints the result of its samples.
report() {
  jq -cs --arg system "$1" --arg kind "$2" --argjson bytes "$3" --argjson members "${5:-null}" --argjson mtu "$mtu" \
    --arg offloads "$offloads" '
    (if $bytes > 1e6 then ["there_and_back", "ms"] elif $kind == "64" then ["requests", "requests/s"]
     else [$kind, $kind + "/s"] end) as [$name, $unit] |
    map(if $unit == "ms" then 1000 / . else . end) | sort |
    {name: "agent_\($name)", unit: $unit, min: first, median: .[length / 2 | floor], max: last, runs: length,
     params: ({system: ($system | sub("-python"; "")), bytes: $bytes,
               (if $kind == "records" or $kind == "values" then "subscribers" else "members" end): $members,
               agents: (1 + ($members // 1)), mtu: (if $system | endswith("-local") then null else $mtu end),
               at_once: (if $kind == "64" then 64 else null end),
               asker: (if $system == "sluice-python" then "python" else null end),
               offloads: (if $system | endswith("-local") then null else $offloads end)} |
              with_entries(select(.value)))}' \
    "$work/samples $*" >&3
}

# shellcheck disable=SC2086  # a row is several words
for row in "${rows[@]}"; do serve_row $row; done
for name in "${starting[@]}"; do wait_for logged "$name" '^ready$'; done
check "the router has the routes of all servers" wait_applied
# shellcheck disable=SC2086
for ((run = 1; run <= runs; run++)); do
  for row in "${rows[@]}"; do measure $row >>"$work/samples $row"; done
done
# shellcheck disable=SC2086
for row in "${rows[@]}"; do report $row; done
finish
