#!/usr/bin/env bash
# A router with network cards in a virtual machine: DPDK uses an Intel card (igb where QEMU has it, or else e1000e) and
# a virtio card, with two queues each, through vfio-pci behind a virtual IOMMU, with huge pages. Tests the real drivers
# with agents on both wires: binding, DMA through the IOMMU, queues, link state, a replacement of the dataplane, an
# orderly stop, and a start after kill -9. The dataplane has only the capabilities and system calls of its unit.
# shellcheck source=tests/e2e/router.sh disable=SC2317,SC2016  # functions are called by name; the guest expands
. "$(dirname "$0")/router.sh"
needs root tun
# shellcheck source=tests/support/guest_router.sh
. "$source_root/tests/support/guest_router.sh"

model=e1000e driver=net_e1000_em
if qemu_has igb; then model=igb driver=net_e1000_igb; fi
note "QEMU $(qemu_release), with the card $model"
intel=0000:00:02.0
virtio=0000:00:03.0
ip tuntap add dev wire1 mode tap
ip tuntap add dev wire2 mode tap multi_queue
{
  echo 'router: {name: r, run-dir: /run/r, state-dir: /run/r/state}'
  echo 'dataplane: {workers: [0, 1], idle: adaptive, huge-pages: on, memory-mb: 384, mbufs: 16384, routes: 16384}'
  echo 'ports:'
  port 1 | sed "s/net_tap1,iface=wire1/$intel/"
  port 2 | sed "s/net_tap2,iface=wire2/$virtio/"
  echo "$tenants"
} >"$work/r.yaml"
like_unit like-unit
make_guest "$work/r.yaml" "$dataplane" "$controlplane" "$sluice"
start_guest -monitor "unix:$work/monitor.sock,server=on,wait=off" \
  -netdev tap,id=n1,ifname=wire1,script=no,downscript=no \
  -device "$model,id=card1,addr=2,netdev=n1,mac=02:77:00:00:01:01,romfile=" \
  -netdev tap,id=n2,ifname=wire2,script=no,downscript=no,queues=2 \
  -device virtio-net-pci,id=card2,addr=3,netdev=n2,mac=02:77:00:00:01:02,mq=on,vectors=6,romfile=,$virtual_iommu
monitor() {
  /usr/bin/python3 -c 'import socket, sys, time
with socket.socket(socket.AF_UNIX) as s:
    s.connect(sys.argv[1]); s.sendall(sys.argv[2].encode() + b"\n"); time.sleep(0.5)' "$work/monitor.sock" "$1"
}

start_program dp 'env NOTIFY_SOCKET=/run/notify like-unit sluice-dataplane' event=started
start_program cp sluice-controlplane event=link_ready
plug 1
plug 2
is "the link is ready" "$(get .link.state status)" ready
is "the dataplane is confined" "$(guest 'grep -E "^(CapEff|Seccomp):" /proc/$(cat /run/dp.pid)/status' | xargs)" \
  "CapEff: 0000000000007000 Seccomp: 2"
is "the cards have the expected drivers" \
  "$(get '[.dataplane.ports[].driver] | join(" ")' status)" "$driver net_virtio"
is "each card has a queue for each worker" "$(get '[.dataplane.ports[].rx_queues] | join(" ")' status)" "2 2"
# QEMU 7.2 offers VAES but computes wrong results, which the hash must detect. QEMU 10 computes it correctly.
if [ "$(qemu_release)" -lt 8 ]; then hash=aesni; else hash=vaes256; fi
is "the hash uses VAES only where it works" "$(get .dataplane.hash_implementation status)" "$hash"
is "the workers know the layout of this DPDK's hash table" "$(get .dataplane.lookups status)" direct
is "the router uses both cards" "$(get '[.dataplane.ports[].device] | join(" ")' status)" "$intel $virtio"
link_is() { gets "$2" ".dataplane.ports[] | select(.name == \"$1\") | .link_up" status; }
check "the Intel card has a link" wait_for link_is p1 true
check "the virtio card has a link" wait_for link_is p2 true
buffers=$(mbufs_free)
check "the router's kernel answers on the Intel card" in_host h1 ping -q -c 3 -i 0.5 -W 60 10.77.1.1
check "the router's kernel answers on the virtio card, over IPv6" in_host h2 ping -q -c 3 -i 0.5 -W 60 fd77:2::1

