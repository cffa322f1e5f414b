#!/usr/bin/env bash
# Runs jobs-expiry.sh with PostgreSQL.
export ENGINE=postgres
# shellcheck source=tests/e2e/jobs/jobs-expiry.sh
. "$(dirname "$0")/jobs-expiry.sh"
