#!/usr/bin/env bash
# Builds the agents' library and its wheel for arm64, and tests them under qemu-user. That does not show errors of
# memory order. It adds arm64 to the architectures of dpkg, so CI runs it by scripts/in-debian.
#   arm64.sh [--totals FILE] [--all]     --all: also the tests in virtual time
set -euo pipefail
# shellcheck source=scripts/lib_tests.sh
. "$(dirname "$0")/../../scripts/lib_tests.sh"

totals=
if [ "${1:-}" = --totals ]; then
  totals=$2
  shift 2
fi
"$root/scripts/install-deps" cache arm64 arm64-test
setup_arm64 agents build-arm64 -Doptimization=1 -Dwerror=true
test_options=(--timeout-multiplier 10)
if [ "${1:-}" = --all ]; then
  build_and_run_tests build-arm64 unit
  build_and_run_tests build-arm64 simulation
else
  folder=tests/unit/include/sdk
  build_targets build-arm64 python-wheel "$folder"/{agent_library_test,agent_session_test,python,toy-router}
  run_tests build-arm64 unit unit agent_library agent_session agent_wheel
fi
report_totals "$totals"
