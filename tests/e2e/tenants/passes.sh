#!/usr/bin/env bash
# Three replicas serve with one file. What their pass does not allow is refused with its reason, a lease keeps its pass
# over a restart and ends with it, and no secret is printed.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
write_router r <<YAML
$two_ports
  - {id: 3, name: three, token-key: 0123456789abcdef0123456789abcdef, tokens: false, names: ['own/**'], agents: 5}
metrics: {listen: "127.0.0.1:9464"}
YAML
start_router r 1 2
denied() { metric "sluice_request_denied_total{reason=\"$1\"}"; }
members() { gets "$2" '.members | length' agent resolve "$1"; }
says() { "${@:2}" 2>&1 | tee "$work/said" || true; grep -qE -- "$1" "$work/said"; }

web=$work/web.agent
create_web() { ask pass create acme/prod/web --tenant 1 --offer echo --instances 3 --file "$web" "$@" >"$work/out"; }
create_web --router 10.77.2.1
is "only its owner can read the file" "$(stat -c %a "$web")" 600
is "pass show says what it allows" "$(get '[.service, .offer[], .instances, (.expires_s - .issued_s) / 86400] | @csv' \
  pass show "$web")" '"acme/prod/web","echo",3,90'
start_in h2 web1 "$build/tests/unit/include/sdk/echo-agent" "$web"
for n in 2 3; do start_in h2 "web$n" "$sluice" answer echo --file "$web"; done
check "three replicas register with one file" wait_for members echo 3

ask pass create acme/prod/client --tenant 1 --offer 'client/*' --weight 2 --want city >"$work/client.pass"
as_client() { SLUICE_PASS=$(<"$work/client.pass") SLUICE_ROUTERS=10.77.1.1 in_host h1 timeout 60 "$@"; }
is "a program needs only SLUICE_PASS and SLUICE_ROUTERS" "$(as_client "$sluice" ask @echo --data hello)" hello
if [[ $(ldd "$(program libsluice-agent.so.0)") != *san.so* ]]; then  # Python cannot load a sanitized library
  is "in Python, too, and a pass can be an argument" "$(as_client env PYTHONDONTWRITEBYTECODE=1 \
    PYTHONPATH="$source_root/include/sdk/python" SLUICE_AGENT_LIBRARY="$(program libsluice-agent.so.0)" \
    /usr/bin/python3 -c 'import os, sluice.sync as s
with s.Agent() as a, s.Agent(pass_=os.environ.pop("SLUICE_PASS")) as b:
    print(a.request("@echo", "a", 10).text, b.request("@echo", "b", 10).text)')" "a b"
fi
# lint: allow limit: how long it listens
listens() { as_client "$sluice" listen --tenant 1 --router 10.77.1.1 --timeout 0.1 "$@"; }
check "and with sluice listen" listens --capability client/a --capability weight:2

check "a wrong offer is refused" refused "does not allow 'payments/charge'; it may offer client/\*" \
  as_client "$sluice" answer payments/charge
check "a wrong weight" refused 'its highest weight is 2' listens --capability weight:1000
check "a selector that the pass allows" listens --want city=Bern
check "and another" refused "selector of 'zone'; it may subscribe to city" listens --want zone=1
create_shop() {
  ask pass create acme/prod/shop --tenant 1 --router 10.77.2.1 --file "$work/shop.agent" "$@" >"$work/out"
}
create_shop
check "by default none" refused 'a pass made with --want' \
  in_host h2 "$sluice" listen --file "$work/shop.agent" --want city=Bern
create_shop --want '*'
start_in h2 shop "$sluice" listen --file "$work/shop.agent" --want city=Bern --want zone=1
wants() { gets "$1" '[.selectors[].selector] | sort | join(",")' selector list; }
wait_for wants city=Bern,zone=1
create_shop --want city --instances 1
check "a narrower pass ends the selectors that it does not allow" wait_for wants city=Bern
check "and the program is told" wait_for logged shop "selectors are not in effect: .* of 'zone'"
kill9 shop
gives_way() {
  as_client "$sluice" selector publish --record <(echo '{"city": "Bern"}') --text x --timeout 0.2 || true
  # lint: allow limit: how long it listens
  in_host h2 "$sluice" listen --file "$work/shop.agent" --timeout 0.1
}
check "an instance whose host reports it gone gives way" before_expiry gives_way
check "a wrong name" says 'the pass is for the names acme/prod/client/\*' listens --name acme/prod/bank/1
check "one instance too many" refused 'allows 3 instances' in_host h2 "$sluice" answer echo --file "$web"
for reason in pass_offer pass_weight pass_instances; do check "$reason is counted" [ "$(denied $reason)" -ge 1 ]; done
check "a tenant can do without tokens" says 'accepts only passes' ask agent token own/a/b/c --tenant 3
check "a service must fit the tenant's names" says 'no agent could register' ask pass create acme/prod/x --tenant 3
check "and its agents" says 'only 5 agents' ask pass create own/prod/x --tenant 3 --instances 6

create_web
renewed=$(get .id pass show "$web")
check "the running replicas take a new pass from their file" wait_for gets "$renewed 3" \
  '[.passes[] | select(.service == "acme/prod/web") | "\(.id) \(.agents)"] | join(",")' pass list

