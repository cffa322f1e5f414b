#!/usr/bin/env bash
# Cards in a virtual machine without an IOMMU: with only the privileges of its unit the dataplane names the remedy, and
# with the drop-in that `sluice setup` chooses there it forwards.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun
# shellcheck source=tests/support/guest_router.sh
. "$source_root/tests/support/guest_router.sh"

ip tuntap add dev wire1 mode tap
ip tuntap add dev wire2 mode tap
{
  echo 'router: {name: r, run-dir: /run/r, state-dir: /run/r/state}'
  echo 'dataplane: {workers: [1], idle: adaptive, huge-pages: on, memory-mb: 384, mbufs: 16384, routes: 16384}'
  echo 'ports:'
  port 1 | sed 's/net_tap1,iface=wire1/0000:00:02.0/'
  port 2 | sed 's/net_tap2,iface=wire2/0000:00:03.0/'
  echo "$tenants"
} >"$work/r.yaml"
echo 'dataplane: {eal-args: [--iova-mode=pa]}' >"$work/physical.yaml"
"$sluice" --json setup --drop-ins --dry-run --config "$work/physical.yaml" |
  jq -j '.changes[].content | select(contains("IOMMU"))' >"$work/drop-in"
like_unit plain-unit
like_unit wider-unit "$work/drop-in"
# In Debian's kernels vfio needs an IOMMU.
guest_modules+=(uio_pci_generic)
install -D /dev/stdin "$work/guest-files/etc/card-driver" <<<uio_pci_generic
make_guest "$work/r.yaml" "$dataplane" "$controlplane" "$sluice"
start_guest -append 'console=ttyS0 quiet intel_iommu=off panic=-1' \
  -netdev tap,id=n1,ifname=wire1,script=no,downscript=no \
  -device e1000e,addr=2,netdev=n1,mac=02:77:00:00:01:01,romfile= \
  -netdev tap,id=n2,ifname=wire2,script=no,downscript=no \
  -device virtio-net-pci,addr=3,netdev=n2,mac=02:77:00:00:01:02,romfile=

check "without the drop-in, the dataplane names the remedy" \
  refused 'CAP_SYS_ADMIN is missing.*sluice setup --drop-ins' guest 'plain-unit sluice-dataplane --config /etc/r.yaml'
guest 'sluice setup --drop-ins --config /etc/r.yaml' >"$work/out"
is "setup writes that drop-in for the dataplane" "$(guest 'cat /etc/systemd/system/sluice-dataplane.*/sluice-*.conf')" \
  "$(<"$work/drop-in")"
is "the only other one waits for the store's directory" \
  "$(guest 'ls -1 /etc/systemd/system/*/*.conf | grep -v /sluice-dataplane')" \
  /etc/systemd/system/sluice-controlplane.service.d/sluice-store.conf
start_program dp 'wider-unit sluice-dataplane' event=started
start_program cp sluice-controlplane event=link_ready
plug 1
plug 2
check "both cards have a link" wait_for gets true '[.dataplane.ports[].link_up] | all' status
check "the router's kernel answers" wait_for in_host h1 ping -q -c 1 -W 5 10.77.1.1
listen_as h2 bob 10.77.2.1 --count 50 --timeout 60
send_as h1 alice 10.77.1.1 bob --count 50 --rate 200 --wait-notices 0.01
collect bob
is "messages cross both cards" "$(report bob .received)" 50
stop_guest
finish
