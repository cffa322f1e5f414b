#!/usr/bin/env bash
# Three routers, one of them behind a slow link, must choose replicas as a single router would, also while a router
# leaves. `cluster check` must see the faults of all routers.
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/site.sh"

site_cluster+=', profile: wan'
site_leases+=', default-s: 15'
start_site 3 'capabilities:
  - {address: chat, policy: hash}
  - {address: data, policy: range}
  - {address: lightest, policy: least}
  - {address: nearby, prefer: [local]}'
slow_trunk 3 160
cd "$work"
cat >owners.py <<'END'
import asyncio, sys, sluice

async def main():
    async with sluice.Agent(sys.argv[1] + ".agent") as agent:
        for to in sys.argv[2:]:
            calls = (agent.request(to, conversation=f"order-{n}", timeout=60) for n in range(40))
            print(*(reply.text for reply in await asyncio.gather(*calls)))
asyncio.run(main())
END
owners() { /usr/bin/python3 owners.py "$@"; } # CALLER ADDRESS...
distinct_owners() { owners "$@" | tr ' ' '\n' | sort -u | xargs; }
weights() { get_of "$1" '[.members[] | "\(.name)=\(.weight)"] | sort | join(" ")' route lookup work; }
check_says() { [[ $(ask_of "$1" cluster check) == *"$2"* ]]; }

for n in 1 2 3; do site_file "from$n" $n; done
site_file a 1 2
site_file b 2
site_file c 3
site_file bad 1 2
start_replica a lightest chat data shard:0/3 work weight:9
start_replica b lightest chat data shard:1/3 nearby weight:9
start_replica c chat data shard:2/3 nearby weight:9
start_replica bad work

check "another router knows the sum of the weights" wait_for prints r1=10 weights r3
ask_of r1 agent drain "$(agent bad)" >out
check "a drained replica does not count" wait_for prints r1=9 weights r3
for to in @chat @data; do
  check "all replicas of $to own keys" wait_for prints 'a b c' distinct_owners from1 $to
done
before=$(owners from1 @chat @data)
for n in 2 3; do is "router $n chooses the same replicas" "$(owners from$n @chat @data)" "$before"; done

ask_as_replica() { "$sluice" ask @work --file from1.agent --data 'call @chat' --timeout 60; }
is "the keys of a replica that is the caller go to the others" "$(ask_as_replica)" 'b c'

site_file holder 2
# Two candidates are compared, so a busy replica gets a quarter of the calls instead of a half.
start holder "$sluice" ask @work --file holder.agent --data hold --timeout 600
wait_for logged a hold
avoids_a() { [ "$(owners "$1" @lightest @lightest @lightest | tr -cd a | wc -c)" -lt 45 ]; }
for n in 1 2; do check "router $n avoids a busy replica at router 1" wait_for avoids_a from$n; done
kill9 holder

start holder "$sluice" ask @nearby --file holder.agent --data hold --timeout 600
wait_for grep -q hold b.log c.log
is "a call reaches the replica that is not occupied" \
  "$("$sluice" ask @nearby --file from2.agent --data x --timeout 60).log" "$(grep -L hold b.log c.log)"
kill9 holder

start listener "$sluice" listen --file from3.agent --want city=Bern
wait_for logged listener listening
publish() {
  /usr/bin/python3 -c 'import sluice
with sluice.sync.Agent("from1.agent") as agent:
    print(len(agent.publish({"city": "Bern"}, timeout=60).agents))'
}
check "a record crosses the slow link" wait_for prints 1 publish
stop listener

in_host switch nft -f - <<'END'
table bridge firewall {
  chain forward {
    type filter hook forward priority 0;
    ip saddr 192.0.2.2 ip daddr 192.0.2.3 udp dport 7600 udp sport != 7600 drop
  }
}
END
check "the check finds closed flow ports between two other routers" \
  wait_for check_says r1 'r2 reports: r3: messages to 192.0.2.3:7600 are lost'
in_host switch nft delete table bridge firewall
check "the finding ends when they are open" wait_for ask_of r1 cluster check

stale_mac=02:00:00:00:00:99
knows_new_mac() { [[ $(ip neighbour show 10.77.0.33) = *lladdr* && $(ip neighbour show 10.77.0.33) != *$stale_mac* ]]; }
ip neighbour replace 10.77.0.33 dev lan lladdr $stale_mac nud stale
sed -i 's|10.77.0.3/24|&, 10.77.0.33/24|' r3.yaml
ask_of r3 config reload >out
check "a port announces an address that it takes over" wait_for knows_new_mac

ask_of r1 node leave >out
check "a drain follows its replica to the next router" wait_for prints r2=9 weights r3
for n in 2 3; do is "no key has moved, seen from router $n" "$(owners from$n @chat @data)" "$before"; done
is "the drained replica gets no calls" "$(distinct_owners from2 @work)" a

sed -i 's|name: one,|name: one, names: ["e2e/**"], agents: 500,|' r2.yaml
ask_of r2 config reload >out
for setting in names agents; do
  check "the check names the setting $setting" wait_for check_says r3 "the setting '$setting' of tenant 1"
done
finish
