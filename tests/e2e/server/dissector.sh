#!/usr/bin/env bash
# The dissector and the manual's display filters find no fault in a capture of healthy traffic, with each kind of
# encryption and without any.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1

write_router r <<YAML
ports:
  - {name: local, device: local, addresses: [169.254.1.1/28]}
tenants:
  - {id: 1, name: plaintext, token-key: $(printf %032d 1)}
  - {id: 2, name: encrypted, token-key: $(printf %032d 2), seal: required}
  - {id: 3, name: readable, token-key: $(printf %032d 3), seal: required, seal-readable: true}
  - {id: 4, name: payload-keys, token-key: $(printf %032d 4)}
YAML
start_router r
cd "$work"
start capture "$sluice" --socket /run/r/api.sock port capture local udp -w all.pcapng
wait_for logged capture capturing
printf '1: %064d\n' 7 >keys
for tenant in 1 2 3 4; do
  for name in server caller; do
    ask pass create "e2e/t$tenant/$name" --tenant $tenant --offer '**' --want 'order.*' --router /run/r/local/local \
      --file $name.agent >out
    [ $tenant != 4 ] || echo 'payload-keys: keys' >>$name.agent
  done
  check "the traffic of tenant $tenant succeeds" \
    /usr/bin/python3 "$source_root/tests/e2e/server/varied_traffic.py" server.agent caller.agent
  rm ./*.agent
done
# A wrong token causes the only rejection. Its reply is the last frame that matters.
printf '%064d\n' 0 >wrong.token
check "a wrong token is rejected" refused token "$sluice" send e2e/t1/server/1 --name e2e/t1/stranger/1 --tenant 1 \
  --token-file wrong.token --router /run/r/local/local
wait_for grep -q token all.pcapng
stop capture INT

# tshark 4.4 loads no script for root. In a user namespace without a mapping, it runs as nobody.
cp "$source_root/config/deploy/wireshark/sluice.lua" .
filter_for() { sed -n "s/^| $1 | \`\([^\`]*\)\`.*/\1/p" "$source_root/config/manual/protocols/wire.md"; }
# dissect FILTER OPTION...
dissect() {
  HOME=$work unshare --user tshark -n -X lua_script:sluice.lua -r - -Y "$1" -T fields "${@:2}" \
    <all.pcapng 2>tshark.log
}
check "nothing is malformed, unknown or unusual" prints '' dissect \
  "$(filter_for 'Malformed messages and unknown kinds') || _ws.expert || sluice.unknown_field || !sluice" \
  -e frame.number -e _ws.col.Info -e _ws.expert.message
rejections() { dissect "$(filter_for 'Rejected registrations')" -e _ws.col.Info | sort -u; }
is "only the wrong token is a rejected registration" "$(rejections)" 'register-reply: BAD_TOKEN'
waiting() { dissect "$(filter_for 'Calls that wait for a replica')" -e sluice.tenant | sort -u | xargs; }
is "offers were repeated in each tenant" "$(waiting)" '1 2 3 4'

dissect sluice -e sluice.tenant -e _ws.col.Info >summaries
for text in 'offer of request' '(busy)' '(invitation)' 'piece of reply' 'piece of record' 'from byte' acknowledgement \
  'asks for the list'; do
  is "each tenant has '$text'" "$(grep -F "$text" summaries | cut -f1 | sort -u | xargs)" '1 2 3 4'
done
is "two tenants have channels" "$(grep 'sealed piece' summaries | cut -f1 | sort -u | xargs)" '2 3'
finish
