#!/usr/bin/env bash
# Three A2A servers offer a capability through bridges. Under each policy, calls about a task reach its server, also
# through another bridge, and also while that server is drained.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
write_router r <<<"$two_ports"
start_router r 1 2
for name in a b c drained asker second watcher; do file_for r "$name" 10.77.1.1; done
for policy in turn least hash range; do ask capability add "$policy" --tenant 1 --policy "$policy" >"$work/out"; done
reaches() { in_host h1 env AGENT_FILES="$work" /usr/bin/python3 -B "$source_root/tests/e2e/services/a2a_policies.py" \
  "$source_root" "$build" "$@"; }
check "calls reach the server of their task under every policy" reaches -k every_policy
check "a drained server gets no new work, but the calls about its tasks" reaches -k drained
finish
