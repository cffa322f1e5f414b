# shellcheck shell=bash disable=SC2034,SC2154  # variables are shared with scripts/quickstart
# The network of scripts/quickstart where root may create one: a router with two TAP ports and two hosts, each in its
# own network namespace. quickstart_dev.sh defines the same names for restricted machines.

run=/run/sluice-quickstart
socket=$run/router/api.sock
router="sluice-quickstart"
one="sluice-host-one"
two="sluice-host-two"
# Command prefixes that run a program on each machine.
on_router=(ip netns exec "$router")
on_one=(ip netns exec "$one")
on_two=(ip netns exec "$two")
# The router's addresses for each host's sender and receiver, and how the two senders reach it.
one_sends_to=10.77.1.1 one_listens_at=fd77:1::1
two_sends_to=fd77:2::1 two_listens_at=10.77.2.1
transports=(IPv4 IPv6)

# Moves the wire of a TAP port to its host, and gives it the MAC and IP addresses of the host.
plug() {
  local wire=$1 host=$2 mac=$3 subnet=$4
  wait_until 30 "port $wire" ip -n "$router" link show dev "$wire"
  ip -n "$router" link set dev "$wire" netns "$host"
  # On a loaded machine, frames of the router wait for a moment, so the queue is long.
  ip -n "$host" link set dev "$wire" address "$mac" txqueuelen 10000
  ip -n "$host" link set dev "$wire" up
  ip -n "$host" addr add "10.77.$subnet.2/24" dev "$wire"
  ip -n "$host" addr add "fd77:$subnet::2/64" dev "$wire" nodad
}

start_router() {
  local core name
  say "3/5 a router and two hosts, each in a network namespace"
  # The configuration of the quickstart, with directories of this run. The worker gets the last core that may be used.
  core=$(taskset -cp $$ | sed 's/.*[ ,-]//')
  sed -e "s|^router:|router:\n  run-dir: $run/router\n  state-dir: $run/state|" \
    -e "s|workers: \[1\]|workers: [$core]|" "$root/config/deploy/examples/quickstart.yaml" >"$run/quickstart.yaml"
  if [ "$gateway" = yes ]; then
    sed -i 's|^ports:|&\n  - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}|' \
      "$run/quickstart.yaml"
  fi
  for name in "$router" "$one" "$two"; do
    ip netns add "$name"
    ip -n "$name" link set dev lo up
  done
  start dataplane "${on_router[@]}" "$build/dataplane/sluice-dataplane" --config "$run/quickstart.yaml"
  wait_until 60 "the dataplane" grep -q 'event=started' "$run/dataplane.log"
  plug sl-wire0 "$one" 02:77:00:00:01:02 1
  plug sl-wire1 "$two" 02:77:00:00:02:02 2
  start controlplane "${on_router[@]}" "$build/controlplane/sluice-controlplane" --config "$run/quickstart.yaml"
  wait_until 30 "programming of the dataplane" ask status --wait 1
  "${on_one[@]}" ping -q -c 1 -W 5 10.77.1.1 >"$run/ping.out" || die "host one cannot ping the router at 10.77.1.1"
  "${on_two[@]}" ping -q -c 1 -W 5 fd77:2::1 >"$run/ping.out" || die "host two cannot ping the router at fd77:2::1"
  say "    router ready: host one at 10.77.1.2 and fd77:1::2, host two at 10.77.2.2 and fd77:2::2"
}

# Sets `console` to its link. A router that is installed here may already use the default port.
start_console() {
  local port=9465
  [ -z "$(ss -Hltn "sport = :$port")" ] || port=0
  start console "$sluice" --socket "$socket" console --port "$port"
  wait_until 30 "the console" grep -q '^http' "$run/console.out"
  console=$(cat "$run/console.out")
}

# Sets `url`, which is on the loopback interface of the router's namespace.
start_gateway() {
  "$sluice" gateway set --file "$run/gateway.yaml" router="$run/router/local/gateway" >/dev/null
  start gateway "${on_router[@]}" "$build/dataplane/gateway/sluice-gateway" --config "$run/gateway.yaml"
  url=http://127.0.0.1:7680
}

stop_router() {
  local name pid
  end_processes console gateway
  end_processes controlplane
  end_processes dataplane
  for name in "$router" "$one" "$two"; do
    [ -e "/run/netns/$name" ] || continue
    # These were left by a user, or by a run that was killed.
    for pid in $(ip netns pids "$name"); do kill -KILL "$pid" 2>/dev/null || true; done
    ip netns delete "$name"
  done
}
