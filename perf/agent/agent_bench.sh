#!/usr/bin/env bash
# Measures the agents' library through a real router, beside gRPC and NATS, in turn on one machine. Prints one JSON
# object per result, for scripts/bench. Needs root; runs in namespaces of its own.
#
#   --smoke       a quick run; its figures are meaningless
#   --runs N      default: 9        --seconds S   length of a run, which a warm-up as long precedes; default: 0.5
#   --mtu LIST    of all cables; default: 1500,9000
#   --only REGEX  the rows whose "SYSTEM KIND BYTES" matches
#
# Asker and server are on hosts of their own, with a cable each to the machine in the middle:
#
#   sluice   asker - router: both processes as installed, one worker - server
#   grpc     asker - Linux, which forwards the packets               - server
#   nats     asker - nats-server                                     - server
#
# Asker and server on the router's own host:
#
#   sluice-local   by shared memory, through the same router
#   grpc-local     a Unix socket
#   nats-local     nats-server, over the loopback interface
#
# sealed and sealed-local are agents of a tenant that requires sealing, and grpc-tls has mutual TLS.
#
# The router's worker has the last core for itself, as on a real router. The other systems have all cores: the router
# stands still meanwhile.
runs=9 seconds=0.5 mtus=1500,9000 only=.
read_options() {
  while [ $# -gt 0 ]; do
    case $1 in
      --smoke) runs=2 seconds=0.05 ;;
      --runs) runs=$2 && shift ;;
      --seconds) seconds=$2 && shift ;;
      --mtu) mtus=$2 && shift ;;
      --only) only=$2 && shift ;;
      --help) sed -n '2,/^runs=/s/^# \{0,1\}//p' "$0" && exit ;;
      *) echo "unknown option $1; see --help" >&2 && exit 2 ;;
    esac
    shift
  done
}
read_options "$@"
if [[ $mtus = *,* ]]; then
  for mtu in ${mtus//,/ }; do "$0" "$@" --mtu "$mtu" || exit; done
  exit
fi
mtu=$mtus
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../tests/e2e/router.sh"
exec 3>&1 1>&2

# ---- The machines. The router has the first cable of each host, Linux the second.
for n in 1 2; do
  host "h$n"
  veth - "port$n" "h$n" "wire$n"
  veth - "ip$n" "h$n" "eth$n"
  configure_link "h$n" "wire$n" "10.77.$n.2/24"
  configure_link "h$n" "eth$n" "10.78.$n.2/24"
  configure_link - "ip$n" "10.78.$n.1/24"
  for cable in "port$n" "ip$n"; do ip link set "$cable" mtu "$mtu"; done
  for cable in "wire$n" "eth$n"; do ip -n "h$n" link set "$cable" mtu "$mtu"; done
  ip -n "h$n" route add 10.78.0.0/16 via "10.78.$n.1"
  # Between network namespaces, Linux passes several UDP datagrams as one segment. The router must receive single
  # packets, as from a cable.
  in_host "h$n" ethtool -K "wire$n" tx-udp-segmentation off
done
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore  # Linux must not answer for the router's addresses
slots=
[ "$mtu" = 1500 ] || slots=,framesz=9216,blocksz=36864
write_router r <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=port1$slots", mtu: $mtu, addresses: [10.77.1.1/24]}
  - {name: p2, device: "net_af_packet2,iface=port2$slots", mtu: $mtu, addresses: [10.77.2.1/24]}
  - {name: local, device: local, mtu: 9000, addresses: [169.254.1.1/24]}
$tenants
  - {id: 3, name: sealed, token-key: 0123456789abcdef0123456789abcdef, seal: required}
YAML
start_dataplane r
start_controlplane r

# ---- The servers.
beside_worker=()
[ "$core" = 0 ] || beside_worker=(taskset -c "0-$((core - 1))")
for n in 1 2; do
  ask agent token "bench/agent/$([ "$n" = 1 ] && echo asker || echo server)/1" --tenant 1 --router "10.77.$n.1" \
    --file "$work/$n.agent"
done
for name in asker server; do
  ask agent token "bench/agent/$name/2" --tenant 1 --router /run/r/local/local --file "$work/local-$name.agent"
done
library=$(dirname "$(program libsluice-agent.so.0)")
sluice_peer=$(program sluice_peer)
grpc_peer=$(program grpc_peer)
start_in h2 sluice-server env OFFER=one "${beside_worker[@]}" "$sluice_peer" serve "$work/2.agent"
start_in h2 grpc-server "$grpc_peer" serve 10.78.2.2:7700
start sluice-local env OFFER=local-one "${beside_worker[@]}" "$sluice_peer" serve "$work/local-server.agent"
start grpc-local "$grpc_peer" serve unix:/run/grpc.sock
for n in {1..8}; do
  ask agent token "bench/agent/member/$n" --tenant 1 --router 10.77.2.1 --file "$work/member$n.agent"
  ask agent token "bench/agent/local/$n" --tenant 1 --router /run/r/local/local --file "$work/local$n.agent"
  start_in h2 "member$n" env OFFER=eight "${beside_worker[@]}" "$sluice_peer" serve "$work/member$n.agent"
  start "local$n" env OFFER=local-eight "${beside_worker[@]}" "$sluice_peer" serve "$work/local$n.agent"
done
# sealed_agent INSTANCE ROUTER: writes the file INSTANCE.agent.
sealed_agent() {
  ask pass create bench/agent/sealed --tenant 3 --router "$2" --file "$work/$1.agent"
  echo "name: bench/agent/sealed/$1" >>"$work/$1.agent"
}
sealed_agent sealed-asker 10.77.1.1
sealed_agent sealed-server 10.77.2.1
for name in asker server; do sealed_agent "sealed-local-$name" /run/r/local/local; done
start_in h2 sealed-server "${beside_worker[@]}" "$sluice_peer" serve "$work/sealed-server.agent"
start sealed-local "${beside_worker[@]}" "$sluice_peer" serve "$work/sealed-local-server.agent"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=bench \
  -addext subjectAltName=IP:10.78.2.2 -keyout "$work/tls.key" -out "$work/tls.crt" 2>/dev/null
start_in h2 grpc-tls-server env TLS="$work/tls" "$grpc_peer" serve 10.78.2.2:7701
systems=(sluice sealed grpc grpc-tls sluice-local sealed-local grpc-local)
if command -v nats-server >/dev/null && nats_peer=$(program nats_peer 2>/dev/null); then
  systems+=(nats nats-local)
  start nats nats-server --addr 0.0.0.0 --port 4222
  wait_for 10 logged nats 'Server is ready'
  start_in h2 nats-server "$nats_peer" serve nats://10.78.2.1:4222
  start nats-local-server nats-server --addr 127.0.0.1 --port 4223
  wait_for 10 logged nats-local-server 'Server is ready'
  start nats-local "$nats_peer" serve nats://127.0.0.1:4223
else
  note "NATS is not measured; 'scripts/install-deps bench' installs it"
fi

# ---- The clients: ask_SYSTEM KIND BYTES SECONDS prints the number per second.
# shellcheck disable=SC2317  # called by name
ask_sluice() { in_host h1 "${beside_worker[@]}" "$sluice_peer" ask "$work/1.agent" "$@"; }
# shellcheck disable=SC2317
ask_grpc() { in_host h1 "$grpc_peer" ask 10.78.2.2:7700 "$@"; }
# shellcheck disable=SC2317
ask_grpc-tls() { in_host h1 env TLS="$work/tls" "$grpc_peer" ask 10.78.2.2:7701 "$@"; }
# shellcheck disable=SC2317
ask_sealed() {
  in_host h1 env SERVER=bench/agent/sealed/sealed-server "${beside_worker[@]}" "$sluice_peer" ask \
    "$work/sealed-asker.agent" "$@"
}
# shellcheck disable=SC2317
ask_sealed-local() {
  SERVER=bench/agent/sealed/sealed-local-server "${beside_worker[@]}" "$sluice_peer" ask \
    "$work/sealed-local-asker.agent" "$@"
}
# shellcheck disable=SC2317
ask_nats() { in_host h1 "$nats_peer" ask nats://10.78.1.1:4222 "$@"; }
# shellcheck disable=SC2317
ask_sluice-local() {
  SERVER=${SERVER:-bench/agent/server/2} "${beside_worker[@]}" "$sluice_peer" ask "$work/local-asker.agent" "$@"
}
# shellcheck disable=SC2317
ask_grpc-local() { "$grpc_peer" ask unix:/run/grpc.sock "$@"; }
# shellcheck disable=SC2317
ask_nats-local() { "$nats_peer" ask nats://127.0.0.1:4223 "$@"; }
# gRPC with single packets, as on a cable, instead of TCP segments of 64 kB.
# shellcheck disable=SC2317
ask_grpc-in-packets() {
  local status=0
  for n in 1 2; do in_host "h$n" ethtool -K "eth$n" tso off; done
  ask_grpc "$@" || status=$?
  for n in 1 2; do in_host "h$n" ethtool -K "eth$n" tso on; done
  return "$status"
}
# shellcheck disable=SC2317
ask_sluice-python() {
  in_host h1 env PYTHONPATH="$source_root/include/sdk/python" SLUICE_AGENT_LIBRARY="$library/libsluice-agent.so.0" \
    taskset -c 0 "$source_root/perf/agent/python_peer.py" "$work/1.agent" "${@:2}"
}

# ---- The rows: SYSTEM KIND BYTES, and for a capability its name and how many members it has.
rows=()
add_row() { [[ ! $* =~ $only ]] || rows+=("$*"); }
for system in "${systems[@]}"; do
  [[ $mtu = 1500 || $system != *-local ]] || continue
  add_row "$system" requests 1000
  [[ $system = grpc* ]] || add_row "$system" messages 1000
  [[ $system = nats* ]] || { add_row "$system" requests 10000000 && add_row "$system" parts 100; }
  [[ $system = grpc* || $system = nats* ]] || add_row "$system" 64 1000
  [[ $system = sluice* ]] || continue
  place=
  [ "$system" = sluice ] || place=local-
  for kind in requests 64; do
    add_row "$system" $kind 1000 "@${place}one" 1
    add_row "$system" $kind 1000 "@${place}eight" 8
  done
done
add_row grpc-in-packets requests 10000000
add_row sluice-python 64 1000

# measure SECONDS ROW...: the router's dataplane is stopped while another system is measured, so that it uses no core.
measure() {
  local status=0
  [[ $2 = sluice* || $2 = sealed* ]] || kill -STOP "${pid_of[r-dp]}"
  (
    [ $# = 4 ] || export SERVER=$5
    "ask_$2" "$3" "$4" "$1"
  ) || status=$?
  kill -CONT "${pid_of[r-dp]}"
  return $status
}
# report ROW...: prints the result of its samples.
report() {
  jq -cs --arg system "$1" --arg kind "$2" --argjson bytes "$3" --argjson members "${5:-null}" --argjson mtu "$mtu" '
    (if $bytes > 1e6 then ["there_and_back", "ms"] elif $kind == "64" then ["requests", "requests/s"]
     else [$kind, $kind + "/s"] end) as [$name, $unit] |
    map(if $unit == "ms" then 1000 / . else . end) | sort |
    {name: "agent_\($name)", unit: $unit, min: first, median: .[length / 2 | floor], max: last, runs: length,
     params: ({system: ($system | sub("-python|-in-packets"; "")), bytes: $bytes, members: $members,
               agents: (1 + ($members // 1)), mtu: (if $system | endswith("-local") then null else $mtu end),
               at_once: (if $kind == "64" then 64 else null end),
               asker: (if $system == "sluice-python" then "python" else null end),
               packets: (if $system == "grpc-in-packets" then $mtu else null end)} | with_entries(select(.value)))}' \
    "$work/samples $*" >&3
}

# shellcheck disable=SC2317
answers() { "ask_$1" requests 1 0.001; }
# shellcheck disable=SC2317
has_members() { [ "$(ask capability members "$1" --tenant 1 | grep -c '^bench/agent/')" = 8 ]; }
for system in "${systems[@]}"; do check "$system answers" wait_for 20 answers "$system"; done
for capability in eight local-eight; do check "$capability has its members" wait_for 20 has_members $capability; done
# shellcheck disable=SC2086  # a row is several words
for ((run = 1; run <= runs; run++)); do
  for row in "${rows[@]}"; do measure "$seconds" $row >>"$work/samples $row"; done
done
# shellcheck disable=SC2086
for row in "${rows[@]}"; do report $row; done
finish
