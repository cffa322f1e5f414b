#!/usr/bin/env bash
# Calls by HTTP over TLS: addresses, modes, replies in parts, failures, and the claim `call` of a pass.
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/gateway.sh"

write_router r <<<"ports:
$(port 1)
$gateway_ports
$tenants"
start_router r 1
start_gateway g 8443 tls 'origins: ["https://app.example"]'
url=${url_of[g]}
start_echo
serve_at g s
member=$(awk '/^serving/ { print $2 }' "$work/s.log")
pass=$(make_pass web)

# post PATH BODY [OPTION OF curl]...: prints the response's body; its headers are in $work/head.
post() { curl -sS -m 60 -D "$work/head" -H "Authorization: Bearer $pass" --data-binary "$2" "${@:3}" "$url$1"; }
status() { post "$@" -o "$work/body" -w '%{http_code}'; }
header() { sed -n "s/^$1: \(.*\)\r/\1/Ip" "$work/head"; }
problem() { echo "$(status "$@") $(jq -r '"\(.reason) \(.delivered)"' "$work/body")"; }
events=(-H 'Accept: text/event-stream')

is "curl asks a capability" "$(post /any/echo 'Good morning')" 'Good morning'
# This call lasts for its whole timeout, so others go on meanwhile.
start all curl -sS -m 60 -H "Authorization: Bearer $pass" -d hi "$url/all/echo?timeout=5"
is "and learns who has answered" "$(header sluice-from)" "$(get '.members[0].id' agent resolve echo)"
is "the reply is bytes" "$(header content-type)" application/octet-stream
post /any/echo/ '{}' -H 'Content-Type: application/json; charset=utf-8' >/dev/null
is "or JSON, if the request was" "$(header content-type)" application/json
is "an agent is asked by its id" "$(post "/agent/$(header sluice-from)" direct)" direct
is "an expression is percent-encoded" "$(post /any/echo%20and%20not%20other fits)" fits
head -c 16777216 /dev/urandom >"$work/large"
comes_back() { post /any/echo "@$work/large" -o "$work/back" && cmp "$work/large" "$work/back"; }
check "16 MiB come back" comes_back
is "requests with one pass share an agent" \
  "$(get '[.agents[].name | select(startswith("e2e/test/web/gw-"))] | length' agent list)" 1
check "a request in single bytes, 300 in a row, and Expect" "${raw_client[@]}" "$url" "$pass" bytes_one_by_one
check "a WebSocket with fragments and pings" "${raw_client[@]}" "$url" "$pass" fragments_and_pings
check "a half-closed client gets the rest of its response" "${raw_client[@]}" "$url" "$pass" half_closed

is "the query reaches the agent" "$(post '/any/s/who?type=7&timeout=50&conversation=a&repeatable=1' x |
  jq -c '[.capability, .type, .timeout_ms > 0]')" '["s/who",7,true]'
is "a certain member gets it at the capability's handler" "$(post "/any/s/who/@$member/" x | jq -r .capability)" s/who
is "but only if it offers that" "$(problem "/any/echo/@$member" x)" '502 unreachable no'
is "send says when it is delivered" "$(status '/any/s/who?mode=send' x)" 204
is "post answers at once" "$(status '/any/s/who?mode=post' x) $(status '/any/s/*?mode=post' x)" '202 202'
has_posts() { [ "$(grep -c "'mode': 'post'" "$work/s.log")" = 2 ]; }
check "and its messages arrive" wait_for has_posts

is "parts are chunks" "$(post /any/s/words 'a b c') $(header transfer-encoding)" 'abc chunked'
is "a long reply waits for a slow reader" "$(post /any/s/long x --limit-rate 20M | wc -c)" $((400 * 65536))
is "for HTTP/1.0 the connection's end is theirs" "$(post /any/s/words 'a b c' --http1.0 --no-alpn)" abc
is "or events, whose text cannot forge another" "$(post /any/s/words $'a b\n\nevent:x\rid:7' "${events[@]}" |
  tr '\n' '|')" 'data: a||data: b|data: |data: event:x|data: id:7||'
