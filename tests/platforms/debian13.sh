#!/usr/bin/env bash
# Debian 13 in a few minutes, from Debian 12: builds the programs that use DPDK in a root of Debian 13, with its
# compiler and not optimised, and runs scenarios with them there. The control plane and the command would take three
# times as long, so they are borrowed from a build directory out here. .ci/run --all runs all tests in that root.
#   debian13.sh [--totals FILE] [--current-dpdk] [BUILD]     default: build
# --current-dpdk uses DPDK 25.11 or later from a prefix, while Debian 13's own DPDK stays installed.
set -euo pipefail
# shellcheck source=scripts/lib_tests.sh
. "$(dirname "$0")/../../scripts/lib_tests.sh"

# What differs between releases of DPDK: loading drivers at the start and later, rings, the hash table, TAP's link.
scenarios=(quickstart ports-live wire-down dataplane-restart dataplane-replace-devices)
borrowed=(controlplane/sluice-controlplane controlplane/cli/sluice)

# borrow BUILD: copies the programs, and their libraries except those of glibc and gcc, whose newer releases serve.
borrow() {
  local to=$root/build-debian-13/build-borrowed program
  rm -rf "$to"
  mkdir -p "$to/lib"
  for program in "${borrowed[@]}"; do
    install -D "$1/$program" "$to/$program"
    ldd "$1/$program" | awk '/=> \// && $1 !~ /^lib(c|m|resolv|stdc\+\+|gcc_s)\.so/ {print $3}' |
      xargs cp -L -t "$to/lib"
    patchelf --force-rpath --set-rpath "$root/build-borrowed/lib" "$to/$program"
  done
  ln -s "$root/controlplane/cli/console/pages" "$to/controlplane/cli/console-pages"
}

use_current_dpdk() {
  export LD_LIBRARY_PATH=$root/$prefix/usr/lib/x86_64-linux-gnu
  # The path of the drivers is compiled into DPDK. It contains the ABI version, so the system's drivers stay in place.
  ln -sf "$LD_LIBRARY_PATH"/dpdk/pmds-* /usr/lib/x86_64-linux-gnu/dpdk/
  build='build-current-dpdk'
  options+=(--pkg-config-path "$LD_LIBRARY_PATH/pkgconfig")
  label="DPDK $(PKG_CONFIG_PATH=$LD_LIBRARY_PATH/pkgconfig pkg-config --modversion 'libdpdk >= 25.11')"
}

# Succeeds if all DPDK headers and libraries of the dataplane come from the prefix, and prints those that do not.
uses_only_prefix() {
  { ninja -C "$root/$build" -t deps; ldd "$root/$build/dataplane/sluice-dataplane"; } |
    awk -v own="$prefix/" '/\/(lib)?rte_/ {if (index($0, own)) found++; else {print; foreign++}}
      END {exit !(found && !foreign)}'
}

build_and_run() {
  local scenario build=build-gcc label="Debian 13"
  local options=(-Doptimization=0 -Dwerror=true -Dtests=false -Dbenchmarks=false)
  "$root/scripts/install-deps" run build cache scenarios
  [ -z "$prefix" ] || use_current_dpdk
  setup_build "$build" "${options[@]}"
  build_targets "$build" dataplane/sluice-dataplane dataplane/sluice-rules dataplane/sluice-loadtest
  [ -z "$prefix" ] || uses_only_prefix || fail_case "the dataplane uses files of the system's DPDK"
  cp -r "$root/build-borrowed/controlplane" "$root/$build/"
  for scenario in "${scenarios[@]}"; do
    SLUICE_BUILD=$root/$build count_case "$label $scenario" timeout 300 bash "$root/tests/e2e/$scenario.sh"
  done
}

totals=
if [ "${1:-}" = --totals ]; then
  totals=$2
  shift 2
fi
prefix=
if [ "${1:-}" = --current-dpdk ]; then
  prefix='build-dpdk-prefix'
  shift
fi
if [ "${1:-}" = --inside ]; then
  build_and_run
  report_totals "$totals"
else
  [[ $(this_system) == debian\ 1[23] ]] || die "this is $(this_system); the programs are borrowed from Debian 12 or 13"
  "$root/scripts/install-deps" root
  borrow "${1:-$root/build}"
  [ -z "$prefix" ] || "$root/tests/platforms/current_dpdk.sh" "$root/build-debian-13/$prefix"
  exec "$root/scripts/in-debian" 13 "$root/tests/platforms/debian13.sh" --totals "$totals" \
    ${prefix:+--current-dpdk} --inside
fi
