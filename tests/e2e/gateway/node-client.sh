#!/usr/bin/env bash
# An agent in Node.js, with the package from `npm pack`, asks and serves one in C through a gateway with TLS.
# shellcheck source=tests/e2e/gateway/clients.sh
. "$(dirname "$0")/clients.sh"

start_dev 8443 tls
start_peer
client_file node g
both_ways node "${node_agent[@]}"

make_pass orders --want 'order.*' --router "${url_of[g]/https/wss}" --file "$work/orders.agent" >/dev/null
start orders "${node_agent[@]}" records "$work/orders.agent"
check "a client wants the selectors that its pass allows" wait_for logged orders wanting
check "and gets what another one publishes" wait_for logged orders 'got published'
publishes() { curl -sS "${@:2}" -H "Authorization: Bearer $1" -d '{"order":{"customer":4711}}' "${url_of[g]}/publish"; }
is "HTTP publishes, too" "$(publishes "$(make_pass shop)" | jq -r '.agents[]')" \
  "$(sed -n 's/^wanting as //p' "$work/orders.log")"
check "the record itself" wait_for logged orders 'got {"order"'
is "but not with a pass for certain capabilities" "$(publishes "$(make_pass shop --call a)" | jq -r .reason)" denied

# The gateway's ping times out 4 s after a message.
shop=$(make_pass shop)
is_confirmed() { publishes "$shop" "$@" | jq -en 'input.agents | length == 1' >/dev/null; }
kill -STOP "${pid_of[orders]}"
check "a record for a blocked program is confirmed" is_confirmed
sleep 5
check "also after the program has missed a ping" is_confirmed
kill -CONT "${pid_of[orders]}"
check "it handles both afterwards" wait_for prints 3 grep -c 'got {"order"' "$work/orders.log"
port=$(ss -Htnp 'dport = 8443' | awk -v pid="pid=${pid_of[orders]}," 'index($0, pid) {sub(/.*:/, "", $4); print $4}')
nft "add table inet loss; add chain inet loss in { type filter hook input priority 0; }
  add rule inet loss in tcp dport $port drop"
check "confirmations stop when the client's network is lost" wait_for not is_confirmed --max-time 2 --no-show-error
nft delete table inet loss
check "and continue when it returns" wait_for is_confirmed
"$sluice" gateway set --file "$work/gateway.yaml" require-pongs=true >/dev/null
kill -HUP "$(pgrep --parent "${pid_of[dev]}" --exact sluice-gateway)"
kill -STOP "${pid_of[orders]}"
check "with require-pongs, they also stop for a blocked program" wait_for not is_confirmed --max-time 2 --no-show-error
kill -CONT "${pid_of[orders]}"

# shellcheck disable=SC2016  # JavaScript
connects() {
  (cd "$work" && node --input-type=module --eval 'import {connect} from "sluice-agent";
    await connect({openTimeoutMs: Number(process.argv[1])}).then((agent) => agent.close().then(() => agent.name),
      (error) => `${error.reason}: ${error.message}`).then(console.log);' "$1")
}
export SLUICE_ROUTERS=${url_of[g]}
pass=$(make_pass env)
check "pass and gateway may come from the environment" grep '^e2e/test/env/' <(SLUICE_PASS=$pass connects 30000)
check "a forged pass is denied" grep '^denied: ' <(SLUICE_PASS=${pass%.*}.$(printf 'A%.0s' {1..43}) connects 30000)
check "a gateway whose certificate is not trusted is not used" grep -E '^unreachable: .*(certificate|in time)' \
  <(SLUICE_PASS=$pass NODE_EXTRA_CA_CERTS='' SSL_CERT_FILE=/dev/null connects 1000)
finish
