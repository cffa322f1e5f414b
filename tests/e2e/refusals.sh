#!/usr/bin/env bash
# A process that cannot start must report the reason and a remedy, exit with status 1, and not disturb running
# processes. (tests/integration/dataplane/refusals.sh tests the reasons on the machine one by one.)
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
needs tun

changed() { sed "$1" "$work/r.yaml" >"$work/changed.yaml"; }

write_router r <<<"$two_ports"
changed "s/workers: .*/workers: [77]/"
check "no such core" refused 'no core 77.*dataplane\.workers' "$dataplane" --config "$work/changed.yaml"
changed "s/net_tap1,iface=wire1/0000:ff:1f.7/; s/net_tap2,iface=wire2/0000:ff:1f.6/"
check "no such device" refused 'no PCI device 0000:ff:1f\.7' "$dataplane" --config "$work/changed.yaml"
changed "s/mbufs: .*/mbufs: 1048576/; s/memory-mb: auto/memory-mb: 512/"
check "memory-mb too small" refused 'MiB needed.*dataplane\.memory-mb' \
  "$dataplane" --config "$work/changed.yaml"
changed "s/memory-mb: .*/memory-mb: 900000/; s/mbufs: .*/mbufs: 16000000/"
check "more memory than the machine has" refused 'MiB needed, [0-9]+ MiB available' \
  "$dataplane" --config "$work/changed.yaml"
for program in "$dataplane" "$controlplane"; do
  name=$(basename "$program")
  check "$name: no configuration" refused '/nowhere\.yaml' "$program" --config /nowhere.yaml
  check "$name: a directory as configuration" refused "$work" "$program" --config "$work"
  head -c 2000 /bin/ls >"$work/binary.yaml"
  check "$name: a binary file as configuration" refused 'binary\.yaml' "$program" --config "$work/binary.yaml"
  changed "s/burst: 1/&/; s/idle: adaptive/idle: sometimes/"
  check "$name: an error with line and column" refused "changed\.yaml:4:9: dataplane\.idle" \
    "$program" --config "$work/changed.yaml"
done

start_router r 1 2
instance=$(get .dataplane.instance status)
check "a second dataplane on the same run-dir" refused 'already|another|second' "$dataplane" --config "$work/r.yaml"
check "a second control plane" refused 'already|another|second|running' "$controlplane" --config "$work/r.yaml"
changed 's|state-dir: [^}]*|state-dir: /run/other|'
check "a second control plane with another state-dir" refused 'already|another|second|running' \
  "$controlplane" --config "$work/changed.yaml"
check "the first processes still work" is_ready r
is "the first dataplane has not restarted" "$(get .dataplane.instance status)" "$instance"
check "messages are delivered" ping_as h1 alice 10.77.1.1 router/r --count 3 --timeout 60

# This control plane connects through the run-dir, but does not see the host interfaces.
stop r-cp
host elsewhere
start_in elsewhere r-cp "$controlplane" --config "$work/r.yaml"
check "a control plane in another network namespace logs the reason" poll logged r-cp \
  'event=host_interface_missing port=.*remedy="run both processes in one network namespace'
finish
