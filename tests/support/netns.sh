# shellcheck shell=bash
# Sourced first by every end-to-end scenario. The scenario is started again inside mount, network, process and UTS
# namespaces of its own: /run is empty and private, the only interface is lo, the host can be renamed, and when the
# scenario ends, however it ends, the kernel ends every process in it and drops every interface and namespace it made.
# So names can be plain ("h1", "router"), scenarios cannot disturb one another, and nothing leaks. Needs no NIC and no
# huge pages. Without root, it uses a user namespace.
#
#   . "$(dirname "$0")/../support/netns.sh"
#   host h1                                   # a network namespace with lo up
#   start router "$(program sluice-dataplane)" --config "$work/router.yaml"
#   wait_for logged router 'ready'            # polls a command until it succeeds
#   give_link tap0 h1 10.0.0.2/24
#   check "h1 reaches the router" in_host h1 ping -c1 -W2 10.0.0.1
#   stop router
#   is "the router ended cleanly" "$exit_status" 0
#   finish
#
#   SLUICE_MAY_SKIP=1   skip a scenario that this machine cannot run; otherwise that is a failure
#   SLUICE_PAUSE=1      pause for 1.5 s before each stop and kill9, to expose a script that races with its processes
#   SLUICE_KEEP=/DIR    keep all of $work in /DIR/<scenario>, even if the scenario passes
#
# Output is TAP. A command that fails outside check ends the scenario at once, with its place. On failure the
# end of every log is shown, and all of $work is kept under the build directory (meson-logs/e2e/<scenario>).

set -Eeuo pipefail

# cannot_run REASON: ends a scenario for which the machine lacks something. TAP allows a skip only before all checks.
cannot_run() {
  trap - EXIT
  if [ "${SLUICE_MAY_SKIP:-}" = 1 ] && [ "${checks:-0}" -eq 0 ]; then
    echo "1..0 # SKIP $1"
    exit 0
  fi
  echo "Bail out! $1"
  exit 1
}

if [ "${SLUICE_SCENARIO:-}" != "$0" ] || [ "$$" -ne 1 ]; then
  isolated=(unshare --mount --net --pid --uts --fork --kill-child --mount-proc)
  if [ "$EUID" -ne 0 ]; then
    isolated+=(--user --map-root-user)
    PATH+=:/usr/sbin:/sbin
  fi
  # Some machines grant the namespaces, but no privileges in them.
  obstacle=$("${isolated[@]}" -- sh -c 'mount -t sysfs sysfs /sys && ip link set dev lo up' 2>&1) ||
    cannot_run "needs namespaces: ${obstacle%%$'\n'*}"
  SLUICE_SCENARIO=$0 exec "${isolated[@]}" -- bash "$0" "$@"
fi
unset SLUICE_SCENARIO

source_root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=${SLUICE_BUILD:-$source_root/build}
scenario=$(basename "$0" .sh)
# All that the scenario writes; files that a process logs to are $work/<name>.log.
work=/run/scenario

# The one limit for all that must succeed. It costs time only when a scenario fails.
patience_s=60

declare -A pid_of=()
checks=0
failures=0
finished=no
failed_at=
exit_status=

mount -t tmpfs -o size=1g,mode=755 tmpfs /run
# The file system view of interfaces must be this namespace's.
mount -t sysfs sysfs /sys
mkdir -p "$work" /run/netns
mkfifo /run/.silence
: >/run/.failures
ip link set dev lo up

note() { printf '%s\n' "$*" | sed 's/^/# /'; }

# Prints the line of the scenario's own file that is being run.
scenario_line() { echo "${0##*/}:${BASH_LINENO[-2]}"; }

bail() {
  failed_at=${failed_at:-$*}
  exit 1
}

