# shellcheck shell=bash
# shellcheck disable=SC2154  # variables come from router.sh
# Functions that speak the jobs protocol directly, so that no SDK or gateway rejects a request before the daemon does.
# WHO stands for the credentials file $work/WHO.agent.

# issue WHO SERVICE [OPTION...]: writes a pass for e2e/test/SERVICE. $tenant and $via override its tenant and port.
issue() {
  ask pass create "e2e/test/$2" --tenant "${tenant:-1}" --router "${via:-/run/r/local/local}" --file "$work/$1.agent" \
    "${@:3}" >"$work/out" 2>&1
}
# operation WHO LINE [OPTION...]: prints the daemon's reply. The payload is $payload.
operation() { "$sluice" ask @sluice/jobs --file "$work/$1.agent" --data "$2"$'\n'"${payload:-}" "${@:3}"; }
field() { sed -n 1p | tr '&' '\n' | sed -n "s/^$1=//p" | sed 's/%20/ /g'; }
# submit WHO DESTINATION[&FIELD=VALUE]... [OPTION...]: prints the job's id.
submit() { operation "$1" "op=submit&key=$SRANDOM&to=$2" "${@:3}" | field id; }
# outcome WHO ID: waits for the job's end, and prints its result, or its state and error.
outcome() {
  wait_for has_ended "$@" >&2
  if [ "$(field state <"$work/reply")" = "done" ]; then
    tail -n +2 "$work/reply"
  else
    echo "$(field state <"$work/reply"): $(field error <"$work/reply")"
  fi
}
has_ended() {
  payload='' operation "$1" "op=result&id=$2&wait=2" >"$work/reply" &&
    grep -E 'state=(done|failed|cancelled)' "$work/reply"
}
run_job() { outcome "$1" "$(submit "$@")"; }
state_of() { operation "$1" "op=status&id=$2" | field state; }
