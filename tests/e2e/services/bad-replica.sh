#!/usr/bin/env bash
# One of three replicas fails every request at once, and later its program stands still. With the policy least it gets
# at most its third while it fails; once it is stuck, the others answer everything.
# shellcheck source=tests/e2e/services/service.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/service.sh"

replica() {
  file_for r "$1" 10.77.2.1
  start_in h2 "$1" "${service[@]}" replica "$work/$1.agent" "$1"
}
# paced NAME TO COUNT
paced() {
  start_in h1 "$1" "${service[@]}" paced "$work/asker.agent" "$2" "$3"
  collect "$1"
  note "$1: $(outcome "$1" tojson)"
}
file_for r teller 10.77.1.1
tell() { start_in h1 teller "$sluice" ask "$(agent "$1")" --file "$work/teller.agent" --data "$2"; }

for name in good1 good2 failing; do replica $name; done
check "three replicas offer the capability" wait_for members least 3
tell failing fail
collect teller
paced begins-to-fail @least 200
paced fails @least 300
is "all errors are the failing replica's own" "$(outcome fails '.errors | keys | join(",")')" "refused: failing"
check "after 2 s it gets at most its third" [ "$(outcome fails .failed)" -le 100 ]
stop failing

replica stuck
check "three replicas offer the other capability" wait_for members work 3
tell stuck hang
check "one of them is stuck" wait_for logged stuck hanging
kill9 teller
paced gets-stuck @work 200
is "the requests that it still accepts go to the others" "$(outcome gets-stuck .answered)" 200
paced is-stuck @work 300
is "after 2 s the others answer all" "$(outcome is-stuck .answered)" 300
kill9 stuck
finish
