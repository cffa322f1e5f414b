#!/usr/bin/env bash
# A caller that calls without pause gets a real router's terms: it does without most offers, and uses jumbo frames on an
# AF_PACKET port. A content rule that is added meanwhile sees all its requests again.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

host h1
veth - port1 h1 wire1
configure_link h1 wire1 10.77.1.2/24
ip -n h1 link set wire1 mtu 9000
write_router r <<YAML
ports:
  - {name: p1, device: "net_af_packet1,iface=port1,framesz=9216,blocksz=589824", mtu: 9000, addresses: [10.77.1.1/24]}
$tenants
YAML
start_router r
for name in echo other alice bob; do
  ask agent token "$(agent $name)" --tenant 1 --router 10.77.1.1 --file "$work/$name.agent"
done
start_in h1 echo "$build/tests/unit/include/sdk/echo-agent" "$work/echo.agent"
start_in h1 other "$sluice" answer other --file "$work/other.agent" --data steered
for capability in echo other; do wait_for gets 1 '.members | length' agent resolve $capability; done

head -c 3000000 /dev/urandom | base64 -w0 >"$work/large"
# In frames of 1500 bytes, it would take 6000 pieces.
takes_few_frames() {
  local before
  before=$(counted forwarded)
  in_host h1 "$sluice" ask @echo --file "$work/bob.agent" --timeout 60 --data "@$work/large" | cmp - "$work/large" &&
    [ $(($(counted forwarded) - before)) -lt 3000 ]
}
check "4 MB go there and back in jumbo frames" wait_for takes_few_frames

# It prints how many of each thousand replies were steered.
start_in h1 alice env PYTHONPATH="$source_root/include/sdk/python" \
  SLUICE_AGENT_LIBRARY="$(program libsluice-agent.so.0)" /usr/bin/python3 -Buc '
import sys, sluice.sync
with sluice.sync.Agent(sys.argv[1]) as agent:
    while True:
        print("steered", sum(agent.request("@echo", b"order").text == "steered" for _ in range(1000)))
' "$work/alice.agent"
thousands() { grep -c steered "$work/alice.log" || true; }
has_more_than() { [ "$(thousands)" -gt "$1" ]; }
# With an offer, a call takes four.
takes_few_datagrams() {
  local first before messages
  before=$(counted forwarded) first=$(thousands)
  wait_for has_more_than $((first + 5))
  messages=$((1000 * ($(thousands) - first - 1)))
  [ $(($(counted forwarded) - before)) -lt $((7 * messages / 2)) ]
}
check "most calls need no offer" wait_for takes_few_datagrams
echo "rules: [{name: orders, tenant: 1, literal: order, action: steer, address: other}]" >>"$work/r.yaml"
ask config reload >"$work/out"
check "a new rule steers every request" wait_for logged alice 'steered 1000'
stop alice || true
finish
