#!/usr/bin/env bash
# Tests two workers with two ports: on a port with one queue, one worker receives and sends for both; the other port has
# a queue for each worker. The kernel must answer through both ports, whichever worker gets a frame.
# shellcheck source=tests/support/netns.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../support/netns.sh"
needs tun

[ "$(nproc)" -ge 2 ] || cannot_run "needs two cores"
cat >"$work/router.yaml" <<YAML
router: {name: r1, run-dir: /run/sluice}
dataplane:
  workers: [0, 1]
  huge-pages: off
  memory-mb: 192
  mbufs: 16384
  routes: 16384
ports:
  - {name: one, device: "net_tap0,iface=wire0", rx-queues: 1}
  - {name: two, device: "net_tap1,iface=wire1"}
YAML

start router "$(program sluice-dataplane)" --config "$work/router.yaml"
wait_for logged router 'event=started'
check "the log says that the manager shares a core" logged router 'check=manager.*the manager thread shares one'
check "a port with too few queues uses dispatch" logged router 'port=one .*rx_queues=1 tx_queues=1 .*dispatch=yes'
check "a port with enough queues does not" logged router 'port=two .*rx_queues=2 tx_queues=2 .*dispatch=no'
host h0
host h1
give_link wire0 h0 10.0.0.2/24
give_link wire1 h1 10.0.1.2/24
configure_link - sl-one 10.0.0.1/24
configure_link - sl-two 10.0.1.1/24
check "the kernel answers through the port with one queue" in_host h0 ping -c5 -i0.2 -W60 10.0.0.1
check "the kernel answers through the port with two queues" in_host h1 ping -c5 -i0.2 -W60 10.0.1.1
# The flows differ in their UDP ports, so each queue (or worker) gets some of them. No program listens on these ports,
# so the kernel answers each flow with an ICMP error: connection refused.
flows_answered() {
  in_host "$1" /usr/bin/python3 -c "
import socket, sys, time
good = 0
for port in range(20000, 20032):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as flow:
        flow.settimeout(1)
        flow.connect((sys.argv[1], port))
        for attempt in range(5):
            try:
                flow.send(b'x')
                flow.recv(1)
            except ConnectionRefusedError:
                good += 1
                break
            except TimeoutError:
                pass
sys.exit(good != 32)" "$2"
}
# Switches off the kernel's rate limit for ICMP errors.
sysctl -qw net.ipv4.icmp_ratelimit=0
check "every flow through one queue is answered" flows_answered h0 10.0.0.1
check "every flow through two queues is answered" flows_answered h1 10.0.1.1
stop router
is "an orderly stop ends with status 0" "$exit_status" 0
finish
