#!/usr/bin/env bash
# A tenant's key is changed on three routers, one after the other, while requests flow between agents with passes and
# tokens. No request fails, and afterwards nothing of the old key works.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/../services/calls.sh"
service=(/usr/bin/python3 "$source_root/tests/e2e/services/service.py")
old=00112233445566778899aabbccddeeff new=0123456789abcdef0123456789abcdef
side_by_side
start_cluster 'r s t' 'role: trunk' 'leases: {default-s: 600, restart-grace-s: 2}'
for name in r s t; do check "router $name finds the others" wait_for agrees "$name"; done

write_files() {
  ask pass create acme/prod/web --tenant 1 --offer work --offer least --router 10.77.2.1 --file "$work/web.agent" \
    >"$work/out"
  file_for t tom 10.77.3.1
  ask_of s pass create acme/prod/client --tenant 1 --router 10.77.1.1 --file "$work/client.agent" >"$work/out"
}
# set_keys ROUTER KEY [PREVIOUS]
set_keys() {
  sed -i "s/name: one, .*}/name: one, token-key: $2${3:+, previous-token-key: $3}}/" "$work/$1.yaml"
  ask_of "$1" config reload >"$work/out"
}
members() { gets "$1" '.members | length' agent resolve work; }
by_key() { [ "$(get_of "$1" '.tenants[0] | "\(.key_agents) \(.previous_key_agents)"' tenant list)" = "$2" ]; }
checked() { { ask --json cluster check || true; } | jq -e "$1"; }

write_files
cp "$work/web.agent" "$work/stolen.agent"
for n in 1 2; do start_in h2 "web$n" "${service[@]}" replica "$work/web.agent" "web$n"; done
start_in h3 tom "${service[@]}" replica "$work/tom.agent" tom
listen_at h3 thief 10.77.3.1 t
check "three replicas serve at two routers" wait_for members 3
start_in h1 load "${service[@]}" load "$work/client.agent" @work 32
wait_for logged load asking

set_keys r $old $new
check "cluster check says that a router lacks the second key" \
  wait_for checked '.findings | any(contains("only one of the two routers accepts the second key"))'
for name in s t; do set_keys $name $old $new; done
check "and is content when all have it" wait_for agrees r
set_keys r $new $old
check "keys that are swapped at only one router do no harm" \
  wait_for checked '.findings == [] and (.notes | any(contains("is being changed")))'
for name in s t; do set_keys $name $new $old; done
check "tenant list counts the agents of the previous key" by_key s "0 2"
write_files
check "the client takes its new pass" wait_for by_key r "1 0"
check "so do the replicas" wait_for by_key s "2 0"
check "and the one with a token; only the thief is left" wait_for by_key t "1 1"
for name in r s t; do set_keys $name $new; done
check "the thief's lease ends with the key" wait_for logged t-cp 'event=leases_ended reason=key_removed agents=1 '
check "in the whole cluster" wait_for refused 'no router has an agent' ask agent show "$(agent thief)"
check "the old token is refused" refused 'the token is not valid' in_host h3 "$sluice" listen "${given[@]}"
check "so is the old pass" refused 'which tenant 1 does not have' \
  in_host h2 "$sluice" answer work --file "$work/stolen.agent"
check "the routers agree" wait_for agrees r
check "the replicas are still there" by_key s "2 0"
check "also the one with a token" by_key t "1 0"

stop load
result=$(tail -n 1 "$work/load.log")
note "$result"
is "all replicas have answered, and no request has failed" "$(jq -r '"\(.replicas) \(.failed)"' <<<"$result")" "3 0"
finish
