# shellcheck shell=bash disable=SC2154  # the variables come from agent_bench.sh and tests/e2e/router.sh
# The hosts, links and router of the agent suite. The asker is on h1, and the servers are on h2. Each host has one cable
# to the router (wireN to portN), and one to Linux (ethN to ipN).

# add_veth INTERFACE HOST INTERFACE: with offloads, a veth passes up to 64 kB as one packet.
add_veth() {
  local features=(tso "$offloads" tx-udp-segmentation "$offloads")
  veth - "$@"
  ethtool -K "$1" "${features[@]}" >/dev/null
  in_host "$2" ethtool -K "$3" "${features[@]}" >/dev/null
}

# Both cables of h1 share the emulated link.
emulate_link() {
  local mbit_per_s=500 round_trip_ms loss_percent queue_kb cable
  IFS=: read -r round_trip_ms loss_percent <<<"$link"
  queue_kb=$(query -n "[$round_trip_ms * $mbit_per_s / 8, 500] | max")
  start link nice -n -15 "$bin/link_emulator" "$round_trip_ms" $mbit_per_s "$queue_kb" "${loss_percent:-0}" \
    port1 wire1 ip1 eth1
  wait_for test -e /sys/class/net/eth1
  # Frames must not be lost while the emulator waits for a core.
  for cable in port1 wire1 ip1 eth1; do ip link set $cable up txqueuelen 10000; done
  for cable in wire1 eth1; do give_link $cable h1; done
}

connect_hosts() {
  local n cable tcp=()
  [ "$link" = tuned ] || tcp=(congctl cubic)
  for n in 1 2; do
    host "h$n"
    if [[ $n = 1 && $link = [0-9]* ]]; then
      emulate_link
    else
      add_veth "port$n" "h$n" "wire$n"
      add_veth "ip$n" "h$n" "eth$n"
    fi
    configure_link "h$n" "wire$n" "10.77.$n.2/24"
    configure_link "h$n" "eth$n" "10.78.$n.2/24"
    configure_link - "ip$n" "10.78.$n.1/24"
    for cable in "port$n" "ip$n"; do ip link set "$cable" mtu "$mtu"; done
    for cable in "wire$n" "eth$n"; do ip -n "h$n" link set "$cable" mtu "$mtu"; done
    ip route replace "10.78.$n.0/24" dev "ip$n" "${tcp[@]}"
    ip -n "h$n" route replace "10.78.$n.0/24" dev "eth$n" "${tcp[@]}"
    ip -n "h$n" route add 10.78.0.0/16 via "10.78.$n.1" "${tcp[@]}"
  done
  echo 1 >/proc/sys/net/ipv4/ip_forward
  echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore # Linux must not answer for the router's addresses
}

# ports_and_tenants PORT-KEYS TENANT-KEYS
ports_and_tenants() {
  cat <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=port1", addresses: [10.77.1.1/24], $1}
  - {name: p2, device: "net_af_packet2,iface=port2", addresses: [10.77.2.1/24], $1}
  - {name: local, device: local, mtu: 9000, addresses: [169.254.1.1/24]}
$(! uses_gateway || echo '  - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}')
$tenants
  - {id: 3, name: sealed, token-key: 0123456789abcdef0123456789abcdef, $2}
YAML
}

start_bench_router() {
  if [ "$link" = tuned ]; then
    ports_and_tenants "mtu: $mtu, segmentation-offload: $offloads" 'seal: required, selectors: 2000000' | write_router r
  else
    cat >"$work/r.yaml" <<YAML
router: {name: r, run-dir: /run/r, state-dir: /run/r/state}
dataplane: {workers: [$core]}
$(ports_and_tenants "mtu: $mtu" 'seal: required')
YAML
  fi
  start_router r
}

# The asker reaches the gateway through its cable to Linux, with TLS.
start_bench_gateway() {
  cat >"$work/gateway.yaml" <<YAML
gateway: {listen: "$gateway_address", router: /run/r/local/gateway, certificate: tls.crt, key: tls.key}
YAML
  start gateway "${beside_worker[@]}" "$(program sluice-gateway)" --config "$work/gateway.yaml"
  wait_for curl -fsS -m 60 --noproxy '*' --cacert "$work/tls.crt" "https://$gateway_address/healthz"
}
