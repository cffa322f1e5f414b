#!/usr/bin/env bash
# A gateway over time: passes that end, a new certificate, a router that is away, and its own orderly end.
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/gateway.sh"

# The gateway notices a revocation at a heartbeat.
start_gateway_router 'leases: {default-s: 6}'
start_gateway g 8443 tls 'limits: {unknown-passes-per-address: 100}'
url=${url_of[g]}
start_echo
serve_at g s
pass=$(make_pass web)

status_with() { curl -sS -m 60 -o "$work/body" -w '%{http_code}' -H "Authorization: Bearer $1" -d "${3:-x}" "$url$2"; }
gets_status() { [ "$(status_with "$2" /any/echo)" = "$1" ]; }
calls() { grep -c '^call [0-9]* hang' "$work/s.log" || true; }
has_more_calls() { [ "$(calls)" -gt "$1" ]; }
# hang NAME PASS: starts a call that the agent does not answer.
hang() {
  local before
  before=$(calls)
  start "$1" curl -sS -w ' %{http_code}' -H "Authorization: Bearer $2" -d x "$url/any/s/hang"
  wait_for has_more_calls "$before"
}

pass_file gone
gone=$(sed -n 's/^pass: //p' "$work/gone.agent")
hang revoked "$gone"
serve_at g t
ask revoke --file "$work/gone.agent" >/dev/null
ask revoke --tenant 1 e2e/test/t >/dev/null
collect revoked
check "a revoked pass ends its open call" logged revoked '^ 401$'
check "and is refused from then on" gets_status 401 "$gone"
check "with the router's reason" grep -q revoked "$work/body"
collect t
check "its WebSocket is told why, and closed" grep -qzE 'fail 0 .*revoked.*closed 1008' "$work/t.log"
brief=$(make_pass brief --lasts 1s)
has_ended() { gets_status 401 "$brief" && grep -q 'ended at' "$work/body"; }
check "a pass ends with its time" wait_for has_ended

# ---- SIGHUP.
serial() { openssl s_client -connect 127.0.0.1:8443 </dev/null 2>/dev/null | openssl x509 -noout -serial; }
hang held "$pass"
old=$(serial)
echo broken >"$work/gateway.key"
check "--check names a key that cannot be used" refused 'gateway.key: cannot use' "$gateway" -c "$work/g.yaml" --check
kill -HUP "${pid_of[g]}"
wait_for logged g 'event=reload_failed'
is "SIGHUP then keeps the old certificate" "$(serial)" "$old"
make_certificate
(
  cd "$work"
  cp gateway.crt good.crt
  cp gateway.key good.key
  openssl x509 -in good.crt -outform der -out der.crt
  openssl pkcs12 -export -in good.crt -inkey good.key -passout pass: -out pfx.crt
  expired_certificate good.crt good.key >expired.crt
  openssl req -x509 -key good.key -subj /CN=a.example -addext subjectAltName=DNS:a.example -out foreign.crt
  openssl pkey -in good.key -aes256 -passout pass:secret -out locked.key
  openssl req -x509 -newkey ed25519 -nodes -subj /CN=authority -keyout other.key -out other.crt
  cat other.crt good.crt >reversed.crt
  iconv -t utf-16 good.crt >wide.crt
  head -c 200 good.key >cut.key
  : >empty.key
) 2>"$work/out"
install_pair() { cp "$work/$1" "$work/gateway.crt" && cp "$work/$2" "$work/gateway.key"; }
check_says() { { "$gateway" -c "$work/g.yaml" --check || echo "status $?"; } 2>&1 | grep -zE "$1"; }
while read -r certificate key words; do
  install_pair "$certificate" "$key"
  check "--check explains $certificate with $key" check_says "$words"
done <<'FILES'
good.key good.crt is a private key.*status 1
der.crt good.key is DER.*status 1
pfx.crt good.key is PKCS #12.*status 1
wide.crt good.key UTF-16.*status 1
reversed.crt good.key put that one first.*status 1
good.crt locked.key has a passphrase.*status 1
good.crt other.key does not belong.*status 1
good.crt cut.key cut off.*status 1
good.crt empty.key is empty.*status 1
expired.crt good.key expired at.*status 3
foreign.crt good.key warning: .* is for a.example, not for 127.0.0.1
FILES
for fault in 'expired.crt:expired at' 'foreign.crt:is for'; do
  install_pair "${fault%:*}" good.key
  kill -HUP "${pid_of[g]}"
  wait_for logged g "event=reload_failed.* ${fault#*:}"
  is "SIGHUP does not take ${fault%:*}" "$(serial)" "$old"
done
install_pair good.crt good.key
kill -HUP "${pid_of[g]}"
wait_for logged g 'event=reloaded'
is "and takes a good one" "$(serial)" "$(openssl x509 -noout -serial -in "$work/gateway.crt")"
status_with "$pass" /any/s/who release >/dev/null
collect held
check "an open call goes on" logged held '^released 200'

# ---- The router is away.
new=$(make_pass new)
kill9 r-cp
check "without the control plane, a known pass works" gets_status 200 "$pass"
check "and a new one is told to come back" gets_status 503 "$new"
start_controlplane r
check "which works" wait_for gets_status 200 "$new"
kill9 r-dp
check "without the dataplane, /healthz fails" wait_for not is_healthy g
start_dataplane r
wait_for is_healthy g
serves() { [ "$(status_with "$pass" '/any/s/who?timeout=1')" = 200 ]; }
check "afterwards its agents ask and serve again" wait_for serves

# ---- SIGTERM.
start_gateway h 8444 plain 'limits: {drain-s: 1}'
pass=$(make_pass last)
hang drained "$pass"
url=${url_of[h]} hang cut "$pass"
# lint: allow limit: less than the default time for draining
stop h TERM 10
is "a gateway ends when its time for draining is over" "$exit_status" 0
collect cut
check "and says that the call may have run" grep -qzE '"delivered":"unknown".* 503' "$work/cut.log"
kill -TERM "${pid_of[g]}"
wait_for logged g 'event=draining'
check "while it drains, /healthz fails" not is_healthy g
# lint: allow limit: before the time for draining is over
check "its port is closed, so that a proxy takes another gateway" wait_for 20 gets_status 000 "$pass"
has_left() { ! ask --json agent resolve s/hang | jq -e '.members | length > 0'; }
# lint: allow limit: before the time for draining is over
check "its agents leave their capabilities" wait_for 20 has_left
check "and the open call goes on" alive drained
kill9 drained
collect s 20 # lint: allow limit: before the time for draining is over
check "a WebSocket without calls is closed with 1001" logged s '^closed 1001'
collect g 20 # lint: allow limit: likewise
is "then the gateway ends" "$exit_status" 0
# lint: allow limit: sooner than a lease and its grace could end
check "and leaves no agent" wait_for 5 gets 0 '[.agents[].name | select(test("/(s|web|new)/"))] | length' agent list
check "no sanitizer has reported anything" not grep -aE 'Sanitizer|runtime error' "$work"/{g,h}.log
finish
