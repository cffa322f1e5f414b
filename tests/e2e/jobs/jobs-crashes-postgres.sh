#!/usr/bin/env bash
# Runs jobs-crashes.sh with PostgreSQL.
export ENGINE=postgres
# shellcheck source=tests/e2e/jobs/jobs-crashes.sh
. "$(dirname "$0")/jobs-crashes.sh"