number=0
# forward TEXT FROM-HOST FROM-ADDRESS TO-HOST TO-ADDRESS
forward() {
  local from to
  number=$((number + 1))
  from=from$number to=to$number
  listen_as "$4" "$to" "$5" --count 300 --timeout 60
  send_as "$2" "$from" "$3" "$to" --count 300 --rate 1000 --size 200 --wait-notices 0.01
  collect "$to"
  is "$1: delivered, lost, reordered" "$(report "$to" '"\(.received) \(.lost) \(.reordered)"')" "300 0 0"
}
forward "Intel to virtio" h1 10.77.1.1 h2 10.77.2.1
forward "virtio to Intel, IPv6 to IPv4" h2 '[fd77:2::1]' h1 10.77.1.1

monitor "set_link card1 off"
check "a link that goes down is noticed" wait_for link_is p1 false
monitor "set_link card1 on"
check "a link that comes back is noticed" wait_for link_is p1 true

commit() { ask config "$@" >"$work/out" && ask config commit; }
rejects() { refused "$1" commit "${@:2}" && ask config discard; }
check "the Intel driver sets pause frames" commit set ports.p1.pause off
becomes "and reports them" off get '.ports[0].nics[0].pause' port show p1
check "it lacks FEC" rejects "$driver does not support 'fec: rs'" set ports.p1.fec rs
check "virtio lacks pause frames" rejects "net_virtio does not support 'pause: on'" set ports.p2.pause on
for n in 1 2; do
  check "p$n has driver counters" grep -E 'rx_good_packets +[1-9]' <(ask port show "p$n")
  check "p$n is disabled" ask port disable "p$n"
  # lint: allow limit: no reply is expected
  check "and does not answer" not in_host "h$n" ping -c 1 -W 1 "10.77.$n.1"
  check "p$n is enabled" ask port enable "p$n"
  start_in "h$n" pings ping -q -i 0.2 "10.77.$n.1"
  is "and a capture records its replies" \
    "$(get .captured port capture "p$n" 'icmp[0] = 0' -c 3 -w /run/replies.pcapng)" 3
  stop pings
done

# The new dataplane opens the cards when the old one has closed them. Both need huge pages meanwhile.
guest 'echo 448 >/proc/sys/vm/nr_hugepages'
before=$(get .dataplane.pid status)
check "the dataplane is replaced" ask dataplane replace
guest "echo $(get .dataplane.pid status) >/run/dp.pid"
check "by another process" test "$before" != "$(get .dataplane.pid status)"
check "the Intel card has a link again" wait_for link_is p1 true
check "the virtio card has a link again" wait_for link_is p2 true
is "and uses them as before" "$(get '[.dataplane.ports[] | "\(.driver) \(.rx_queues)"] | join(", ")' status)" \
  "$driver 2, net_virtio 2"
buffers=$(mbufs_free)
forward "after the replacement" h1 10.77.1.1 h2 10.77.2.1

# The cards can be used again after a process was killed without releasing them.
guest 'kill -9 $(cat /run/dp.pid)'
start_program dp 'like-unit sluice-dataplane' 'event=started.*'
wait_ready r
forward "after kill -9 of the dataplane" h1 10.77.1.1 h2 10.77.2.1
check "every message is accounted for" wait_for accounted
check "no buffer is lost" wait_for no_leak "$buffers" 1200

guest 'kill $(cat /run/cp.pid) $(cat /run/dp.pid)'
gone() { guest '! kill -0 $(cat /run/dp.pid) 2>/dev/null' 20; }
check "both processes stop" wait_for gone
check "the dataplane logs the stop" guest_logged dp 'event=stopped'
stop_guest
finish
