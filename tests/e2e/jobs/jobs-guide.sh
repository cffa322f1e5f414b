#!/usr/bin/env bash
# Runs the examples of config/manual/services/jobs.md that need only `sluice dev`.
# shellcheck source=tests/e2e/sdk/user.sh
. "$(dirname "$0")/../sdk/user.sh"

ln -s "$(program sluice-jobs)" "$work/bin"
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python
take_blocks services/jobs.md
save "${blocks[0]}"
is "the Python example prints what the page shows" "$(sluice dev -- python3 report.py 2>"$work/dev.log")" \
  "$(<"${blocks[1]}")"
is "the command and curl each submit a job" \
  "$(sluice dev -- bash -e "${blocks[2]}" 2>"$work/dev.log" | grep -c waiting)" 2
# systemd turns two dollar signs into one.
timer=$(sed -n 's/^ExecStart=//p' "${blocks[@]}" | sed 's/[$][$]/$/; s/--file [^ ]*//')
is "the timer's command puts the date into the key" \
  "$(sluice dev -- sh -c "$timer && sluice job list --json" 2>"$work/dev.log" | grep -cE '"report-[0-9-]{10}"')" 1
finish
