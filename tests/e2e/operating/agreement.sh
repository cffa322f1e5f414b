#!/usr/bin/env bash
# `cluster check` fails while policies or content rules differ, and while a router is dead, even one without agents
# that died before the asking router started.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"

side_by_side
start_cluster 'r s t' 'role: trunk' 'leases: {restart-grace-s: 1}'
wait_for agrees r
finds() { refused "$2" ask_of "$1" cluster check; }

# ---- A policy by command at one router, and in the configuration at the others.
ask_of s capability add chat --tenant 1 --policy hash >"$work/out"
check "a policy that differs is named" \
  wait_for finds r "s: the policy of 'chat' for tenant 1 is 'hash' on that router and the default on this one"
for name in r t; do
  echo 'capabilities: [{address: chat, tenant: 1, policy: hash}]' >>"$work/$name.yaml"
  ask_of "$name" config reload >"$work/out"
done
check "where it comes from does not matter" wait_for agrees r

# ---- Rules in a file of their own, and in the configuration.
rule='{name: no-secrets, tenant: 1, literal: secret, action: drop}'
echo "rules: [$rule]" >"$work/rules.yaml"
echo 'rules-file: rules.yaml' >>"$work/r.yaml"
ask config reload >"$work/out"
check "a missing rule is named" wait_for finds s "r: the content rule 'no-secrets' of tenant 1 is missing on this"
echo "rules: [${rule/drop/count}]" | tee -a "$work/s.yaml" >>"$work/t.yaml"
for name in s t; do ask_of "$name" config reload >"$work/out"; done
check "and one that differs" wait_for finds r "t: the content rule 'no-secrets' of tenant 1 is different"
sed -i s/drop/count/ "$work/rules.yaml"
ask config reload >"$work/out"
check "equal rules are no finding" wait_for agrees r

# ---- A tenant that seals at only one router.
sed -i 's/name: one,/name: one, seal: offered, seal-readable: true,/' "$work/s.yaml"
ask_of s config reload >"$work/out"
check "a seal that differs is named" wait_for finds r "s: tenant 1 .* 'seal: offered' with seal-readable on that"
sed -i 's/seal: offered/seal: off/' "$work/s.yaml"
ask_of s config reload >"$work/out"
check "seal-readable alone is no finding" wait_for agrees r

# ---- A spare dies, and another router restarts before it has noticed.
saved() { grep -q 192.0.2.3 /run/s/state/cluster.state; }
wait_for saved
kill9 t-cp
kill9 t-dp
kill9 s-cp
start_in at-s s-cp "$controlplane" --config "$work/s.yaml"
check "a dead router without agents is named" wait_for finds r '^ *t: it is dead'
check "also by a router that has restarted since" wait_for finds s '^ *t: it (was a member before|is dead)'
ask node force-leave t >"$work/out"
routers=(r s)
for name in r s; do check "force-leave resolves it at $name" wait_for agrees "$name"; done
finish
