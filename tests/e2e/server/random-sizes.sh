#!/usr/bin/env bash
# Every configuration that `sluice-dataplane --check` accepts must start. Each seed chooses the NUMA nodes, workers,
# ports, queues, descriptors, MTU and routes. Even seeds use automatic sizes, and odd seeds use the smallest sizes that
# the check accepts. For a longer run: SLUICE_SEEDS="$(seq 100)" bash tests/e2e/server/random-sizes.sh
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"
needs root tun

# pick VARIABLE VALUE...: uses its own generator, because $RANDOM differs between versions of bash.
pick() {
  state=$(((state * 1103515245 + 12345) % 2147483648))
  printf -v "$1" %s "${@:2+(state >> 16) % ($# - 1):1}"
}
# configure MBUFS MEMORY: spreads the workers over the nodes.
configure() {
  local step=$((64 / workers))
  write_router r "workers: [$(seq -s, 8 "$step" $((7 + step * workers)))]" "mbufs: $1" "memory-mb: $2" \
    "routes: $routes" 'idle-sleep-us: 100000' <<<"hold: {total: 512}"$'\n'"ports: [$ports]"
}
findings() { "$dataplane" --check --config "$work/r.yaml" || true; }

declare nodes workers routes count queues descriptors mtu
for seed in ${SLUICE_SEEDS:-5 12 27}; do
  state=$((seed * 2654435761 % 2147483648))
  pick nodes 1 1 2 4
  pick workers 1 3 8 16 32 64
  pick routes 1024 131072 1010000
  pick count 1 1 2 3
  ports='{name: local, device: local, addresses: [169.254.1.1/24]}'
  what="seed $seed: $nodes nodes, $workers workers, $routes routes"
  for ((n = 0; n < count; n++)); do
    pick queues "$workers" 1 $(((3 * workers + 3) / 4))
    pick descriptors 64 256 1024 4096
    pick mtu 1500 1500 1500 3000 4000 9000
    ports+=", {name: p$n, device: 'net_null$n,no-rx=1', rx-queues: $queues, descriptors: $descriptors, mtu: $mtu}"
    what+=", $queues x $descriptors at MTU $mtu"
  done
  simulate_cores 72 "$nodes"
  configure auto auto
  if ((seed % 2)); then
    mbufs=$(findings | grep -oP 'buffers: \K\d+')
    configure "$mbufs" 64
    configure "$mbufs" "$(findings | grep -oP '\d+(?= MiB needed for)' || echo 64)"
  fi
  needed=$(findings | grep -oP '\d+(?= MiB needed)')
  if ((needed > ${SLUICE_MAX_MB:-4096})); then
    note "$what: left out, because $needed MiB exceed SLUICE_MAX_MB"
    continue
  fi
  check "$what: is accepted, with $needed MiB" "$dataplane" --check --config "$work/r.yaml"
  start_router r # the route table is created when the control plane connects
  check "and starts without an error" not grep level=error "$work"/r-{dp,cp}.log
  stop r-cp
  stop r-dp
done
finish
