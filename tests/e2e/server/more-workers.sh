#!/usr/bin/env bash
# A router from `sluice setup` gets another port and then more workers, without manual sizing. To try other numbers:
# SLUICE_GROWTH='32 64' bash tests/e2e/server/more-workers.sh
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun

read -r before after <<<"${SLUICE_GROWTH:-8 16}"
simulate_cores 72 1
for folder in /var/lib /var/log; do mount -t tmpfs tmpfs "$folder"; done
ln -s /var/log/sluice-{dataplane,controlplane}.log "$work/"
ask_of() { "$sluice" --config "$work/sluice.yaml" "${@:2}"; }

check "setup starts $before workers" ask setup --workers "2-$((before + 1))" --port a=net_null0,no-rx=1,10.0.1.1/24
ask config add ports.b device=net_null1,no-rx=1 addresses=10.0.2.1/24 >"$work/out"
is "another port needs no restart" "$(get '[.differences[].live] | all' config commit)" true

ask config set dataplane.workers 40-79 >"$work/out" 2>&1
check "workers without cores are rejected" refused 'has no cores 72-79; choose .* from 0-71' ask config commit
ask config set dataplane.workers 2-65 >"$work/out"
ask config set ports.b.descriptors 32768 >"$work/out"
sed '1c MemTotal: 8388608 kB' /proc/meminfo >"$work/meminfo"
mount --bind "$work/meminfo" /proc/meminfo
check "sizes beyond the machine's memory are rejected" refused 'has only 8192 MiB' ask config commit
ask config delete ports.b.descriptors >"$work/out"
ask config set dataplane.workers "2-$((after + 1))" >"$work/out"
check "one commit is enough for $after workers" ask config commit
ask setup --undo >"$work/out"
check "the router restarts" ask setup
is "with all workers" "$(get '.dataplane.workers | length' status)" "$after"
check "and stops" ask setup --undo
finish
