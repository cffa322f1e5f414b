# shellcheck shell=bash
# Shared by the scenarios of this directory, which source it first; it also provides tests/support/netns.sh. Starts
# routers (only the control plane, no dataplane) and serf agents, each on a host of its own, connected to one switch
# that can be split.
# shellcheck source=tests/support/netns.sh
. "$(dirname "$0")/../support/netns.sh"

controlplane=$(program sluice-controlplane)
sluice=$(program sluice)
command -v serf >/dev/null || cannot_run 'needs the Debian package serf'

ip link add east type bridge
ip link set east up
ip link add west type bridge
ip link set west up

# Fast enough for a test, slow enough for a busy machine.
times='profile: local, probe-interval-ms: 500, probe-timeout-ms: 250, push-pull-interval-s: 3'
times+=', tcp-timeout-ms: 5000'
# With local, serf gives up its join after 1 s, and sends an intent only twice, perhaps both times to a dead member.
serf_profile=lan

# place NAME NUMBER: a host at 10.66.0.NUMBER, on the east side.
place() {
  host "$1"
  veth "$1" eth0 - "to-$1"
  configure_link "$1" eth0 "10.66.0.$2/24"
  move "$1" east
}
move() { ip link set "to-$1" master "$2"; }

# write_router NAME NUMBER [MORE]: writes a configuration; MORE is added to its section cluster, "key: value, ...".
write_router() {
  mkdir -p "$work/$1/run" "$work/$1/state"
  cat >"$work/$1.yaml" <<YAML
router: {name: $1, run-dir: $work/$1/run, state-dir: $work/$1/state}
dataplane: {workers: [1]}
ports: [{name: none, device: net_null0}]
metrics: {listen: off}
cluster: {bind: 10.66.0.$2, $times${3:+, $3}}
YAML
}
# once_more NAME PATTERN COMMAND...: runs the command, and waits until the log has one more line with the pattern.
once_more() {
  local name=$1 pattern=$2 before
  shift 2
  before=$(times_logged "$name" "$pattern")
  "$@"
  wait_for logged_more "$name" "$pattern" "$before"
}
times_logged() { grep -cE -- "$2" "$work/$1.log" 2>/dev/null || true; }
logged_more() { [ "$(times_logged "$1" "$2")" -gt "${3:-0}" ]; }
start_router() { once_more "$1" event=started start_in "$1" "$1" "$controlplane" --config "$work/$1.yaml"; }
# on ROUTER COMMAND...: runs the sluice command on the router.
on() {
  local router=$1
  shift
  "$sluice" --socket "$work/$router/run/api.sock" "$@"
}
# start_serf NAME NUMBER [OPTION...]
start_serf() {
  local name=$1 number=$2
  shift 2
  once_more "$name" 'Serf agent running' start_in "$name" "$name" serf agent -node="$name" \
    -bind="10.66.0.$number:7946" -rpc-addr=127.0.0.1:7373 -profile="$serf_profile" -log-level=info "$@"
}
on_serf() {
  local name=$1
  shift
  in_host "$name" serf "$@"
}

# states_at VIEWER: prints "NODE STATE" for each node that a router or a serf agent lists. The states are alive,
# suspect, dead and left; serf says failed for dead.
states_at() {
  if [ -f "$work/$1.yaml" ]; then
    on "$1" node list --json | query '.nodes[] | "\(.name) \(.state)"' | sed 's/ node_/ /'
  else
    on_serf "$1" members -format=json | query '.members[] | "\(.name) \(.status)"' | sed 's/ failed$/ dead/'
  fi
}
# state_at VIEWER NODE
state_at() { states_at "$1" | sed -n "s/^$2 //p"; }
# agreed STATE NODE VIEWER...: whether all viewers report this state. A router eventually removes dead members and those
# that left, so it may no longer list the node when a slower viewer reports the state.
agreed() {
  local state=$1 node=$2 viewer seen
  shift 2
  for viewer in "$@"; do
    seen=$(state_at "$viewer" "$node")
    [ "$seen" != '' ] || [ "$state" = alive ] || continue
    [ "$seen" = "$state" ] || { echo "$viewer: $node is '$seen'"; return 1; }
  done
}
# all_alive NODE...: whether each of them sees all of them alive.
all_alive() {
  local viewer node seen
  for viewer in "$@"; do
    seen=$(states_at "$viewer")
    for node in "$@"; do
      [[ $'\n'$seen$'\n' == *$'\n'"$node alive"$'\n'* ]] || { echo "$viewer: ${seen//$'\n'/, }"; return 1; }
    done
  done
}
# doubted ROUTER NODE COMMAND...: runs the command, and checks that the router then suspects the node. Reads the log,
# because the state itself is short-lived.
doubted() {
  local router=$1 node=$2
  shift 2
  once_more "$router" "event=cluster_suspected member=$node( |\$)" "$@"
}
tag_at() { # VIEWER NODE KEY
  if [ -f "$work/$1.yaml" ]; then
    on "$1" node show "$2" --json | jq -r ".nodes[0].tags[] | select(.key == \"$3\") | .value"
  else
    on_serf "$1" members -format=json | jq -r ".members[] | select(.name == \"$2\") | .tags.$3"
  fi
}
# start_peer NAME NUMBER [OPTION...]: starts a member built with the Go library (peer/main.go), which obeys `tell NAME
# WORD...`.
start_peer() {
  local name=$1 number=$2 cache=$build/meson-private/gocache
  shift 2
  if [ ! -x "$work/peer" ]; then
    # The compiled libraries are cached between runs. With the lock, only one scenario compiles them.
    mkdir -p "$cache"
    (cd "$source_root/tests/interop/peer" &&
      GO111MODULE=off GOFLAGS='' GOPATH=/usr/share/gocode GOCACHE=$cache flock "$cache" go build -o "$work/peer" .)
  fi
  [ -p "$work/$name.in" ] || mkfifo "$work/$name.in"
  once_more "$name" '^ready' run_peer "$name" -name "$name" -bind "10.66.0.$number" "$@"
}
# The pipe is opened for reading and writing at both ends, so that neither end waits for the other or sees an end of
# file.
run_peer() {
  local name=$1
  shift
  ip netns exec "$name" "$work/peer" "$@" >>"$work/$name.log" 2>&1 0<>"$work/$name.in" &
  pid_of[$name]=$!
}
tell() {
  local name=$1
  shift
  echo "$*" 1<>"$work/$name.in"
}
# peer_view NAME: prints the members that it sees alive.
peer_view() {
  once_more "$1" '^end' tell "$1" members &&
    tac "$work/$1.log" | awk '/^end/ {n++} n == 1 && /^member/ {print $2} n == 2 {exit}'
}
# peer_sees NAME COUNT: whether it sees this many members alive.
peer_sees() { [ "$(peer_view "$1" | wc -l)" = "$2" ]; }
# no_errors SERF...: whether their logs have no errors that we caused. Two kinds are ignored: peers that were killed or
# cut off cannot be reached, and serf may close its socket during a ping of its own when it ends.
no_errors() {
  local name lost='network is unreachable|connection reset by peer|use of closed network connection'
  for name in "$@"; do
    ! grep -E '\[ERR\]' "$work/$name.log" |
      grep -vE "connect: (connection refused|no route to host)|i/o timeout|Failed fallback ping|$lost" || return 1
  done
}
