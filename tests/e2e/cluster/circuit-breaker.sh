#!/usr/bin/env bash
# One of three replicas fails every call to two of its three capabilities, and the circuit breaker ejects it from them.
# One capability is then repaired. A single router and a cluster of three run side by side, because the first ejection
# lasts 30 s.
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/site.sh"

guarded='capabilities:
  - {address: broken, circuit-breaker: true}
  - {address: mended, circuit-breaker: true}
  - {address: sound, circuit-breaker: true}'
start_site 3 "$guarded"
start_gateway_router "$guarded
metrics: {listen: '127.0.0.1:9464'}"
cd "$work"
agents=(/usr/bin/python3 "$source_root/tests/e2e/cluster/failing_replica.py")
layouts=(single cluster)
declare -A home=([single]=r [cluster]=r3) lines=()

for n in 1 2 3; do
  pass_file "single$n" --offer '**'
  echo "name: $(agent "single$n")" >>"single$n.agent"
  site_file "cluster$n" $n
done
for name in caller crier; do
  pass_file "single-$name"
  site_file "cluster-$name" 1
done
for name in {single,cluster}{1,2,3}; do start "$name" "${agents[@]}" serve "$name.agent" broken mended sound; done
for name in {single,cluster}{1,2,3}; do wait_for logged "$name" serving; done
touch {single,cluster}3.{broken,mended}
for layout in "${layouts[@]}"; do start "$layout" "${agents[@]}" call "$layout-caller.agent" broken mended sound; done

# since LAYOUT PATTERN: counts the matching calls since the breaker has acted.
since() { tail -n "+${lines[$1]}" "$1.log" | grep -c "$2" || true; }
has_since() { [ "$(since "$@")" -gt 0 ]; }
ejected() {
  get_of "$1" '[.candidates[] | select(.ejected > 0) | .name] | join(" ")' capability members "$2" --tenant 1
}
noted() { get_of "$1" '[.problems[] | select(.name == "replica_ejected") | .service] | sort | join(" ")' status; }

for layout in "${layouts[@]}"; do
  for service in broken mended; do
    check "$layout: the replica is ejected from $service" \
      wait_for logged "${home[$layout]}-cp" "event=replica_ejected service=\"?$service.*/${layout}3/.*for_s=30"
  done
  lines[$layout]=$(wc -l <"$layout.log")
  rm "${layout}3.mended"
done
for layout in "${layouts[@]}"; do
  is "$layout: the list of replicas shows it" "$(ejected "${home[$layout]}" broken)" "$(agent "${layout}3")"
  is "$layout: so does the status" "$(noted "${home[$layout]}")" 'broken mended'
  is "$layout: a broadcast still reaches it" "$("${agents[@]}" broadcast "$layout-crier.agent" broken)" \
    "${layout}1 ${layout}2 ${layout}3"
  check "$layout: it keeps its other capability" wait_for has_since "$layout" "^sound ${layout}3"
done
becomes "another router's list names its router" r3 ejected r1 broken
becomes "and its status has the note" 'broken mended' noted r1
is "the metric counts it" "$(metric sluice_service_ejected_replicas)" '1 1 0'

for layout in "${layouts[@]}"; do
  check "$layout: a failed trial doubles the time" \
    wait_for logged "${home[$layout]}-cp" 'event=replica_ejected service="?broken.*for_s=60'
  calls=$(since "$layout" '^broken') failed=$(since "$layout" '^broken failed')
  check "$layout: under 3 % of the calls have failed, including the trial" [ $((100 * failed)) -lt $((3 * calls)) ]
  note "$failed of $calls calls"
done
for layout in "${layouts[@]}"; do
  check "$layout: the repaired replica returns" \
    wait_for logged "${home[$layout]}-cp" 'event=replica_ejection_ended service="?mended.*reason=trial_passed'
  lines[$layout]=$(wc -l <"$layout.log")
  check "$layout: and gets calls" wait_for has_since "$layout" "^mended ${layout}3"
done

sed -i 's/circuit-breaker: true/circuit-breaker: false/' r.yaml
ask config reload >out
becomes "a reload without the setting ends the ejection" '' ejected r broken
sed -i '/address: sound/d' r2.yaml
ask_of r2 config reload >out
passes_with_note() { ask_of r1 cluster check >out && grep -q "$1" out; }
check "the cluster check notes a router without the setting, and passes" \
  wait_for passes_with_note "r2: the setting 'circuit-breaker' of 'sound' is the default"
finish
