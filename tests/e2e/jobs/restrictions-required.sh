#!/usr/bin/env bash
# Runs restrictions.sh with `seal: required`.
export SLUICE_SEALED=1
# shellcheck source=tests/e2e/jobs/restrictions.sh
. "$(dirname "$0")/restrictions.sh"
