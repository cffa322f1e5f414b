#!/usr/bin/env bash
# Who did what: the log and the history name the user whom the kernel names, at any log level and without a secret;
# api.secrets-need-root keeps secrets from api.group, also by way of a rollback.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun

touch /run/sluice-command
mount --bind "$sluice" /run/sluice-command
member() { setpriv --reuid 4242 --regid 65534 --clear-groups /run/sluice-command --socket /run/r/api.sock "$@"; }
write_router r <<YAML
$two_ports
api: {group: $(getent group 65534 | cut -d: -f1)}
log: {level: error}
YAML
start r-dp "$dataplane" --config "$work/r.yaml"
export SLUICE_CLOCK_SHIFT=$work/shift
clock() { echo "$1" >"$work/shift.new" && mv "$work/shift.new" "$work/shift"; }
clock 0
LD_PRELOAD=$build/tests/support/libclock_shift.so start r-cp "$controlplane" --config "$work/r.yaml"
wait_ready r
# Prints the user, call, subject and result of the last command in the log.
last() { sed -nE 's/.* event=command (user=[0-9]+) .* pid=[0-9]+ /\1 /p' "$work/r-cp.log" | tail -n 1; }
commit() { SUDO_USER=somebody-else ask config set "$@" && SUDO_USER=somebody-else ask config commit; } >"$work/out"

# ---- The log.
bank=$(agent bank)
member agent list >"$work/out"
check "a command that only reads is not logged" prints '' last
token=$(member agent token "$bank" --tenant 1)
becomes "a token is" "user=4242 call=Agents.Token subject=\"agent=$bank tenant=1\" result=ok" last
member agent add "$bank" 10.77.2.2:7700 --tenant 1 >"$work/out"
becomes "so is a change" \
  "user=4242 call=Agents.Add subject=\"agent=$bank tenant=1 endpoint=10.77.2.2:7700\" result=ok" last
check "a change fails" not member agent delete "$(agent nobody)"
becomes "and is logged so" "user=4242 call=Agents.Delete subject=\"agent=$(agent nobody)\" result=not_found" last
member store backup /run/backup >"$work/out"
is "a stream is logged at its beginning and its end" \
  "$(sed -n 's/.*user=4242 .*call=Store.Backup subject="directory=.run.backup" //p' "$work/r-cp.log" | xargs)" \
  "result=begun result=ok"

# ---- Secrets where a name belongs.
old_key=00112233445566778899aabbccddeeff new_key=0123456789abcdef0123456789abcdef
pass=$(ask pass create e2e/test/web --tenant 1 | grep -o 'sluice-pass1[.][^ ]*')
check "a pass is no service" refused 'wrong number of parts' ask pass create "$pass" --tenant 1
check "nor is a token" refused . ask pass create "$token" --tenant 1
check "and the error does not repeat it" not grep -F "$token" "$work/said"
check "a key is not revoked" refused "this is the tenant's key" ask revoke --tenant 1 "$old_key"

# ---- A revocation by a clock that was ahead.
clock 3600
ask revoke --tenant 1 e2e/test/web >"$work/out"
clock 0
check "no pass is made that it would void" refused 'clock that was ahead' ask pass create e2e/test/web --tenant 1
ask revoke --tenant 1 --undo 'e2e/test/web/*' >"$work/out"
ask revoke --tenant 1 e2e/test/web >"$work/out"
check "until it is made again" wait_for ask pass create e2e/test/web --tenant 1

# ---- The history. A login can be set where the kernel keeps one, and only once.
commit tenants.one.token-key "$new_key"
by() { get '.revisions[0].by' config history; }
check "the history does not believe the command" grep -qE '^(.* as )?root$' <(by)
if (echo 4243 >/proc/self/loginuid) 2>/dev/null; then
  (echo 4243 >/proc/self/loginuid && commit hold.time-ms 77)
  is "it has the user who logged in" "$(by)" "user 4243 as root"
  check "as the log has" logged r-cp 'user=0 login=4243 by="user 4243 as root" .*call=Configuration.Commit'
fi
check "without the key, a member brings an old key back, and is warned" \
  grep -q 'api.secrets-need-root' <(member config rollback 1)
check "the doctor recommends the key" grep -q 'api.secrets-need-root true' <(ask doctor --timeout 60)

# ---- Only root.
commit api.secrets-need-root true
with_old_key=$(get '.revisions[0].revision' config history)
needs_root() { refused 'only root .*api.secrets-need-root' member "$@"; }
check "a member gets no token" needs_root agent token "$bank" --tenant 1
becomes "which is logged" "user=4242 call=Agents.Token subject=\"agent=$bank tenant=1\" result=refused" last
check "no join token" needs_root cluster join-token
check "changes no key of the cluster" needs_root cluster keys add
# lint: allow limit: it must be refused
check "sees no payloads" needs_root trace --timeout 1
check "has no backup written" needs_root store backup /run/other
check "and does not take the key back" needs_root config rollback 1
check "a member still administers" member agent delete "$bank"
check "root still gets tokens" test "$(ask agent token "$bank" --tenant 1)" = "$token"
commit tenants.one.token-key "$new_key"
check "a member brings no old key back" needs_root config rollback "$with_old_key" --keys
check "root must say that it may" refused 'add --keys' ask config rollback "$with_old_key"
commit hold.time-ms 78
check "a member takes other changes back" member config rollback
check "the history names the member" grep -q 'user 4242$' <(by)
check "root brings the old key back" ask config rollback "$with_old_key" --keys

check "no secret is in the logs" not grep -E "$pass|$token|$old_key|$new_key" "$work"/r-{cp,dp}.log
finish
