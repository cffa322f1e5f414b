#!/usr/bin/env bash
# Two tenants at two routers. A tenant's messages go to its own member at the other router, not to that of an allowed
# tenant at the same one; the allowed tenant serves only what is listed; names and numbers of agents have their limits.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"

tenants='tenants:
  - id: 1
    name: one
    token-key: 00112233445566778899aabbccddeeff
    names: ["e2e/test/bank/*", "e2e/test/ann/*"]
    allow: [{tenant: 2, capabilities: [pay, "translate/**"]}]
  - {id: 2, name: two, token-key: ffeeddccbbaa99887766554433221100, agents: 2}'
side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {restart-grace-s: 1}'
for name in r s; do wait_for agrees "$name"; done

# as_agent SHORT TENANT ROUTER: sets `given`, and `at` to the host.
as_agent() {
  local number
  number=$(tr rs 12 <<<"$3")
  at=h$number
  options "$1" "10.77.$number.1" "$2" "$3"
}
member() { # SHORT TENANT ROUTER CAPABILITY...
  local name offers=()
  as_agent "$1" "$2" "$3"
  for name in "${@:4}"; do offers+=(--capability "$name"); done
  : >"$work/$1.log"
  run_as "$at" "$1" listen "${given[@]}" "${offers[@]}"
  wait_for logged "$1" listening
}
is_refused() { # TEXT SHORT TENANT ROUTER
  as_agent "${@:2}"
  refused "$1" in_host "$at" "$sluice" listen "${given[@]}" --count 1 --timeout 60
}
forwarded_at_s() { [ "$(get_of s '[.ports[].counters.forwarded] | add' stats)" -ge "$1" ]; }
# first_is ADDRESS TENANTS: the tenants of the members that get the messages of tenant 1 at router r.
first_is() {
  gets "$2" '[.candidates[] | select(.share > 0) | .tenant] | unique | join(" ")' capability explain "$1" --tenant 1
}
ann_sends() { # ADDRESS
  as_agent ann 1 r
  in_host "$at" "$sluice" send "$1" --capability "${given[@]}" --count 5 --rate 100 >"$work/out"
}

member eve 2 r pay weight:1000
member tom 2 s translate/de-en secret
member bank 1 s pay
check "the tenant's own member at the other router comes first" wait_for first_is pay 1
ann_sends pay
ask capability add 'pay and not beta' --tenant 1 >"$work/out"
check "also for an expression" wait_for first_is 'pay and not beta' 1
ann_sends 'pay and not beta'
check "the other router delivers the messages" wait_for forwarded_at_s 10
stop bank
stop eve
is "the own member got them, and the allowed tenant's none" "$(report bank .received) $(report eve .received)" "10 0"

check "the allowed tenant serves a listed capability at the other router" wait_for first_is translate/de-en 2
check "but no other one" first_is secret ''

# ---- Names, and the number of agents.
check "another tenant cannot take a name" is_refused 'belongs to another tenant' bank 2 r
check "a tenant keeps to its names" is_refused 'not among the names allowed for tenant 1' bob 1 r
member tim 2 s translate/de-fr
check "a tenant has only so many agents at a router" is_refused 'tenants\[\]\.agents' tea 2 s
member bank 1 s pay
is "the limit holds, and not for the other tenant" \
  "$(get_of s '.tenants[] | select(.id == 2) | .agents' tenant list)" 2

sed -i 's#"e2e/test/bank/\*", ##' "$work/s.yaml"
ask_of s config reload >"$work/out"
check "a lease that breaks a new rule ends" wait_for logged s-cp 'leases_ended reason=tenant_names agents=1'

finish