# Runs in every exit: also of a signal or of a failed command (set -e).
leave() {
  local status=$? name log kept
  trap - EXIT ERR INT TERM
  set +e
  [ "$status" -ne 0 ] || failed_at="because its last line is not 'finish'"
  [ "$finished" = yes ] || echo "Bail out! $scenario ended before its end (status $status) ${failed_at:-}"
  if [ "$failures" -gt 0 ] || [ "$finished" != yes ]; then
    for log in "$work"/*.log; do
      [ -f "$log" ] || continue
      note "---- end of $(basename "$log")"
      tail -n 40 "$log" | sed 's/^/#   /'
    done
  fi
  if [ "$failures" -gt 0 ] || [ "$finished" != yes ] || [ -n "${SLUICE_KEEP:-}" ]; then
    kept=${SLUICE_KEEP:-$build/meson-logs/e2e}/$scenario
    rm -rf "$kept" && mkdir -p "$kept" && cp -r "$work/." "$kept/" && note "kept in $kept"
    # Tools that search the build directory must not mistake a scenario's copy for the built program.
    find "$kept" -type f -executable -name 'sluice*' -exec mv {} {}.copy \;
  fi
  for name in "${!pid_of[@]}"; do kill -KILL "${pid_of[$name]}" 2>/dev/null; done
  if [ "$finished" = yes ] && [ "$failures" -eq 0 ]; then exit 0; fi
  exit 1
}
trap leave EXIT
trap 'failed_at="at ${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND${FUNCNAME:+ (from $(scenario_line))}"' ERR
# The first process of a namespace ignores signals that it does not handle.
trap 'failed_at="by a signal"; exit 1' INT TERM

# needs tun|root...: call it before the first check. Real root is needed to act as another user, as tcpdump does, and
# for what the kernel does not grant to a user namespace.
needs() {
  local what users
  for what in "$@"; do
    case $what in
      tun) { [ -c /dev/net/tun ] && true <>/dev/net/tun; } 2>/dev/null || cannot_run "needs access to /dev/net/tun" ;;
      root)
        read -r _ _ users </proc/self/uid_map
        [ "$users" -gt 1 ] || cannot_run "needs real root"
        ;;
      *) bail "needs: unknown requirement $what" ;;
    esac
  done
}

# program NAME: the path of a program in the build directory.
program() {
  local found
  for found in "$build"/{controlplane,controlplane/cli,dataplane,dataplane/gateway,include/sdk/core}/"$1"; do
    if [ -f "$found" ] && [ -x "$found" ]; then
      echo "$found"
      return
    fi
  done
  found=$(find "$build" -type f -name "$1" -perm -u+x -not -path '*.p/*' -print -quit)
  [ -n "$found" ] || { echo "no program $1 in $build" >&2; return 1; }
  echo "$found"
}

# query JQ-FILTER [FILE]: as jq -r, but objects may come with sorted keys. jq 1.6 needs 40 ms to start, gojq 3 ms.
query() { "$query_program" -r "$@"; }
query_program=$(command -v gojq || echo jq)

# ---- Hosts and links. '-' as a host means the scenario's own namespace, where the router lives.

host() {
  ip netns add "$1"
  ip -n "$1" link set dev lo up
}

host_wrapper=() # A command that prepares a host's mounts, and then executes its arguments.

in_host() {
  local where=$1
  shift
  if [ "$where" = - ]; then "$@"; else ip netns exec "$where" "${host_wrapper[@]}" "$@"; fi
}

# configure_link HOST INTERFACE [ADDRESS/LENGTH...]: brings it up; IPv6 addresses can be used at once.
configure_link() {
  local where=$1 interface=$2 address
  shift 2
  for address in "$@"; do
    case $address in
      *:*) in_host "$where" ip -6 address add "$address" dev "$interface" nodad ;;
      *) in_host "$where" ip address add "$address" dev "$interface" ;;
    esac
  done
  in_host "$where" ip link set dev "$interface" up
}

# give_link INTERFACE HOST [ADDRESS/LENGTH...]: waits until the interface is there, moves it to the host.
give_link() {
  local interface=$1 where=$2
  shift 2
  wait_for test -e "/sys/class/net/$interface"
  ip link set dev "$interface" netns "$where"
  configure_link "$where" "$interface" "$@"
}

# veth HOST_A INTERFACE_A HOST_B INTERFACE_B: a cable between two hosts; configure_link gives addresses.
veth() {
  local a=() b=()
  [ "$1" = - ] || a=(netns "$1")
  [ "$3" = - ] || b=(netns "$3")
  ip link add name "$2" "${a[@]}" type veth peer name "$4" "${b[@]}"
  in_host "$1" ip link set dev "$2" up
  in_host "$3" ip link set dev "$4" up
}

# ---- Processes, known by a name of the scenario's choosing.

# start_in HOST NAME COMMAND...: in the background; output goes to $work/NAME.log, after that of an earlier start.
start_in() {
  local where=$1 name=$2
  shift 2
  ! alive "$name" || bail "start: $name is running already"
  [ -z "${pid_of[$name]:-}" ] || reap "$name"
  if [ "$where" = - ]; then
    "$@" >>"$work/$name.log" 2>&1 </dev/null &
  else
    # ip execs the command: the process id is the command's.
    ip netns exec "$where" "${host_wrapper[@]}" "$@" >>"$work/$name.log" 2>&1 </dev/null &
  fi
  pid_of[$name]=$!
}
start() { start_in - "$@"; }

alive() { [ -n "${pid_of[$1]:-}" ] && kill -0 "${pid_of[$1]}" 2>/dev/null; }

# reap NAME: sets $exit_status of a process that has ended. A crash fails the scenario, also during a shutdown.
reap() {
  exit_status=0
  wait "${pid_of[$1]}" 2>/dev/null || exit_status=$?
  unset "pid_of[$1]"
  case $exit_status in
    132 | 134 | 135 | 136 | 139) fail_at_finish "$1 does not crash (SIG$(kill -l "$exit_status"))" ;;
  esac
}

# stop NAME [SIGNAL] [SECONDS]: ends it and leaves its status in $exit_status. Fails when it does not end in time;
# it is killed then.
stop() {
  local name=$1 signal=${2:-TERM} seconds=${3:-$patience_s} pid=${pid_of[$1]:-} in_time=yes
  [ -n "$pid" ] || bail "stop: no process $name"
  [ "${SLUICE_PAUSE:-}" != 1 ] || rest_ms 1500
  kill "-$signal" "$pid" 2>/dev/null || true
  if ! poll "$seconds" not alive "$name"; then
    in_time=no
    kill -KILL "$pid" 2>/dev/null || true
  fi
  reap "$name"
  if [ "$in_time" = no ]; then
    note "$name did not end within $seconds s of SIG$signal"
    return 1
  fi
}

# collect NAME [SECONDS]: waits for the end of a process and sets $exit_status.
collect() {
  wait_for "${2:-$patience_s}" not alive "$1"
  reap "$1"
}

# As a crash or the out-of-memory killer would.
kill9() { stop "$1" KILL; }

logged() { grep -qE -- "$2" "$work/$1.log" 2>/dev/null; }

# A condition returns this status if it could not look, so that neither the condition nor its negation holds.
no_answer=125
# not COMMAND...: succeeds if the command says no. A crash, a missing program or a missing file is no answer.
not() {
  local not_status=0
  "$@" || not_status=$?
  case $* in
    grep\ *\ /proc/[0-9]*) ;; # These files vanish with their process.
    grep\ * | pgrep\ * | test\ * | logged\ *) [ "$not_status" -le 1 ] || not_status=$no_answer ;;
    in_host\ *) command -v "$3" >/dev/null || not_status=$no_answer ;;
    alive\ *) [ -n "${pid_of[$2]:-}" ] || [ -e "$work/$2.log" ] || not_status=$no_answer ;;
  esac
  if [ "$not_status" -ge "$no_answer" ]; then
    echo "no answer from: $*" >&2
    return "$no_answer"
  fi
  [ "$not_status" -ne 0 ]
}

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# ---- Waiting: always for a condition.

# rest_ms MILLISECONDS: as sleep, without the cost of a process.
rest_ms() {
  local seconds
  printf -v seconds '%d.%03d' $(($1 / 1000)) $(($1 % 1000))
  read -r -t "$seconds" _ <>/run/.silence || true
}

# poll [SECONDS] COMMAND...: tries until it succeeds; fails after $patience_s. Give SECONDS only if the limit is the
# subject of the check. A try counts for two seconds at most: while the whole machine stands still (suspended, or frozen
# for a measurement) what is waited for cannot come about. The pause between tries is 10 to 500 ms: short after a cheap
# try and at the beginning, so that waiting leaves the processors to others.
poll() {
  [[ $1 == [0-9]* ]] || set -- "$patience_s" "$@"
  local limit_ms=$(($1 * 1000)) waited_ms=0 pause_ms=0 before_us took_ms
  shift
  before_us=${EPOCHREALTIME/[.,]/}
  until "$@" >"$work/.poll" 2>&1; do
    took_ms=$(((${EPOCHREALTIME/[.,]/} - before_us) / 1000))
    before_us=${EPOCHREALTIME/[.,]/}
    waited_ms=$((waited_ms + (took_ms < 2000 ? took_ms : 2000)))
    [ "$waited_ms" -lt "$limit_ms" ] || return 1
    pause_ms=$((10 + 4 * (took_ms > pause_ms ? took_ms - pause_ms : 0)))
    pause_ms=$((pause_ms < 50 + waited_ms / 8 ? pause_ms : 50 + waited_ms / 8))
    pause_ms=$((pause_ms < 500 ? pause_ms : 500))
    pause_ms=$((pause_ms < limit_ms - waited_ms ? pause_ms : limit_ms - waited_ms))
    rest_ms "$pause_ms"
  done
}

# wait_for [SECONDS] COMMAND...: as poll, and says what it waited for when it fails.
wait_for() {
  [[ $1 == [0-9]* ]] || set -- "$patience_s" "$@"
  local seconds=$1
  shift
  if poll "$seconds" "$@"; then return 0; fi
  note "waited $seconds s in vain for: $*"
  tail -n 5 "$work/.poll" | sed 's/^/#   /'
  return 1
}

# before_expiry COMMAND...: as wait_for, for a condition that the expiry of a lease, or of another timer of 30 s,
# would also make true.
# lint: allow limit: a default lease has at least 20 s and its grace period left
before_expiry() { wait_for 20 "$@"; }

# prints WANTED COMMAND...: succeeds if the command does, with this output.
prints() {
  local printed
  printed=$("${@:2}") || return "$no_answer"
  echo "got '$printed', wanted '$1'"
  [ "$printed" = "$1" ]
}

# mentions PATTERN COMMAND...: succeeds if the command does, and a line of its output matches the extended pattern.
mentions() {
  local printed
  printed=$("${@:2}") || return "$no_answer"
  grep -E -- "$1" <<<"$printed" || return $(($? == 1 ? 1 : no_answer))
}

# exits_with STATUS TEXT COMMAND...: succeeds if the command has this status and its output contains TEXT (an extended
# regular expression). A program, but not a function, is limited to 60 seconds.
exits_with() {
  local wanted_status=$1 text=$2 status=0
  shift 2
  [ "$(type -t "$1")" = function ] || set -- timeout 60 "$@"
  "$@" >"$work/said" 2>&1 || status=$?
  cat "$work/said"
  echo "status $status; text wanted: $text"
  [ "$status" -eq "$wanted_status" ] && grep -qE -- "$text" "$work/said"
}
refused() { exits_with 1 "$@"; }

# ---- Verdicts.

# fail_at_finish TEXT: for a failure where output may be captured, or where a subshell would lose the count.
fail_at_finish() { echo "$1" >>/run/.failures; }

verdict() {
  local good=$1 text=$2
  checks=$((checks + 1))
  if [ "$good" = yes ]; then
    echo "ok $checks - $text"
  else
    echo "not ok $checks - $text"
    note "at $(scenario_line)"
    failures=$((failures + 1))
    [ "$BASHPID" = "$$" ] || fail_at_finish "in a subshell: $text"
  fi
}

# check TEXT COMMAND...: passes when the command succeeds; its output is shown when it does not.
check() {
  local text=$1
  shift
  [ "$1" != logged ] || set -- poll "$@" # a thread writes the log, a moment after the event
  if "$@" >"$work/.check" 2>&1; then
    verdict yes "$text"
  else
    local status=$?
    verdict no "$text"
    note "failed with status $status: ${*@Q}"
    tail -n 20 "$work/.check" | sed 's/^/#   /'
  fi
}

# is TEXT GOT WANTED: for a result, and for state that must be so at once or must not have changed.
# Two empty texts do not match if the last command substitution in the arguments has failed.
is() {
  local substitution_status=$?
  [ $# -ge 3 ] || bail "at $(scenario_line): usage: is TEXT GOT WANTED"
  if [ -z "$2$3" ] && [ "$substitution_status" -ne 0 ]; then
    verdict no "$1"
    note "the command failed with status $substitution_status"
  elif [ "$2" = "$3" ]; then
    verdict yes "$1"
  else
    verdict no "$1"
    note "got:    $2"
    note "wanted: $3"
  fi
}

# at_most TEXT GOT LIMIT UNIT: checks an integer, and prints it so that the log shows the margin.
at_most() {
  check "$1 (at most $3 $4)" test "$2" -le "$3"
  note "$2 $4"
}

# becomes TEXT WANTED COMMAND...: passes as soon as the command prints this; for state that follows an event.
becomes() { check "$1" wait_for prints "${@:2}"; }

# The last line of every scenario. What was started and never stopped must still run: a crash nobody looked for is a
# failure.
finish() {
  local name text
  for name in "${!pid_of[@]}"; do check "$name still runs at the end" alive "$name"; done
  # These variables name a sanitized program, which reports leaks only if it exits by itself.
  for name in "${!pid_of[@]}"; do
    [[ ! /proc/${pid_of[$name]}/exe -ef ${SLUICE_JOBS_DAEMON:-${SLUICE_GATEWAY:-}} ]] || stop "$name"
  done
  while read -r text; do verdict no "$text"; done </run/.failures
  [ "$checks" -gt 0 ] || bail "no check was made"
  echo "1..$checks"
  finished=yes
  exit 0
}
