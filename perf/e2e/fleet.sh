#!/usr/bin/env bash
# Measures a cluster of five real routers in namespaces: how soon agents are known everywhere, whether messages are lost
# while agents move and control planes are killed, and how long a router with very many agents takes to join. Prints TAP
# and, for each measurement, a line "result JSON". See perf/README.md.
#
#   AGENTS=1000      registrations   MOVES=100   moves of an agent   RATE=10000   messages per second meanwhile
#   KILLS=20         control planes killed       CLAIMS=1000000      agents of the router that joins
#   PARTS="register move kill join"   what to measure. Alone: "join", for which ROUTERS="r s" is enough; "fail", a
#                                     router with CLAIMS agents, which a second one also has, with ROUTERS="r s t";
#                                     "loss": MINUTES=30 in which one frame of LOST=100 between routers is lost; needs
#                                     clang
#   SLUICE_BUILD     the build directory; default: build. Also needs: ninja -C build perf/e2e/fleet_agents
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../tests/e2e/cluster.sh"
# shellcheck source=perf/support/release_build.sh
. "$source_root/perf/support/release_build.sh"
claims=${CLAIMS:-1000000} rate=${RATE:-10000} kills=${KILLS:-20}
fleet_agents=$(program fleet_agents)
now_ms() { date +%s%3N; }
# cpu_ms PROCESS: prints the processor time that the process has used. On a busy machine, this says more than the
# elapsed time.
cpu_ms() { awk -v hz="$(getconf CLK_TCK)" '{print int(($14 + $15) * 1000 / hz)}' "/proc/${pid_of[$1]}/stat"; }
wants() { [[ " ${PARTS:-register move kill join} " == *" $1 "* ]]; }
result() { echo "result {\"measured\": \"$1\", ${2#\{}"; }
# Prints the messages that the routers and the kernel's interfaces between routers and agents have dropped.
show_drops() {
  local name n
  for name in "${routers[@]}"; do
    note "$name: $(get_of "$name" '[.ports[].drops[] | "\(.reason)=\(.count)"] | join(" ")' drops)"
    note "$name core: $(in_host "${place_of[$name]:--}" ip -j -s link show dev "core-$name" | jq -c '.[0].stats64')"
  done
  for ((n = 1; n <= ${#routers[@]}; n++)); do
    note "h$n: $(ip -n "h$n" -j -s link show dev "wire$n" | jq -c '.[0].stats64')"
    note "h$n: $(in_host "h$n" grep '^Udp:' /proc/net/snmp | tail -n 1)"
  done
}
# write_many HOST FILE: writes an agents-file with $claims agents on the host.
write_many() {
  awk -v n="$claims" -v host="$1" 'BEGIN {
    for (i = 0; i < n; i++) printf "fleet/test/many/%d 1 %s:%d\n", i, host, 1024 + i % 60000
  }' >"$2"
}
[ "$claims" -le 2000000 ] || mount -o remount,size=6g /run  # space for the files of so many agents
places=()
for n in 1 2 3 4 5; do places+=("h$n=10.77.$n.1"); done

# The table has room for all agents without a route image, so that it does not matter when that is built. The workers
# share their cores with all other processes, so they soon sleep if they have no work.
dataplane_lines=("routes: $((2 * claims + 200000))" "memory-mb: $((512 + claims / 5000))" 'idle-after-us: 20')
base=
wants join || wants fail || { dataplane_lines=() base=', base-delta-max: 1000, base-interval-s: 0'; }
start_cluster "${ROUTERS:-r s t u v}" 'role: trunk' "leases: {default-s: 5, min-s: 1, grace-s: 1, restart-grace-s: 2}
store: {agents: $((claims + 100000))$base}
metrics: {listen: 127.0.0.1:9000}"
for name in "${routers[@]}"; do check "router $name finds the others" wait_for 30 agrees "$name"; done

if wants register; then
  check "messages reach new agents from all other routers" \
    "$fleet_agents" register "${AGENTS:-1000}" "${places[@]}"
  result register "$(cat "$work/.check")"
fi
if wants move; then
  check "an agent that moves loses no message" \
    "$fleet_agents" move "${MOVES:-100}" "$rate" "${places[0]}" "${places[1]}" "${places[2]}"
  result move "$(cat "$work/.check")"
  show_drops
fi

# ---- Frames get lost at random. A classifier drops them, because some kernels have no netem.
if wants loss; then
  cat >"$work/loss.c" <<C
static unsigned (*random_number)(void) = (void*)7;
__attribute__((section("classifier"), used)) int lose(void* frame) {
  return random_number() % ${LOST:-100} == 0 ? 2 : 0;
}
char terms[] __attribute__((section("license"), used)) = "GPL";
C
  clang=$(compgen -c clang- | grep -E '^clang-[0-9]+$' | sort -V | tail -n 1)
  check "the classifier compiles" "${clang:-clang}" -O2 -target bpf -c "$work/loss.c" -o "$work/loss.o"
  verdicts() { cat "$work"/*-cp.log "$work"/*-dp.log | grep -cE 'event=(router_silent|cluster_failed)' || true; }
  before=$(verdicts)
  mount -t bpf bpf /sys/fs/bpf  # tc needs it
  at_switch() { nsenter "--net=/run/netns/switch" tc "$@"; }
  for name in "${routers[@]}"; do
    at_switch qdisc add dev "port-$name" clsact
    at_switch filter add dev "port-$name" egress bpf da obj "$work/loss.o" sec classifier
  done
  sleep $((${MINUTES:-30} * 60))
  lost=$(at_switch -s qdisc show dev port-r clsact | grep -oP 'dropped \K[0-9]+')
  result loss "{\"routers\": ${#routers[@]}, \"minutes\": ${MINUTES:-30}, \"one_in\": ${LOST:-100}, \
\"lost_to_r\": ${lost:-0}, \"false_verdicts\": $(($(verdicts) - before))}"
  check "frames were lost" test "${lost:-0}" -gt 0
  is "no router was taken for dead" "$(verdicts)" "$before"
fi

# ---- Control planes are killed under load. Router s has many agents, and must not send them again after a restart.
if wants kill; then
  for ((i = 1; i <= 20000; i++)); do echo "fleet/test/agent/$i 1 10.77.2.2:$((9000 + i))"; done >"$work/agents"
  stop s-cp
  echo "agents-file: $work/agents" >>"$work/s.yaml"
  start_controlplane s
  check "the routers agree" wait_for 30 agrees t
  received() { # prints the bytes that router t has received from others
    in_host at-t curl -s http://127.0.0.1:9000/metrics |
      awk '/^sluice_sync_bytes_total.*direction="in"/ {print $2 + 0}'
  }
  listen_at h2 tom 10.77.2.1 s
  wait_for 30 ask_of t agent show "$(agent tom)"
  options ann 10.77.3.1 1 t
  run_as h3 ann send "$(agent tom)" "${given[@]}" --rate "$rate" --count 1000000000 --wait-notices 0.5
  before=$(received)
  for ((i = 0; i < kills; i++)); do
    name=$((i % 2)) && name=${routers[name * 2]}  # r and t take turns
    [ "$name" = r ] || name=s
    kill9 "$name-cp"
    start_controlplane "$name"
    wait_for 30 agrees t
  done
  after=$(received)
  stop ann INT
  stop tom INT
  result kill "{\"kills\": $kills, \"sent\": $(report ann .sent), \"received\": $(report tom .received), \
\"bytes_received_by_t\": $((after - before))}"
  is "no message is lost while control planes are killed" "$(report tom .received)" "$(report ann .sent)"
  check "no agent is sent again" test $((after - before)) -lt 200000
fi

# ---- Routers r and s have the same agents. One is killed while router t sends to them.
if wants fail; then
  for name in r s; do
    stop "$name-cp"
    write_many "10.77.$([ "$name" = r ] && echo 1 || echo 2).2" "$work/many-$name"
    echo "agents-file: $work/many-$name" >>"$work/$name.yaml"
    start_in "${place_of[$name]:--}" "$name-cp" "$controlplane" --config "$work/$name.yaml"
  done
  for name in r s; do wait_for $((60 + claims / 20000)) is_ready "$name"; done
  check "the third router knows them" wait_for 120 agrees t
  start fail "$fleet_agents" fail "$claims" "$rate" "${places[0]}" "${places[1]}" "${places[2]}"
  wait_for 20 logged fail 'messages arrive'
  sleep 1
  dies=r
  ! logged fail 'messages arrive at h2' || dies=s  # kills the router that receives the messages
  kill -KILL "${pid_of[$dies-dp]}" "${pid_of[$dies-cp]}"
  collect fail 70
  status=$exit_status
  kill9 "$dies-dp"
  kill9 "$dies-cp"
  result fail "$(grep agents "$work/fail.log")"
  is "messages reach the agents through the other router" "$status" 0
fi

# ---- The last router has very many agents, and joins while the first one forwards.
if wants join; then
  last=${routers[-1]} last_port=${#routers[@]}
  switch link set dev "port-$last" down
  stop "$last-cp"
  write_many "10.77.$last_port.2" "$work/many"
  echo "agents-file: $work/many" >>"$work/$last.yaml"
  start_in "${place_of[$last]}" "$last-cp" "$controlplane" --config "$work/$last.yaml"
  wait_for $((30 + claims / 50000)) is_ready "$last"
  # Waits for the router's route image, because building it takes processor time, which the routers share here.
  has_image() { get_of "$last" ".base | .state == \"idle\" and .entries >= $claims" status | grep -qx true; }
  wait_for $((60 + claims / 100000)) has_image
  listen_at h1 tom 10.77.1.1 r
  options ann 10.77.1.1 1 r
  run_as h1 ann send "$(agent tom)" "${given[@]}" --rate "$rate" --count 1000000000 --wait-notices 0.5
  # Waits until the first router has noticed that the connection is lost.
  connected() { gets true ".routers[] | select(.name == \"$last\") | .connected" cluster check; }
  # Checks that all routes are in the route image or in the table, and that no commands are waiting. Pauses between the
  # checks, because they take processor time, too.
  pause=$(awk -v n="$claims" 'BEGIN {print n / 2e7}')
  routed() {
    sleep "$pause"
    get '"\(.base.entries - .base.deleted + .base.uncovered) \(.link.commands_waiting)"' status |
      { read -r routes waiting && [ "$routes" -ge "$claims" ] && [ "$waiting" = 0 ]; }
  }
  wait_for 60 not connected
  switch link set dev "port-$last" up
  wait_for 60 connected
  start=$(now_ms) cpu=$(($(cpu_ms r-cp) + $(cpu_ms r-dp)))
  check "all agents of the router that joins are routed" wait_for 120 routed
  took=$(($(now_ms) - start)) cpu=$(($(cpu_ms r-cp) + $(cpu_ms r-dp) - cpu))
  stop ann INT
  stop tom INT
  result join "{\"routers\": $last_port, \"claims\": $claims, \"milliseconds\": $took, \"cpu_ms\": $cpu, \
\"sent\": $(report ann .sent), \"received\": $(report tom .received)}"
  show_drops
  is "no message is lost while a router joins" "$(report tom .received)" "$(report ann .sent)"
fi
finish
