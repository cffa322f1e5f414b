#!/usr/bin/env bash
# Every command that adds or deletes something can be repeated with --idempotent, but an item that differs is still an
# error. Mistakes that cut off traffic get a warning from every command that an operator would ask.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

write_router r <<<"${two_ports/name: one/name: one, dead-letters: 10}
routes: [{to: 10.60.0.0/16, via: [10.77.1.2]}]
cluster: {bind: 10.77.1.1, keys-file: $work/cluster.keys}"
"$sluice" cluster init --keys-file "$work/cluster.keys" >"$work/out"
start_router r 1 2
changed() { get .changed "$@" --idempotent; }
# repeats STATUS COMMAND...: the status is that of a repetition without the option.
repeats() {
  is "${*:2} changes something once" "$(changed "${@:2}") $(changed "${@:2}") $(ask "${@:2}" --idempotent)" \
    "true false nothing changed"
  [ "$1" = 0 ] || check "and fails without the option, which it names" exits_with "$1" --idempotent ask "${@:2}"
}

repeats 2 config add tenants.lab seal=off
repeats 2 config add routes.10.50.0.0/16 via=10.77.1.2
repeats 2 config delete routes.10.60.0.0/16
repeats 2 config delete ports.p2.addresses fd77:2:0::1/64
check "the changes are committed" ask config commit
check "a repeated step can be committed, too" ask config add tenants.lab seal=off --idempotent
check "which changes nothing" mentions 'nothing changed' ask config commit
repeats 2 config add tenants.one.allow.lab capabilities=x
teardown() {
  ask config delete tenants.one.allow.lab --idempotent && ask config delete tenants.lab --idempotent &&
    ask config commit --idempotent
}
check "a teardown works" teardown
check "and can be repeated" teardown
is "a commit can be repeated" "$(changed config commit)" false
check "but not without the option, which it names" exits_with 1 --idempotent ask config commit
check "another route is an error" exits_with 2 'via differs' \
  ask config add routes.10.50.0.0/16 via=10.77.1.3 --idempotent

repeats 1 agent add a/b/c/1 10.77.1.2 --tenant one --capability x --capability y
check "another agent is an error" refused differs ask agent add a/b/c/1 10.77.1.2:7 --tenant 1 --idempotent
echo 'a/b/c/2 1 10.77.1.2:7602' >"$work/agents"
repeats 0 agent add --from "$work/agents"
repeats 0 selector add a/b/c/1 a=1
printf 'agent,field,value\na/b/c/1,a,2\n' >"$work/selectors.csv"
repeats 0 selector import "$work/selectors.csv"
repeats 1 selector delete a/b/c/1 a=1 a=3
repeats 0 selector delete a/b/c/1 --all
repeats 1 agent delete a/b/c/1
is "the selectors of a deleted agent are gone" "$(changed selector delete a/b/c/1 a=1)" false
repeats 0 capability add 'x and y' --policy hash
is "another policy replaces the first" "$(changed capability add 'x and y' --policy least)" true
repeats 1 capability delete 'x and y'
repeats 1 peer add other 10.77.2.9
check "a peer at another port is an error" refused differs ask peer add other 10.77.2.9:7 --idempotent
check "and so is another peer at that address" refused differs ask peer add second 10.77.2.9 --idempotent
repeats 1 peer delete other
repeats 0 cluster keys add "$(head -c 32 /dev/urandom | base64)"
repeats 0 cluster keys remove "$(get '.keys[] | select(.primary_here | not).fingerprint' cluster keys list)"

send_as h1 alice 10.77.1.1 nobody --count 2 --rate 0 --text x
wait_for gets 2 '.letters | length' dead list
read -r first second < <(get '[.letters[].number | tostring] | join(" ")' dead list)
repeats 1 dead delete "$first"
repeats 1 dead delete "$first" "$second"
repeats 0 store delete --tenant 1 --yes

# ---- Warnings.
ask config add ports.p2.addresses 10.77.1.9/25 >"$work/out"
ask config set tenants.two.allow.one.capabilities orders >"$work/out"
ask config add rules.all tenant=1 'from=a/b/*/*' action=drop >"$work/out"
ask config add rules.exception tenant=1 from=a/b/c/1 action=count >"$work/out"
# warns COUNT COMMAND...
warns() {
  ask "${@:2}" >"$work/said" 2>&1 || true
  cat "$work/said"
  [ "$(grep -cE 'port p2 overlaps .* port p1|two to tenant one time out|never applies' "$work/said")" = "$1" ]
}
check "the diff warns of all three mistakes" warns 3 config diff
check "and so does the commit" warns 3 config commit
check "a check" warns 3 config check
check "and doctor" warns 3 doctor
check "a check of the rules names the hidden one" warns 1 rule check "$work/r.yaml"
repeats 0 config move rules.exception --before all
ask config commit >"$work/out"
is "the router has the new order" "$(get '[.rules[].name] | join(" ")' rule list)" "exception all"
check "in which no rule is hidden" warns 0 rule check "$work/r.yaml"
finish
