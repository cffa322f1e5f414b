#!/usr/bin/env bash
# Three replicas, in Python and then in C, are replaced one after the other by SIGTERM while 20 requests are open all
# the time. No request fails. SLUICE_REPLACEMENTS says how many are replaced in each language; default: 3.
# shellcheck source=tests/e2e/services/service.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/service.sh"
replacements=${SLUICE_REPLACEMENTS:-3}

# deploy LANGUAGE COMMAND...
deploy() {
  local language=$1 n first unclean=0
  shift
  for ((n = 1; n <= replacements + 3; ++n)); do
    file_for r "$language$n" 10.77.2.1
    start_in h2 "$language$n" "$@" "$work/$language$n.agent" "$language$n"
    wait_for members work $((n > 3 ? 4 : n))
    if [ $n = 3 ]; then
      start_in h1 asker "${service[@]}" load "$work/asker.agent" @work 20
      for first in 1 2 3; do wait_for logged asker "^first answer of $language$first$"; done
    elif [ $n -gt 3 ]; then
      wait_for logged asker "^first answer of $language$n$"
      stop "$language$((n - 3))" TERM 25
      if [ "$exit_status" != 0 ] || [ -s "$work/$language$((n - 3)).log" ]; then unclean=$((unclean + 1)); fi
    fi
  done
  stop asker
  note "$language, $replacements replaced: $(outcome asker tojson)"
  is "$language: no request fails" "$(outcome asker .failed)" 0
  is "$language: every replica has answered" "$(outcome asker .replicas)" $((replacements + 3))
  is "$language: each ends with status 0, and has dropped nothing" $unclean 0
  for ((n = replacements + 1; n <= replacements + 3; ++n)); do stop "$language$n"; done
  check "$language: the last ones unregister" before_expiry gets 0 '.agents | length' agent list
}

deploy python "${service[@]}" replica
deploy c "$build/tests/unit/include/sdk/replica-agent"
finish
