#!/usr/bin/env bash
# scripts/lib.sh on a tiny project: the number of jobs in a container, and build directories that cannot be reused.
# shellcheck source=tests/support/netns.sh disable=SC2016,SC2317  # for inner shells; called by name
. "$(dirname "$0")/../../support/netns.sh"

mkdir -p "$work/clone/scripts"
cp "$source_root"/scripts/lib{,_tests}.sh "$work/clone/scripts"
echo "project('tiny')" >"$work/clone/meson.build"
# in_clone NAME CODE
in_clone() { bash -euo pipefail -c '. "$1/scripts/lib_tests.sh"; eval "$2"' - "$work/$1" "$2"; }

# jobs_with FILE=CONTENT...: on a host with 64 CPUs and 500 GB.
jobs_with() {
  local file
  mount -t tmpfs tmpfs /sys/fs/cgroup
  mkdir /sys/fs/cgroup/{cpu,memory}
  for file in "$@"; do echo "${file#*=}" >"/sys/fs/cgroup/${file%=*}"; done
  in_clone clone 'nproc() { echo 64; }; build_jobs'
}
echo 'MemAvailable: 500000000 kB' >"$work/meminfo"
mount --bind "$work/meminfo" /proc/meminfo
is "no cgroup" "$(jobs_with)" 64
is "no limits" "$(jobs_with memory.max=max 'cpu.max=max 100000')" 64
is "a CPU quota" "$(jobs_with 'cpu.max=250000 100000')" 3
is "a memory limit" "$(jobs_with memory.max=$((8 << 30)))" 3
is "at least one job" "$(jobs_with memory/memory.limit_in_bytes=$((1 << 30)))" 1
is "a quota in cgroup v1" "$(jobs_with cpu/cpu.cfs_quota_us=200000 cpu/cpu.cfs_period_us=100000)" 2
is "no limits in cgroup v1" "$(jobs_with cpu/cpu.cfs_quota_us=-1 memory/memory.limit_in_bytes=9223372036854771712)" 64
umount /proc/meminfo

in_clone clone 'setup_build build' >"$work/setup.log"
cp -a "$work/clone" "$work/copy"
in_clone copy 'setup_build build' >"$work/setup.log"
is "a copied clone builds its own sources" \
  "$(query .directories.source "$work/copy/build/meson-info/meson-info.json")" "$work/copy"
rm "$work/copy/build/meson-private/coredata.dat"
check "an interrupted configuration is repeated" in_clone copy 'setup_build build'
mount --bind -o ro "$work/copy/build" "$work/copy/build"
check "an unwritable directory is named" grep 'cannot write to' <<<"$(in_clone copy 'setup_build build' 2>&1)"
is "caches need no home directory" \
  "$(XDG_CACHE_HOME='' HOME=/nonexistent in_clone copy 'echo "$XDG_CACHE_HOME"')" "$work/copy/.cache"

totals() { SLUICE_MAY_SKIP=$1 in_clone clone 'passed=1; skip_case "a: no TUN"; report_totals ""' | tail -n 1; }
is "a skipped test is counted" "$(totals 1)" '1 passed, 0 failed, 1 skipped'
is "and fails in CI" "$(totals 0)" '1 passed, 1 failed'
finish
