#!/usr/bin/env bash
# Debian 13 in a few minutes, from Debian 12: builds the programs that use DPDK in a root of Debian 13, with its
# compiler and not optimised, and runs scenarios with them there. The control plane and the command would take three
# times as long, so they are borrowed from a build directory out here. .ci/run --all runs all tests in that root.
#   debian13.sh [--totals FILE] [BUILD]     default: build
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

prepare() {
  "$root/scripts/install-deps" run build cache scenarios
  setup_build build-gcc -Doptimization=0 -Dwerror=true -Dtests=false -Dbenchmarks=false
  build_targets build-gcc dataplane/sluice-dataplane dataplane/sluice-rules dataplane/sluice-loadtest
}

build_and_run() {
  local scenario
  prepare
  cp -r "$root/build-borrowed/controlplane" "$root/build-gcc/"
  for scenario in "${scenarios[@]}"; do
    SLUICE_BUILD=$root/build-gcc count_case "Debian 13 $scenario" timeout 300 bash "$root/tests/e2e/$scenario.sh"
  done
}

totals=
if [ "${1:-}" = --totals ]; then
  totals=$2
  shift 2
fi
if [ "${1:-}" = --inside ]; then
  build_and_run
  report_totals "$totals"
else
  [ "$(this_system)" = "debian 12" ] || die "this is $(this_system); the programs are borrowed from Debian 12"
  "$root/scripts/install-deps" root
  borrow "${1:-$root/build}"
  exec "$root/scripts/in-debian" 13 "$root/tests/platforms/debian13.sh" --totals "$totals" --inside
fi
