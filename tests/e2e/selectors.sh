#!/usr/bin/env bash
# Selectors: a record reaches the agents that want one of its values, whether they have registered their selectors or an
# operator has added or imported them. Selectors must survive a kill of the control plane, also during an import, and
# must end with their agent.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
imported=60000

write_router r <<YAML
$two_ports
YAML
start_router r 1 2
ask agent add "$(agent printer)" 10.77.2.9:7999 --tenant 1 >"$work/out"
ask agent add "$(agent foreign)" 10.77.2.2:7998 --tenant 2 >"$work/out"
listen_as h2 bob 10.77.2.1 --want 'order.customer = 4711' --want order.city=Zürich
listen_as h2 carol 10.77.2.1 --want order.customer=4711 --want order.items.sku=A-1
cat >"$work/order.json" <<JSON
{"order": {"customer": 4711.0, "city": "Bern", "items": [{"sku": "B-7"}, {"sku": "A-1"}]}}
JSON

# ---- Who is affected?
affected() {
  get '[.agents[] | (.name | split("/")[2]) + (if .available then "" else " (unreachable)" end)] | sort | join(" ")' \
    selector affected --record "${2:-$work/order.json}" --tenant "${1:-1}"
}
is "agents that have registered fitting selectors" "$(affected)" "bob carol"
for name in printer foreign; do ask selector add "$(agent $name)" order.items.sku=B-7 >"$work/out"; done
unreachable() { [ "$(affected)" = "bob carol printer (unreachable)" ]; }
check "an agent without a host is marked; one of another tenant is not shown" wait_for unreachable
becomes "the other tenant has its own" foreign affected 2
echo '{"order": {"customer": "04711", "city": "zürich"}}' >"$work/other.json"
check "text stays text, and case counts" prints '' affected 1 "$work/other.json"
echo '{"order": 4711,}' >"$work/damaged.json"
ask selector affected --record "$work/damaged.json" >"$work/said" 2>&1 || true
check "a damaged record is refused with its place" grep -q 'line 1, column 16' "$work/said"

# ---- A message for each of them.
options alice 10.77.1.1
publish() { in_host h1 "$sluice" --json selector publish "${given[@]}" --record "$work/order.json" --text hello; }
publish >"$work/published" || true
is "messages were sent to both, and the third was reported" \
  "$(jq -c '[.sent, (.unreachable | length)]' "$work/published")" "[2,1]"

is_patient() { # for longer than the library's own 10 s
  local began_ms
  began_ms=$(now_ms)
  options dora 10.77.1.1:7999
  # lint: allow limit: it is the subject
  ! in_host h1 "$sluice" selector publish "${given[@]}" --no-register --record "$work/order.json" --timeout 11 &&
    [ $(($(now_ms) - began_ms)) -ge 11000 ]
}
check "publish waits for a silent router as long as it was told" is_patient

# ---- Import, with a kill in the middle.
printf '\xef\xbb\xbfagent;field;value\r\n' >"$work/import.csv"
seq 0 $((imported - 1)) | sed "s|^|$(agent printer);import.number;|" >>"$work/import.csv"
start_in - import "$sluice" --socket /run/r/api.sock --json selector import "$work/import.csv"
some() { [ "$(get '.selectors | length' selector list "$(agent printer)" --limit 5000)" -ge 4001 ]; }
wait_for some
kill9 r-cp
collect import
start_controlplane r
is "what was there survives the kill" "$(affected)" "bob carol printer (unreachable)"
ask --json selector import "$work/import.csv" >"$work/again"
is "the repeated import adds the rest" "$(jq '.added + .unchanged' "$work/again")" $imported
check "not everything was imported twice" jq -e '.unchanged >= 4000 and .refused == 0' "$work/again"
printf 'agent,field,value\nacme/prod/nobody/1,a,b\n' >"$work/unknown.csv"
check "an import names an unknown agent as its file does" \
  refused "line 2: this router has no agent 'acme/prod/nobody/1'" ask selector import "$work/unknown.csv"
echo '{"import": {"number": 59999}}' >"$work/last.json"
is "the last one counts" "$(affected 1 "$work/last.json")" "printer (unreachable)"

# ---- Selectors end with their agent.
wait_handled h1 10.77.1.1
stop carol
wait_gone carol
is "carol has got her message" "$(report carol .received)" 1
is "carol has left" "$(affected)" "bob printer (unreachable)"
ask agent delete "$(agent printer)" >"$work/out"
ask agent add "$(agent printer)" 10.77.2.9:7999 --tenant 1 >"$work/out"
is "a new agent of the same name starts without selectors" "$(affected)" bob
kill9 r-cp
start_controlplane r
is "and has none after a kill" "$(affected)" bob
is "the store has only those of the others" "$(get '.selectors | length' selector list)" 3
stop bob
is "bob has got his message" "$(report bob .received)" 1
finish
