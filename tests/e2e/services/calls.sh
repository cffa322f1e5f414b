# shellcheck shell=bash
# shellcheck disable=SC2154  # variables of tests/support/netns.sh
# Functions for scenarios with the agents of tests/e2e/services/calls.py. Include tests/e2e/router.sh first.

if [[ $(ldd "$(program libsluice-agent.so.0)") == *san.so* ]]; then
  echo "1..0 # SKIP Python cannot load a sanitized library"
  trap - EXIT
  exit 0
fi
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1

# start_role HOST SHORT ROLE [ARGUMENT...]: starts the agent, with its JSON in $work/SHORT.json.
start_role() {
  # shellcheck disable=SC2016  # for the inner shell
  start_in "$1" "$2" bash -c 'exec "${@:2}" >"$1"' - "$work/$2.json" \
    /usr/bin/python3 "$source_root/tests/e2e/services/calls.py" "$3" "$work/$2.agent" "${@:4}"
}

# start_session HOST SHORT ROLE [ARGUMENT...]: starts an agent of sessions.py, with its JSON in $work/SHORT.json.
start_session() {
  # shellcheck disable=SC2016  # for the inner shell
  start_in "$1" "$2" bash -c 'exec "${@:2}" >"$1"' - "$work/$2.json" \
    /usr/bin/python3 "$source_root/tests/e2e/services/sessions.py" "$3" "$work/$2.agent" "${@:4}"
}

# serving ROUTER COUNT: succeeds if so many agents with the role `serve` offer all their capabilities.
serving() { [ "$(get_of "$1" '.members | length' agent resolve work)" = "$2" ]; }

# end_role SHORT: lets the agent report, and sets $exit_status.
end_role() {
  kill -USR1 "${pid_of[$1]}" || true
  collect "$1"
}
