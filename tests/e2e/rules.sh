#!/usr/bin/env bash
# Content rules: what they do to messages, how often they matched, trying them on recorded traffic, and changing them
# while messages flow. A program that hangs while it compiles the rules does not touch forwarding.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
needs root

# The dataplane starts the sluice-rules beside it: this one, which hangs, fails or waits while a file in $work exists.
mkdir "$work/bin"
cp "$dataplane" "$work/bin/"
cat >"$work/bin/sluice-rules" <<SH
#!/bin/sh
[ ! -e $work/hang ] || exec sleep 1000
[ ! -e $work/fail ] || exit 1
while [ -e $work/wait ]; do sleep 0.1; done
exec $(program sluice-rules) "\$@"
SH
chmod +x "$work/bin/sluice-rules"
dataplane=$work/bin/sluice-dataplane

with_rules() { write_router r <<<"$two_ports"$'\nrules:\n'"$1"; }
secret="  - {name: no-secrets, tenant: 1, match: 'password\\s*=', action: drop}"
write_router r <<<"$two_ports"
start_router r 1 2
# ida is static, so that she can send while the control plane is stopped.
ask agent add "$(agent ida)" 10.77.1.2:7700 --tenant 1 >"$work/out"
with_rules "$secret
  - {name: orders, tenant: 1, literal: order, action: count}
  - {name: to-audit, tenant: 1, literal: invoice, action: steer, address: audit}
  - {name: ida-only, tenant: 1, from: [\"e2e/test/ida/*\"], literal: greeting, action: drop}"
ask config reload >"$work/out"
state_is() { gets "$1" .state rule list; }
check "the dataplane uses the rules" wait_for state_is "in use"

listen_as h2 bob 10.77.2.1
listen_as h2 aud 10.77.2.1 --capability audit
# says SENDER TEXT COUNT [OPTION...]: sends to bob, and prints the notices as "REASON=N". Waits $wait_s seconds for
# them, or until each message has one.
says() {
  send_as h1 "$1" 10.77.1.1 bob --text "$2" --count "$3" --wait-notices "${wait_s:-0.3}" "${@:4}"
  report "$1" '.notices | to_entries | map("\(.key)=\(.value)") | join(" ")'
}
start_in h1 recorder tcpdump --immediate-mode -U -i wire1 -w "$work/traffic.pcap" udp
wait_for logged recorder listening
is "a message that a rule refuses does not arrive" "$(wait_s=60 says ann 'password = 1234' 5)" "refused by a rule=5"
check "others do" prints '' says ann 'an order' 7
check "steered ones go to the capability" prints '' says ann 'an invoice' 3
is "a rule for some agents refuses theirs" \
  "$(wait_s=60 says ida 'a greeting' 2 --no-register --local 10.77.1.2:7700)" "refused by a rule=2"
wait_s=1 check "and not those of others" prints '' says eva 'a greeting' 2
matched() { get '[.rules[] | "\(.name)=\(.matched)"] | join(" ")' rule list; }
matched_are() { [ "$(matched)" = "$1" ]; }
check "rule list tells how often each rule matched" \
  wait_for matched_are "no-secrets=5 orders=7 to-audit=3 ida-only=2"
wait_handled h1 10.77.1.1
becomes "drops has the reason" "rule=7" all_drops

# ---- On recorded traffic.
cat >"$work/new.yaml" <<YAML
$tenants
rules:
  - {name: digits, tenant: 1, match: '= \d{4}', action: drop}
YAML
is "a file with tenants and rules alone can be checked" "$(get '.tenants[0].rules' rule check "$work/new.yaml")" 1
tried() { gets "19 5" '"\(.messages) \(.rules[0].matched)"' rule test --pcap "$work/traffic.pcap" "$work/new.yaml"; }
wait_for tried # the recorder may be behind
stop recorder
check "rules can be tried on recorded traffic" tried

# ---- Changes while messages flow.
before=$(counted forwarded)
start_stream h1 ann 10.77.1.1 bob --text "an order" --rate 600 --notify
cp "$work/r.yaml" "$work/good.yaml"
with_rules "  - {name: bad, tenant: 1, match: '(abc', action: drop}"
check "a reload with a wrong pattern is refused with its place" \
  refused 'r.yaml:[0-9]+:[0-9]+: rules\[0\].match: Missing close parenthesis' ask config reload
touch "$work/hang"
with_rules "$secret"
ask config reload >"$work/out"
check "the dataplane compiles the new rules" wait_for state_is compiling
is "meanwhile the old ones are in use" "$(wait_s=60 says eva 'password = 1234' 1)" "refused by a rule=1"
rm "$work/hang"
with_rules "$secret
  - {name: orders, tenant: 1, literal: order, action: count}"
ask config reload >"$work/out"
check "newer rules end a program that hangs" wait_for state_is "in use"
wait_flowing 50
stop_stream h1 ann 10.77.1.1
is "no message was lost" "$(report ann '.notices | length') $(($(counted forwarded) - before))" "0 $sent"
with_rules "$secret"
sed -i '/^rules:/,$d' "$work/r.yaml"
ask config reload >"$work/out"
check "without rules" wait_for state_is none
check "everything is delivered" prints '' says ann 'password = 1234' 3

# ---- Restart of the dataplane. The control plane ends while the rules are compiled.
cp "$work/good.yaml" "$work/r.yaml"
ask config reload >"$work/out"
check "the rules are back" wait_for state_is "in use"
stop r-dp
touch "$work/wait"
start_dataplane r
plug 1
plug 2
check "a new dataplane gets them, too" wait_for state_is compiling
start_send h1 ann 10.77.1.1 bob --text 'password = 1234' "${endless[@]}" --rate 100
refuses() { [ "$(dropped rules_loading)" -gt 0 ]; }
check "it refuses messages meanwhile" wait_for refuses
options ida 10.77.1.1
stop r-cp
# ida_sends COUNT JQ-FILTER: applies the filter to her notices.
ida_sends() {
  in_host h1 "$sluice" --json send "$(agent bob)" "${given[@]}" --no-register --local 10.77.1.2:7700 \
    --text 'password = 1234' --count "$1" --rate 1000 --wait-notices 60 >"$work/ida.json" || true
  report ida ".notices | $2"
}
is "it refuses them without the control plane, too" "$(ida_sends 500 add)" 500
rm "$work/wait"
becomes "and uses the rules when they are compiled" 1 ida_sends 1 '.["refused by a rule"]'
start_controlplane r
check "the new control plane finds them in use" wait_for state_is "in use"
sleep 0.5 # for a sweep, which comes after the state
stop_stream h1 ann 10.77.1.1
is "no such message has passed since the restart" "$(counted forwarded)" 0
is "they still apply" "$(wait_s=60 says eva 'password = 1234' 2)" "refused by a rule=2"

# ---- A new control plane has other rules, which the dataplane cannot compile.
stop r-cp
touch "$work/fail"
with_rules "  - {name: greetings, tenant: 1, literal: greeting, action: drop}"
start_controlplane r
check "the dataplane refuses them" wait_for state_is refused
sleep 5.5 # it would drop rules that the control plane no longer has
is "the previous ones remain in use" "$(wait_s=60 says eva 'password = 1234' 2)" "refused by a rule=2"

# ---- After a restart, one tenant's pattern is invalid, and the compiler fails for the other one.
stop r-cp
stop r-dp
broken="  - {name: broken, tenant: 2, match: '(abc', action: drop}"
with_rules "$secret
$broken"
start_dataplane r
start_controlplane r
plug 1
plug 2
wait_ready r
effects() { get '[.pending[]? | select(.failure != "") | "\(.tenant)=\(.effect)"] | join(" ")' rule list; }
becomes "rule list names the tenants whose messages are rejected" "1=rejected 2=rejected" effects
is "no message passes" "$(wait_s=60 says eva hello 2 | sed 's/.*=//') $(counted forwarded)" "2 0"
rm "$work/fail"
becomes "a retry gives tenant 1 its rules" "2=rejected" effects
is "which then apply" "$(wait_s=60 says eva 'password = 1234' 2)" "refused by a rule=2"
faults() { ask status || true; }
check "status names the other tenant and its rule" \
  mentions 'tenant 2: the dataplane could not compile the rule broken; all its messages are rejected' faults
with_rules "  - {name: greetings, tenant: 1, literal: greeting, action: drop}
$broken"
check "the invalid pattern does not block a change for tenant 1" ask config reload
greeting_notices() { says eva 'a greeting' 1; }
becomes "whose new rules apply" "refused by a rule=1" greeting_notices
with_rules "$secret"
ask config reload >"$work/out"
check "removing the pattern ends the problem" wait_for state_is "in use"
check "every message is accounted for" wait_for accounted
finish
