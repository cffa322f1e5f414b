#!/usr/bin/env bash
# The gateway exports a span for each sampled call, passes its own context on to an MCP server, and counts calls by
# tool. It outlives a receiver that refuses, floods or hangs, and posts what is left when it stops.
# shellcheck disable=SC2317  # functions are called by name
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$here/bridges.sh"
cd "$work"
url=http://127.0.0.1:7680
# Ids that protoc prints as these texts.
hex() { printf %s "$1" | od -An -tx1 | tr -d ' \n'; }
context=00-$(hex with-a-known-id.)-$(hex otherone)-01

metric() { gateway_metric g "sluice_gateway_$1"; }
has_spans() { [ "$(metric "spans_$1_total")" -ge "$2" ]; }
has_reloaded() { [ "$(grep -c 'event=reload' g.log)" -gt "$1" ]; }
reload() { set -- "$(grep -c 'event=reload' g.log)" && kill -HUP "${pid_of[g]}" && wait_for has_reloaded "$1"; }
post_to() { sed -i "s|:4318/.*|:4318/$1|" g.yaml && reload; }
post() { curl -sS -m 60 -H "Authorization: Bearer $pass" "$@"; }
# echoes COUNT: makes so many sampled calls, and prints how many have been answered.
echoes() { post -H "traceparent: $context" -d $'hello\n' "$url/any/echo?n=[1-$1]" | grep -c hello; }
# tool SERVER NAME
tool() {
  post "$url/mcp/$1" -d '{"jsonrpc":"2.0","id":1,"method":"tools/call",
    "params":{"name":"'"$2"'","_meta":{"traceparent":"'"$context"'"}}}'
}
received() { grep -cF -- "$1" receiver.log; }
is_problem() { gets "$1" 'any(.problems[]; .name == "span_receiver_away")' status; }
has_records() { ask trace --recent | grep -q e2e/test/client; }

start receiver /usr/bin/python3 -B "$here/span_receiver.py" 4318
start_gateway_router
printf '# of the receiver\nAuthorization: Bearer a-secret\n' >headers
export OTEL_SERVICE_NAME=edge OTEL_RESOURCE_ATTRIBUTES=service.name=overridden,team=blue
start_gateway g 7680 plain 'traces:' '  url: http://127.0.0.1:4318/v1/traces' '  headers-file: headers'
ln -s g.yaml gateway.yaml # where the router looks
pass=$(make_pass client)
pass_file tools --offer 'mcp/*'
start desk "${bridge[@]}" tools.agent --mcp desk -- /usr/bin/python3 -B "$here/sign_in_servers.py" desk
start_echo
wait_for gets 1 '.members | length' agent resolve mcp/desk
wait_for logged receiver listening

is "calls with a context are answered" "$(echoes 600)" 600
check "their spans are exported" wait_for has_spans exported 512
post -d hello -H 'traceparent: 00-no-context-01' "$url/any/echo?trace=1" >/dev/null
check "a call can ask for the routers' records" wait_for has_records
seen=$(tool desk whoami | query '.result.content[0].text | fromjson | .traceparent')
is "an MCP server is in the caller's trace" "${seen:0:35}" "${context:0:35}"
stop g
is "the gateway posts the rest when it stops, each under the caller's span" "$exit_status \
$(received '1: "with-a-known-id."') $(received '4: "otherone"') $(received '5: "forward echo"')" '0 601 601 600'
is "among it the span that the server has as its parent" \
  "$(received "1208${seen:36:16}") $(received '5: "tools/call whoami"')" '1 1'
posts=$(received 'post /')
is "all posts have the header of the file, and one connection" "$(received 'Authorization: Bearer a-secret') \
$(received application/x-protobuf) $(grep '^post /' receiver.log | sort -u | wc -l)" "$posts $posts 1"
check "its agent has reported the tool and its caller" wait_for gets 'whoami 1 e2e/test/client' \
  '"\(.tools[0].name) \(.service.total.calls) \(.service.callers[0].name)"' service show mcp/desk
is "the environment sets the resource attributes" "$(received '"edge"') $(received '"blue"')" "$posts $posts"

run_gateway g
post_to busy
echoes 512 >/dev/null
check "a batch is posted again after status 503" wait_for has_spans exported 512
check "the collector's explanation is logged" wait_for logged g 'status 503: no memory'
stop g

run_gateway g
post_to refuse
echoes 512 >/dev/null
check "a receiver that refuses loses its spans" wait_for has_spans dropped 512
check "it is logged" logged g 'event=span_receiver_away .*status 401'
check "and is a problem" wait_for is_problem true
post_to flood
echoes 512 >/dev/null
check "so does one that answers with 1 GB" wait_for has_spans dropped 1024
check "it is cut off" logged g 'event=span_receiver_away .*more than 64 KiB'

make_pass people --users --call echo >people.pass
post_to hang
is "while one hangs, calls go on" "$(echoes 520)" 520
wait_for logged receiver '^post /hang'
echo "  sign-in: {issuer: 'http://127.0.0.1:4318', pass-file: people.pass}" >>g.yaml
reload
# lint: allow limit: before the hanging post times out
check "and an issuer is asked at once" wait_for 5 logged g 'event=issuer_away .*status 501'
sed -i /sign-in/d g.yaml
echo 'Authorization Bearer another-secret' >headers
reload
check "a bad file of headers is refused" logged g 'event=reload_failed .*headers-file: .*line 1 must be like'
: >headers
post_to take
echoes 512 >/dev/null
check "a reload brings another receiver" wait_for has_spans exported 512
check "which ends the problem" wait_for is_problem false
post_to hang
echoes 3 >/dev/null
# lint: allow limit: before the hanging post times out
stop g TERM 8
is "one that hangs does not keep the gateway from stopping" "$exit_status" 0
check "which says what it has lost" logged g 'event=spans_dropped count=[0-9]+ '
check "the log has no header of the file" not grep secret g.log
finish
