#!/usr/bin/env bash
# Every block of code in config/manual/tutorial.md, in order and in one shell, with the output that the page shows.
# shellcheck source=tests/e2e/sdk/user.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/user.sh"

library=$(dirname "$(program libsluice-agent.so.0)")
export LD_LIBRARY_PATH=$library PYTHONPATH=$source_root/include/sdk/python

# shellcheck source=/dev/null
run_commands() { . "$commands" >"$commands.out"; }

# Rates and times differ from run to run, and with them the order of the rows.
services_in() { awk 'NR == 1 {$1 = $1; print} $1 ~ /^shop\/[a-z]+$/ {print $1, $2, $4, $NF}' "$1" | sort; }
lists_services() { run_commands && diff <(services_in "$commands.out") <(services_in "$1"); }

take_blocks tutorial.md
for block in "${blocks[@]}"; do
  name="block ${block##*/}"
  if [[ $block == *.python ]]; then
    check "$name names its file" save "$block"
  elif [[ $block == *.sh ]]; then
    commands=$block
    check "$name succeeds" run_commands
  elif grep -q '^SERVICE ' "$block"; then
    check "$name has the columns and services of the real list" wait_for lists_services "$block"
  else
    is "$name is the real output" "$(cat "$commands.out")" "$(cat "$block")"
  fi
done

# shellcheck disable=SC2046  # one word for each job
kill $(jobs -pr)
check "stopping the jobs leaves no router" wait_for not pgrep -f 'sluice-(dataplane|controlplane|gateway)'
finish
