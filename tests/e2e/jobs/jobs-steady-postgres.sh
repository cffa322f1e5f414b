#!/usr/bin/env bash
# Runs jobs-steady.sh with PostgreSQL.
export ENGINE=postgres
# shellcheck source=tests/e2e/jobs/jobs-steady.sh
. "$(dirname "$0")/jobs-steady.sh"
