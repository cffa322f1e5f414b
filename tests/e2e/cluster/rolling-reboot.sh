#!/usr/bin/env bash
# Reboots three routers with gateways in turn, as the manual describes, under calls with every policy. No call may
# fail, no key may change its replica, and all agents must return. With DELAY_MS, router 3 is behind a slow link.
# shellcheck disable=SC2317  # functions are called by name
sdk=$("$(dirname "$0")/../../../scripts/npm-modules" --sdk) # before the scenario loses its network
# shellcheck source=tests/e2e/cluster/site.sh
. "$(dirname "$0")/site.sh"

site_leases+=', default-s: 21'
start_site 3 'capabilities:
  - {address: least, policy: least}
  - {address: hash, policy: hash}
  - {address: range, policy: range}'
[ -z "${DELAY_MS:-}" ] || slow_trunk 3 "$DELAY_MS"
for n in 1 2 3; do start_site_gateway $n; done
cd "$work"
ln -s "$sdk" node_modules
cp "$source_root/tests/e2e/cluster/replica.mjs" .

site_file a 1 2
site_file b 2 3 1
site_file c 3 1
site_file python g1 g2
site_file node g2 g3 g1
site_file direct 1 3 2
site_file client g3 g1
policies=(turn least hash range)
for name in a b; do start_replica $name "${policies[@]}" shard:0/2; done
for name in c python; do start_replica $name "${policies[@]}" shard:1/2; done
start node node replica.mjs node.agent "${policies[@]}" shard:0/2
wait_for logged node serving
for n in 1 3; do
  wait_for prints 2 get_of r$n '[.members[] | select(.name == "r2").weight] | add' route lookup shard:0/2
done
for name in direct client; do
  start $name /usr/bin/python3 "$source_root/tests/e2e/cluster/steady_caller.py" $name.agent "${policies[@]/#/@}"
  wait_for logged $name calling
done
places() { echo "$(agents_at 1), $(agents_at 2), $(agents_at 3)"; }

for n in 1 2 3; do
  check "router $n leaves no agent behind" prints '' get_of "r$n" '.names | join(" ")' node leave
  check "its gateway fails the health check" wait_for not is_healthy "g$n"
  is "its status says why" "$(get_of "r$n" .cluster.out_of_service status)" draining
  check "it does not count as ready" not is_ready "r$n"
  for process in "g$n" "r$n-cp" "r$n-dp"; do stop "$process"; done
  start_dataplane "r$n"
  start_controlplane "r$n"
  run_gateway "g$n"
done
# lint: allow limit: a failback is delayed by up to 45 s on purpose
check "all agents return" wait_for 120 prints 'a direct python, b node, c client' places
check "no move was rejected or reported" not grep 'BAD_TIME\|agent_restless' r?-cp.log
for name in direct client; do
  stop $name
  is "the caller '$name' ends normally" "$exit_status" 0
  check "none of its calls has failed or changed its replica" not grep -v 'calling\|calls$\|wss:' $name.log
  note "$(tail -n 1 $name.log)"
done
finish
