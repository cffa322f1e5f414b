#!/usr/bin/env bash
# Calls with metadata and a user meet the real library, gateway and jobs daemon of 0.6.0, also when one of them replaces
# the current program in the middle of a call. Each receiver must get the exact payload, and each job must run.
# Build the current programs first, as in `scripts/test jobs-users`.
# shellcheck disable=SC2317  # functions are called by name
# shellcheck source=tests/previous_release/programs.sh
. "$(dirname "$0")/programs.sh"
# shellcheck source=tests/e2e/jobs/jobs.sh
. "$(dirname "$0")/../e2e/jobs/jobs.sh"

mapfile -t new < <(sdk "$source_root" "$build" metadata_agent.py)
mapfile -t old < <(sdk "$previous" "$previous/build" metadata_agent.py)
old_gateway=$previous/build/dataplane/gateway/sluice-gateway
old_jobs=$previous/build/controlplane/jobs/sluice-jobs

# serve PROCESS WHERE CAPABILITY COMMAND...
serve() {
  SLUICE_PASS=$server_pass start "$1" "${@:4}" "$2" serve "work/$3"
  wait_for logged "$1" '^serving'
}
desk() { "${new[@]}" "$work/desk.agent" "$@"; }
# straddle TO PROCESS COMMAND...: pauses the process, begins calls, kills the process and runs the command.
straddle() {
  rm -f "$work/go"
  : >"$work/caller.log"
  start caller "${new[@]}" "$work/desk.agent" straddle "$1" "$work"
  wait_for logged caller '^first context'
  kill -STOP "${pid_of[$2]}"
  touch "$work/go"
  wait_for logged caller '^begun'
  kill9 "$2"
  "${@:3}"
  collect caller 90
}
straddled() { sed -n 's/^then //p' "$work/caller.log"; }
run_old_gateway() { gateway=$old_gateway run_gateway "$1"; }
unknown_payloads() { sed -n 's/^got //p' "$work"/*.log | grep -cvxFf <("${new[@]}" - digests) || true; }

start_jobs_router
pass_file desk --act-for e2e/test/people
pass_file server --offer 'work/*'
server_pass=$(make_pass server --offer 'work/*')
desk_pass=$(make_pass desk --act-for e2e/test/people)
start_gateway current 8443 plain
write_gateway earlier 8444 plain
run_old_gateway earlier

# ---- Receivers and gateways.
serve new-library "$work/server.agent" new-library "${new[@]}"
is "a current receiver gets the context" "$(desk call @work/new-library)" context
serve old-library "$work/server.agent" old-library "${old[@]}"
is "an old library gets only the payload" "$(desk call @work/old-library)" payload
serve old-both "${url_of[earlier]}" old-both "${old[@]}"
is "so does an old client of an old gateway" "$(desk call @work/old-both)" payload
serve new-client "${url_of[earlier]}" new-client "${new[@]}"
is "and a current client of an old gateway" "$(desk call @work/new-client)" payload
serve old-client "${url_of[current]}" old-client "${old[@]}"
is "and an old client of a current gateway" "$(desk call @work/old-client)" payload
is "a current gateway sends an old library only the payload" \
  "$(SLUICE_PASS=$desk_pass "${new[@]}" "${url_of[current]}" call @work/old-library)" payload
is "the options are invalid through an old gateway" \
  "$(SLUICE_PASS=$desk_pass "${new[@]}" "${url_of[earlier]}" call @work/new-library 2>/dev/null)" invalid
is "an old gateway ignores the headers" \
  "$(curl -sS -m 60 "${url_of[earlier]}/any/work/new-library" -d '' -H "Authorization: Bearer $desk_pass" \
    -H 'Sluice-Metadata: k=v' -H 'Sluice-For-User: e2e/test/people/ann')" \
  "$("${new[@]}" - digests | sed -n 1p) payload"

# ---- Jobs.
# shellcheck disable=SC2046  # Each id is an argument.
{
  jobs_daemon=$old_jobs start_jobs j
  is "an old daemon runs jobs without their context" "$(desk results $(desk submit @work/new-library))" payload
  read -ra stored_by_old < <(desk submit @work/upgraded)
  stop j
  start_jobs j
  serve upgraded "$work/server.agent" upgraded "${new[@]}"
  is "a current daemon runs the jobs that it has stored" "$(desk results "${stored_by_old[@]}")" payload
  is "and gives an old library only the payload" "$(desk results $(desk submit @work/old-library))" payload
  is "but a current one the context" "$(desk results $(desk submit @work/new-library))" context
  read -ra stored_by_new < <(desk submit @work/downgraded)
  kill9 j
  jobs_daemon=$old_jobs start_jobs j
  serve downgraded "$work/server.agent" downgraded "${new[@]}"
  is "after a rollback, the old daemon runs stored jobs" "$(desk results "${stored_by_new[@]}")" payload
}

# ---- Rollbacks in the middle of calls.
serve replica "$work/server.agent" rolled "${new[@]}"
straddle @work/rolled replica serve old-replica "$work/server.agent" rolled "${old[@]}"
is "calls to a capability reach the old replica that replaces a current one" "$(straddled)" payload

{ cat "$work/server.agent" && echo 'name: e2e/test/server/named'; } >"$work/named.agent"
serve named "$work/named.agent" named "${new[@]}"
straddle e2e/test/server/named named serve old-named "$work/named.agent" named "${old[@]}"
is "calls to a name reach the old program that replaces a current one" "$(straddled)" payload

serve client "${url_of[current]}" client "${new[@]}"
straddle @work/client current run_old_gateway current
is "calls reach a client whose gateway is rolled back" "$(straddled)" payload

is "no handler has seen a payload that was not sent" "$(unknown_payloads)" 0
finish