# Only the restarted control plane can end this lease, because the program is gone.
ask pass create acme/prod/brief --tenant 1 --offer brief --lasts 8 --router 10.77.2.1 --file "$work/brief.agent" \
  >"$work/out"
start_in h2 brief "$sluice" answer brief --file "$work/brief.agent"
wait_for logged brief answering
kill9 brief
kill9 r-cp
start_controlplane r
check "leases keep their pass over a restart" gets 3 ".passes[] | select(.id == \"$renewed\") | .agents" pass list
check "a lease ends with its pass" wait_for logged r-cp 'event=leases_ended reason=pass_ended agents=1 '
check "and the pass is refused from then on" refused 'of acme/prod/brief expired at' \
  in_host h2 "$sluice" answer brief --file "$work/brief.agent"

# A pass that was issued long ago, made as agent.proto describes it.
/usr/bin/python3 - >"$work/old.agent" <<'PY'
import base64, hmac, time
def varint(n): return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)
def text(field, data): return varint(field << 3 | 2) + varint(len(data)) + data
def number(field, value): return varint(field << 3) + varint(value)
def digits(data): return base64.urlsafe_b64encode(data).decode().rstrip("=")
now = int(time.time())
claims = (number(1, 1) + text(2, b"acme/prod/old") + text(3, b"12345678") + number(4, now + 86400) + text(5, b"old")
          + number(7, now - 89 * 86400))
secret = hmac.digest(bytes.fromhex("00112233445566778899aabbccddeeff"), b"sluice-pass-1" + claims, "sha256")
print(f"pass: sluice-pass1.{digits(claims)}.{digits(secret)}\nrouters: 10.77.2.1")
PY
start_in h2 old "$sluice" answer old --file "$work/old.agent"
check "a program is warned before its pass ends" wait_for logged old 'warning: pass 3132333435363738 .* expires at'
check "so is the operator" says 'pass 3132333435363738 of acme/prod/old expires at' \
  ask --config "$work/r.yaml" doctor --timeout 60
becomes "and the monitoring" 1 metric sluice_registry_ending_pass_agents

# The pass now belongs to a job that is not running.
stop old
warning() { get '[.problems[] | select(.name == "pass_ends") | .message] | join(",")' status; }
wait_for says 'acme/prod/old ends .* last used' warning
ask pass create acme/prod/gone --tenant 1 --lasts 1s >"$work/gone.pass"
ask revoke --file "$work/gone.pass" >"$work/out"
sleep 1
stop r-cp
start_controlplane r
check "a revoked pass is not renewed after its expiry" refused 'revoked' ask pass renew "$work/gone.pass"
check "an idle pass is remembered over a restart" says 'acme/prod/old ends .* last used' warning
mount --bind "$work/old.agent" "$work/old.agent"
check "a mounted file cannot be renewed" refused 'old.agent.*busy' ask pass renew "$work/old.agent"
check "so the warning stays" says 'acme/prod/old ends' warning
umount "$work/old.agent"

printf '\r\nrekey-s: 60  # mine\r\n' >>"$work/old.agent"
chmod 640 "$work/old.agent"
unchanging() {
  get '.lasts_s = .expires_s - .issued_s | del(.id, .issued_s, .expires_s, .key, .ending)' pass show "$1"
  sed 's/sluice-pass1.*//' "$1"
  stat -c %a "$1"
}
before=$(unchanging "$work/old.agent")
ask revoke --file "$work/shop.agent" >"$work/out"
check "a revoked pass is not renewed" refused 'shop.agent: the pass is revoked' \
  ask pass renew "$work"/{shop,old}.agent
is "the next file is, which ends the warning" "$(get .ending pass show "$work/old.agent")$(warning)" false
is "its claims, lines and mode stay" "$(unchanging "$work/old.agent")" "$before"
check "an expired pass can be renewed" ask pass renew --days 1 "$work/brief.agent"
is "and works again" "$(in_host h2 "$sluice" ask @echo --file "$work/brief.agent" --data hello)" hello
sed "s/[^.]*\$/$(sed -n 's/^pass: .*\.//p' "$web")/" "$work/client.pass" >"$work/altered.pass"
check "a pass with a wrong signature cannot" refused 'was altered' ask pass renew "$work/altered.pass"
is "replacing a pass prints the difference, and one of release 0.3.0 keeps its selectors" \
  "$(ask pass create acme/prod/old --tenant 1 --file "$work/old.agent" 2>&1 >"$work/out" | tail -n +2)" \
  '  may offer: old -> nothing'
ask pass create acme/prod/gone --tenant 1 --file "$work/gone.pass" >"$work/out"
is "a file with only a pass keeps that form" "$(cut -d . -f 1 "$work/gone.pass")" sluice-pass1
check "a credentials file keeps its settings" grep -q '^rekey-s: 60' "$work/old.agent"

pass=$(<"$work/client.pass")
{ ask pass show "$pass" || ask ask @echo --data x --file "$pass" || true; } >"$work/mistakes.log" 2>&1
check "a pass in place of a file is an error" logged mistakes 'sluice-pass1\.\*\*\* cannot be read'
check "no log or error has a secret" not grep -rF -e "${pass##*.}" -e "$(sed -n 's/^pass: .*\.//p' "$web")" \
  "$work"/*.log /run/r/state
finish
