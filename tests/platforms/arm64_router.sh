#!/usr/bin/env bash
# Cross-compiles all programs for arm64, and runs the unit and golden tests that are written in C++ under qemu-user.
# That does not show errors of memory order. The other unit tests use this machine's Python or Node.js; see arm64.sh.
#   arm64_router.sh [--totals FILE]
set -euo pipefail
# shellcheck source=scripts/lib_tests.sh
. "$(dirname "$0")/../../scripts/lib_tests.sh"

totals=
[ "${1:-}" != --totals ] || totals=$2
dir='build-arm64-router'

"$root/scripts/install-deps" run build test arm64-router
emulate_arm64  # Some tests start other programs.
export QEMU_LD_PREFIX=$arm64_sysroot
setup_arm64 router "$dir"
GTEST_FILTER=-$(grep -v '^#' "$root/tests/platforms/arm64_exclusions.list" | paste -sd :)
export GTEST_FILTER
test_options=(--timeout-multiplier 20)
build_and_run_tests "$dir" 'unit golden' --compiled
report_totals "$totals"
