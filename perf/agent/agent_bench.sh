#!/usr/bin/env bash
# Measures the agents' library through a real router, beside gRPC, NATS and ZeroMQ, in turn on one machine. Prints one
# JSON object per result, for scripts/bench. Needs root; runs in namespaces of its own.
#
#   --link LIST   the asker's link; default: tuned,veth,0,2,20,20:0.5, or only tuned with --mtu or --offloads
#                   MS[:LOSS]  500 Mbit/s with this round trip, and this percentage of loss in each direction
#                   veth       no delay and no rate limit
#                   tuned      as veth, but the programs run as root, and the router's ports follow --offloads
#   --only REGEX  the rows whose name matches        --list   print the names, and measure nothing
#   --smoke       a quick run, by default on the links tuned and 2:0.1; its figures are meaningless
#   --runs N      default: 9
#   --seconds S   length of a run, which a warm-up as long precedes; default: 1, or 0.5 on tuned
#   --mtu LIST    of all cables; default: 1500, or 1500,9000 on tuned
#   --offloads LIST  segmentation offload for TCP and UDP on all veths; default: off, on for veth, on,off for tuned
#
# Run directly, the script builds nothing, and measures the router and the library of the build in SLUICE_BUILD.
#
#   --peers BUILD           take the programs of the target agent_peers from another build
#   --asker-library BUILD   take the asker's library from another build, such as that of an earlier release
#   --server-library BUILD  the same for the servers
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
# sealed and sealed-local are agents of a tenant that requires sealing. grpc-tls and nats-tls have mutual TLS.
# sealed-gateway is an asker in Python, which reaches the servers of sealed through a gateway on the router's host.
#
# The router's worker has the last core for itself, as on a real router. The other systems have all cores.
runs=9 seconds='' link='' mtu='' offloads='' only=. list=no peers='' asker_library='' server_library=''
default_links=tuned,veth,0,2,20,20:0.5 warm_up_s=20
here=$(dirname "$0")
refuse() { echo "$1; see --help" >&2 && exit 2; }
read_options() {
  while [ $# -gt 0 ]; do
    case $1 in
      --smoke) runs=2 seconds=0.05 default_links=tuned,2:0.1 warm_up_s=0 ;;
      --runs) runs=$2 && shift ;;
      --seconds) seconds=$2 && shift ;;
      --link) link=$2 && shift ;;
      --mtu) mtu=$2 && shift ;;
      --offloads) offloads=$2 && shift ;;
      --only) only=$2 && shift ;;
      --list) list=yes ;;
      --peers) peers=$2 && shift ;;
      --asker-library) asker_library=$2 && shift ;;
      --server-library) server_library=$2 && shift ;;
      --help) sed -n '2,/^runs=/s/^# \{0,1\}//p' "$0" && exit ;;
      *) refuse "unknown option $1" ;;
    esac
    shift
  done
}
# repeat_for OPTION LIST ARGUMENT...: if the list has several values, runs this script for each of them, and exits.
repeat_for() {
  local value status=0
  [[ $2 = *,* ]] || return 0
  for value in ${2//,/ }; do "$0" "${@:3}" "$1" "$value" || status=$?; done
  exit $status
}
read_options "$@"
[ -z "$mtu$offloads" ] || default_links=tuned
repeat_for --link "${link:=$default_links}" "$@"
case $link in
  tuned) : "${seconds:=0.5}" "${mtu:=1500,9000}" "${offloads:=on,off}" ;;
  veth) : "${offloads:=on}" ;;
  *) [[ $link =~ ^[0-9]+(\.[0-9]+)?(:[0-9]{1,2}(\.[0-9]+)?)?$ ]] || refuse "unknown link $link" ;;
esac
: "${seconds:=1}" "${mtu:=1500}" "${offloads:=off}"
repeat_for --mtu "$mtu" "$@"
repeat_for --offloads "$offloads" "$@"
title="link $link, MTU $mtu, offloads $offloads"

# shellcheck source=perf/agent/rows.sh
. "$here/rows.sh"
select_rows
[ ${#rows[@]} != 0 ] || { echo "# $title: no row matches" >&2 && exit; }
[ $list = no ] || { printf '%s\n' "# $title" "${rows[@]}" >&2 && exit; }

# shellcheck source=tests/e2e/router.sh
. "$here/../../tests/e2e/router.sh"
exec 3>&1 1>&2
# shellcheck source=perf/support/release_build.sh
. "$here/../support/release_build.sh"
# shellcheck source=perf/agent/network.sh
. "$here/network.sh"
# shellcheck source=perf/agent/programs.sh
. "$here/programs.sh"

# measure ROW...: on the link tuned, the dataplane is stopped while another system is measured, so that it uses no
# core. On other links, a run can take so long that the agents' leases would expire.
measure() {
  local figures
  [[ $link != tuned || $1 = sluice* || $1 = sealed* ]] || kill -STOP "${pid_of[r-dp]}"
  if figures=$(run_client "$@"); then echo "$figures" >>"$work/samples $*"; else verdict no "a run of $*"; fi
  kill -CONT "${pid_of[r-dp]}"
}
# report ROW: prints its results as JSON, and as text on standard error.
report() {
  [ -e "$work/samples $1" ] || return 0
  jq -cnR --arg row "$1" --arg link "$link" --argjson mtu "$mtu" --arg offloads "$offloads" -f "$here/results.jq" \
    "$work/samples $1" >"$work/results"
  cat "$work/results" >&3
  query '[.name[6:], .median, .unit, .min, .max] | @tsv' "$work/results" |
    awk -v row="$1" '{printf "# %-64s %-25s %10.2f %s (%.2f to %.2f)\n", row, $1, $2, $3, $4, $5}'
}

install_programs
drop_rows_without_programs
connect_hosts
start_bench_router
! uses_gateway || start_bench_gateway
# shellcheck disable=SC2086  # a row is several words
for row in "${rows[@]}"; do serve_row $row; done
for name in "${starting[@]}"; do wait_for logged "$name" '^ready$'; done
wait_applied
# shellcheck disable=SC2086
for ((run = 1; run <= runs; run++)); do
  for row in "${rows[@]}"; do measure $row; done
done
note "$title"
for row in "${rows[@]}"; do report "$row"; done
# The servers end with the namespace. Only those that have crashed get a line of their own.
for name in "${!pid_of[@]}"; do ! alive "$name" || unset "pid_of[$name]"; done
is "no server has ended" "${!pid_of[*]}" ''
finish
