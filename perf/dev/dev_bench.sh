#!/usr/bin/env bash
# Measures `sluice dev` for the user nobody, on one core. Prints one JSON object per result, for scripts/bench. Needs
# root; runs in namespaces of its own.
#
#   --smoke    a quick run; its figures are meaningless
#
#   ready      from the start of `sluice dev -- COMMAND` to that of COMMAND
#   whole      from its start to its end, with a COMMAND that ends at once
#   memory     of all its processes; shared pages count once (PSS)
#   idle       their processor time without a message
runs=15 seconds=10
case ${1:-} in
  '') ;;
  --smoke) runs=1 seconds=1 ;;
  --help) sed -n '2,/^runs=/s/^# \{0,1\}//p' "$0" && exit ;;
  *) echo "unknown option $1; see --help" >&2 && exit 2 ;;
esac
# shellcheck source=tests/e2e/dev/user.sh
. "$(dirname "$0")/../../tests/e2e/dev/user.sh"
exec 3>&1 1>&2

# result NAME UNIT <VALUES
result() {
  jq -sc --arg name "$1" --arg unit "$2" 'sort | {name: $name, params: {}, unit: $unit,
    min: .[0], median: .[length / 2 | floor], max: .[-1], runs: length}' >&3
}
processor_ns() {
  for pid in $(pgrep -u nobody); do cat "/proc/$pid"/task/*/schedstat; done | awk '{ns += $1} END {printf "%.0f", ns}'
}

for _ in $(seq "$runs"); do
  began=$(now_ms)
  ready=$("${as_user[@]}" sluice dev -- date +%s%3N)
  echo "$((ready - began)) $(($(now_ms) - began))"
done >"$work/times"
cut -d' ' -f1 "$work/times" | result ready ms
cut -d' ' -f2 "$work/times" | result whole ms

start dev "${as_user[@]}" sluice dev
"${as_user[@]}" sluice dev --env --timeout 60 >/dev/null
for _ in 1 2 3; do
  before=$(processor_ns)
  sleep "$seconds"
  jq -n "($(processor_ns) - $before) / $seconds / 1e7"
done | result idle '% of a core'
memory_mb | result memory MB
finish