is "a failure in events is one" "$(post /any/s/break a "${events[@]}" | tr '\n' '|' | cut -c1-48)" \
  'data: a||event: error|data: {"reason":"refused",'
check "chunks then lack the last one" not post /any/s/break a
is "a refusal has the agent's text" "$(problem /any/s/refuse 'no "way"') $(jq -r .detail "$work/body")" \
  '502 refused yes no "way"'
is "as a problem" "$(header content-type)" application/problem+json
is "a call has its timeout" "$(problem '/any/s/hang?timeout=0.3' x | cut -d' ' -f1,2)" '504 timeout'
: >"$work/s.log"
start hanging curl -sS -H "Authorization: Bearer $pass" -d x "$url/any/s/hang"
wait_for logged s 'call [0-9]+ hang'
call=$(grep -ao 'call [0-9]* hang' "$work/s.log" | cut -d' ' -f2)
kill9 hanging
# lint: allow limit: before a timeout ends the call
check "closing the connection cancels the call" wait_for 20 logged s "cancel $call "
for path in '/any/echo?mode=ask' '/any/echo?timeout=-1' '/any/echo?type=65535' /any/a%0ab /agent/echo /any/ \
  '/all/echo?mode=send'; do
  is "$path is invalid" "$(problem "$path" x)" '400 invalid no'
done
is "other paths and methods" "$(status /nothing x) $(status /any/echo x -X PUT) $(header allow)" '404 405 POST'
is "a page of another origin is refused" "$(status /any/echo x -H 'Origin: https://other.example')" 403
is "one of a listed origin may ask" "$(status /any/echo '' -X OPTIONS -H 'Origin: https://app.example') \
$(status /any/echo x -H 'Origin: https://app.example') $(header access-control-allow-origin)" \
  '204 200 https://app.example'

pass=$(make_pass narrow --call 's/*')
is "a pass with --call reaches what it names" "$(status /any/s/who x) $(status "/any/s/who/@$member" x)" '200 200'
for path in /any/echo /all/echo "/agent/$member" /any/s/who%20or%20echo '/any/s/*'; do
  is "but not $path" "$(problem "$path" x)" '403 denied no'
done
pass_file narrow --call 's/*'
check "it shows its claim" grep -qE 'may call +s/\*' <(ask pass show "$work/narrow.agent")
check "the router refuses it at another local port" refused 'only a gateway can enforce' \
  "$sluice" ask @echo --file "$work/narrow.agent" --data x
ip -n h1 route add 169.254.2.1 via 10.77.1.1
make_pass narrow --call 's/*' --router 169.254.2.1 --file "$work/narrow.agent" >/dev/null
check "and from another host, also at the address of the gateway's port" refused 'only a gateway can enforce' \
  in_host h1 "$sluice" ask @echo --file "$work/narrow.agent" --data x
check "no pass is in the log" not logged g 'sluice-pass1\.[A-Za-z0-9]'
collect all
is "all members answer with an event each" "$(sed 's/^id: .\{36\}$/ID/' "$work/all.log" | xargs)" 'ID data: hi'
is_quiet() {
  [ "$(gateway_metric g sluice_gateway_open_calls) $(gateway_metric g sluice_gateway_memory_bytes)" = '0 0' ]
}
check "nothing is left of the calls" wait_for is_quiet
check "the metrics are valid" promtool check metrics < <(curl -fsS "${metrics_of[g]}")
# A sanitizer looks for leaks only at an orderly end.
check "the agent at the WebSocket still runs" alive s
check "and so does the gateway" alive g
stop g
is "the gateway ends in order" "$exit_status" 0
collect s
check "no sanitizer has reported anything" not grep -aE 'Sanitizer|runtime error' "$work/g.log"
finish
