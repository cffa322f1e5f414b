#!/usr/bin/env bash
# One of three replicas fails every call to three of its four capabilities, and the circuit breaker ejects it from them.
# One capability is then repaired. The other two are ejected again after each trial, so the checks of an ejection use
# them, and may take any time. A single router and a cluster of three run side by side, because the first ejection
# lasts 30 s.
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/site.sh"

guarded='capabilities:
  - {address: broken, circuit-breaker: true}
  - {address: faulty, circuit-breaker: true}
  - {address: mended, circuit-breaker: true}
  - {address: sound, circuit-breaker: true}'
start_site 3 "$guarded"
start_gateway_router "$guarded
metrics: {listen: '127.0.0.1:9464'}"
cd "$work"
agents=(/usr/bin/python3 "$source_root/tests/e2e/cluster/failing_replica.py")
layouts=(single cluster)
declare -A home=([single]=r [cluster]=r3) begun=()
capabilities=(broken faulty mended sound)

for n in 1 2 3; do
  pass_file "single$n" --offer '**'
  echo "name: $(agent "single$n")" >>"single$n.agent"
  site_file "cluster$n" $n
done
for name in caller crier; do
  pass_file "single-$name"
  site_file "cluster-$name" 1
done
# time_of LAYOUT PATTERN: prints the time of the first matching line in the log of the failing replica's router.
time_of() { date +%s.%N -d "$(grep -Em1 "$2" "${home[$1]}-cp.log" | sed 's/^time=//; s/ .*//')"; }
# since LAYOUT PATTERN: counts the matching calls that have begun since the breaker has acted.
since() { awk -v begun="${begun[$1]}" '$NF > begun + 0' "$1.log" | grep -c "$2" || true; }
has_since() { [ "$(since "$@")" -gt 0 ]; }
first_ejection() { echo "event=replica_ejected service=\"?$2.*/${1}3/.*for_s=30"; }
repair() { wait_for logged "${home[$1]}-cp" "$(first_ejection "$1" mended)" && rm "${1}3.mended"; }
ejected() {
  get_of "$1" '[.candidates[] | select(.ejected > 0) | .name] | join(" ")' capability members "$2" --tenant 1
}
noted() { get_of "$1" '[.problems[] | select(.name == "replica_ejected") | .service] | sort | join(" ")' status; }
# The repaired capability may return at any time.
noted_unrepaired() { noted "$1" | sed 's/ mended//'; }

for name in {single,cluster}{1,2,3}; do start "$name" "${agents[@]}" serve "$name.agent" "${capabilities[@]}"; done
for name in {single,cluster}{1,2,3}; do wait_for logged "$name" serving; done
touch {single,cluster}3.{broken,faulty,mended}
for layout in "${layouts[@]}"; do start "$layout" "${agents[@]}" call "$layout-caller.agent" "${capabilities[@]}"; done
for layout in "${layouts[@]}"; do wait_for logged "$layout" .; done
for layout in "${layouts[@]}"; do start "$layout-repair" repair "$layout"; done

for layout in "${layouts[@]}"; do
  for service in broken faulty mended; do
    check "$layout: the replica is ejected from $service" \
      logged "${home[$layout]}-cp" "$(first_ejection "$layout" $service)"
  done
  begun[$layout]=$(time_of "$layout" "$(first_ejection "$layout" broken)")
  collect "$layout-repair"
done
# A list of replicas, and the status of another router, do not show an ejection during a trial.
for layout in "${layouts[@]}"; do
  becomes "$layout: the list of replicas shows it" "$(agent "${layout}3")" ejected "${home[$layout]}" broken
  is "$layout: so does the status" "$(noted_unrepaired "${home[$layout]}")" 'broken faulty'
  is "$layout: a broadcast still reaches it" "$("${agents[@]}" broadcast "$layout-crier.agent" broken)" \
    "${layout}1 ${layout}2 ${layout}3"
  check "$layout: it keeps its other capability" wait_for has_since "$layout" "^sound ${layout}3"
done
becomes "another router's list names its router" r3 ejected r1 broken
becomes "and its status has the note" 'broken faulty' noted_unrepaired r1

for layout in "${layouts[@]}"; do
  check "$layout: a failed trial doubles the time" \
    wait_for logged "${home[$layout]}-cp" 'event=replica_ejected service="?broken.*for_s=60'
  calls=$(since "$layout" '^broken') failed=$(since "$layout" '^broken failed')
  check "$layout: under 3 % of the calls have failed, including the trial" [ $((100 * failed)) -lt $((3 * calls)) ]
  note "$failed of $calls calls"
done
returned='event=replica_ejection_ended service="?mended.*reason=trial_passed'
for layout in "${layouts[@]}"; do
  check "$layout: the repaired replica returns" logged "${home[$layout]}-cp" "$returned"
  begun[$layout]=$(time_of "$layout" "$returned")
  check "$layout: and gets calls" wait_for has_since "$layout" "^mended ${layout}3"
  is "$layout: its note has gone" "$(noted "${home[$layout]}")" 'broken faulty'
done
becomes "also at another router" 'broken faulty' noted r1
is "the metric counts the ejections that remain" "$(metric sluice_service_ejected_replicas)" '1 1 0 0'

sed -i 's/circuit-breaker: true/circuit-breaker: false/' r.yaml
ask config reload >out
becomes "a reload without the setting ends the ejection" '' ejected r broken
sed -i '/address: sound/d' r2.yaml
ask_of r2 config reload >out
passes_with_note() { ask_of r1 cluster check >out && grep -q "$1" out; }
check "the cluster check notes a router without the setting, and passes" \
  wait_for passes_with_note "r2: the setting 'circuit-breaker' of 'sound' is the default"
finish
