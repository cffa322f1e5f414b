#!/usr/bin/env bash
# One command from a running router to the page of a load test. However it ends, the router has its own agents again.
# shellcheck disable=SC2317  # functions are called by name
unset SLUICE_WORKERS # This scenario needs the real cores; server/load-shares.sh has many workers.
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"

write_router r <<YAML
ports:
  - {name: local, device: local, addresses: [169.254.1.1/29]}
  - {name: in, device: "net_vhost0,iface=$work/in.sock", addresses: [10.78.1.1/24]}
  - {name: out, device: "net_vhost1,iface=$work/out.sock", addresses: [10.78.2.1/24]}
$(port 1)
$tenants
YAML
start_router r
# An agent as `sluice loadtest agents` makes them is not one of the command's.
ask agent add 5157ce00-6b69-8000-8000-000000000001 10.78.2.9:9 --tenant 1 >/dev/null
agents() { gets "$1" .registry.agents status; }
run() { ask loadtest run --agents 300 --hosts 10 --page "$work/page.html" "$@"; }
result() { jq -r "$1" "$work/result.json"; }
run_json() { run --json "$@" >"$work/result.json"; }

check "two sizes are searched" run_json --sizes 106,1000 --most 4k --seconds 0.05 --title '<b>rack & "7"'
is "each has both rates" "$(result '[.captures[] | "\(.frame_bytes):\([.rates[].name] | join("+"))"] | join(" ")')" \
  "106:pdr+ndr 1000:pdr+ndr"
is "the result says what was tested" "$(result '.about[] | select(.label == "agents").text')" \
  "300 receivers on 10 hosts and 1 sender, beside 1 other agent"
for label in generator warning; do
  is "its $label reports a quick build, if this is one" \
    "$(result "any(.about[]; .label == \"$label\" and (.text | contains(\"quick build\")))")" \
    "$("$sluice" --json version | query .quick_build)"
done
check "the page has the title as text" grep -qF '<h1>&#60;b&#62;rack &#38; &#34;7&#34;</h1>' "$work/page.html"
check "the agents are gone" agents 1
check "capabilities answer" run_json --rate 2k --seconds 0.1 --sizes 200 --capabilities 5 --replies
is "and their replies arrive" "$(result '.latencies[0].received > 0')" true
check "one TAP port is enough" run_json --rate 1k --seconds 0.1 --sizes 126 --from p1 --to p1
is "and messages come back" "$(result '.latencies[0].received > 0')" true

# ---- Other ends.
check "a generator that fails is named" refused 'cannot run on core 1000' run --core 1000
check "and leaves no agents" agents 1
check "so do agents that the router refuses" refused 'rejected the test agents' run --tenant 9
check "frames must fit the ports" grep -q 'do not fit the MTU' <<<"$(run --sizes 106,2000 2>&1)"

generates() { grep -qs '(sluice-loadtest) [RSD]' /proc/[0-9]*/stat; }
begin() {
  : >"$work/test.log"
  start test "$sluice" --socket /run/r/api.sock loadtest run --agents 300 "$@"
  wait_for logged test '^added 301 agents'
}
begin --seconds 60 --rate 1k --page "$work/never.html"
check "a second test is refused" refused 'is testing this router' run
stop test INT
is "Ctrl-C is a failure" "$exit_status" 1
check "and leaves no agents" agents 1
check "nor a generator" not generates
begin --seconds 0.5 --rate 1k --sizes "$(seq -s , 200 215)" --page "$work/part.html"
wait_for logged test 'has the results so far'
kill9 test
# lint: allow limit: before the generator has finished by itself
check "the generator ends with a killed command" wait_for 3 not generates
check "and the page has the finished sizes" grep -q 'ended early.*Frames of 200 bytes' "$work/part.html"

begin --files "$work/kit" --title "Tom's"
check "another machine gets a command" wait_for logged test 'sluice-loadtest 1.pcap 2.pcap 3.pcap --about about.txt'
check "with the title in quotes" grep -qF "'--title=Tom'\\''s'" "$work/test.log"
check "and its files" test -s "$work/kit/3.pcap"
kill9 test
stop r-cp
start_controlplane r
check "a killed command leaves its agents" agents 302
is "which another one deletes" "$(ask loadtest clean)" "deleted 301 agents"
finish
