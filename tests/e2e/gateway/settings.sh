#!/usr/bin/env bash
# The settings of the router and the gateway share one syntax, and a change does only what its diff says.
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/gateway.sh"

start_gateway_router
start_gateway g 7680 plain
edit() { "$sluice" gateway "$@" --file "$work/g.yaml"; }
commit() { ask config "$@" >/dev/null && ask config commit; }
policy() { ask capability explain echo --tenant 1 | grep -oE 'policy:? +[a-z]+' | awk 'NR == 1 {print $2}'; }
completes() { "$sluice" complete -- "sluice gateway $1" | xargs; }
like() { check "$1" grep -E "$3" <<<"$2"; }

# ---- The router.
like "the diff shows a default that follows" "$(ask config set tenants.one.rate=2M hold.time-ms=2s)" \
  'tenants.one.burst +0 +200000 \(indirect\)'
ask config commit >/dev/null
is "one key is shown" "$(ask config show tenants.one.rate)" 2000000
is "a section is shown as JSON" "$(get '."time-ms"' config show hold)" 2000
is "an omitted default is shown" "$(ask config show jobs.keep-done-s) $(ask config show ports.local.enabled)" \
  '86400 true'
like "a plaintext tenant is pointed out" "$(commit add tenants.lab)" 'lab are not encrypted'
like "so is a missing file" "$(commit set jobs.database-file "$work/absent")" 'sluice-jobs cannot start'
start_echo
ask capability add echo --policy hash >/dev/null
commit add capabilities.echo error-percent=2 >/dev/null
is "a threshold keeps the policy" "$(policy)" hash
commit set capabilities.echo.policy turn >/dev/null
is "an explicit policy replaces it" "$(policy)" turn
echo '{dataplane: {workers: [0], mbufs: 1024}, ports: [{name: a, device: net_null0}]}' >"$work/small.yaml"
check "too few buffers fail the check" refused 'too few buffers' "$sluice" config check "$work/small.yaml"
check "and cannot be applied" refused 'buffers' ask config apply "$work/small.yaml"

# ---- The gateway.
like "a value can have a unit" "$(edit set limits.idle-s 2m)" 'limits.idle-s +75 \(default\) +120 +after a reload'
edit set 'sign-in.blocked=Bob Lee' >/dev/null
edit add sign-in.blocked 'Ann Lee' eve >/dev/null
edit delete sign-in.blocked 'Bob Lee' >/dev/null
is "deleting needs an item" "$(edit delete sign-in.blocked 2>/dev/null || echo "status $?")" 'status 2'
like "replacing a list names what it loses" "$(edit set sign-in.blocked=joe --dry-run)" "'eve' is no longer blocked"
is "the other commands keep the rest of the list" "$(edit show sign-in.blocked)" 'Ann Lee,eve'
edit set 'sign-in.blocked=[]' >/dev/null
seq 8 | xargs -P 8 -n 1 "$sluice" gateway add --file "$work/g.yaml" sign-in.blocked >/dev/null
is "concurrent commands lose no item" "$(edit show sign-in.blocked | tr , '\n' | sort | xargs)" "$(seq 8 | xargs)"
like "a missing comma is pointed out" "$(edit set 'sign-in.blocked=a@x b@x' 2>&1)" 'separate users with commas'
is "completion works" "$(completes 'set limits.dr'; completes 'set audit a'; completes 'set url=x audit=o')" \
  $'limits.drain-s\nall\noff'
kill -HUP "${pid_of[g]}"
check "a reload applies these changes" wait_for logged g event=reloaded
like "another address needs a restart" "$(edit set listen 127.0.0.1:7681)" \
  'url .*\(indirect\) +after a restart of sluice-gateway'
edit add origins https://app.example >/dev/null
kill -HUP "${pid_of[g]}"
check "and the gateway agrees" wait_for logged g 'event=reload_failed.*listen'
like "but applies the other changes" "$(curl -si -X OPTIONS -H 'Origin: https://app.example' \
  -H 'Access-Control-Request-Method: POST' http://127.0.0.1:7680/any/echo)" 'Allow-Origin: https://app.example'
cat >"$work/grants.yaml" <<'YAML'
gateway:
  sign-in:
    issuer: https://id.example.com
    pass-file: people.pass
    grants:
      - {claim: groups, has: sales, call: [crm]}  # first
      - tools: [demo/echo]  # second
      - {claim: groups, has: engineering, call: [build]}  # third
YAML
for deleted in 'claim=groups has=sales:first' 'tools=demo/echo:second'; do
  wanted=$(grep -v "# ${deleted#*:}" "$work/grants.yaml")
  xargs "$sluice" gateway delete --file "$work/grants.yaml" sign-in.grants <<<"${deleted%:*}" >/dev/null
  is "deleting the ${deleted#*:} grant keeps the lines of the others" "$(cat "$work/grants.yaml")" "$wanted"
done
finish
