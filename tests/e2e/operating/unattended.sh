#!/usr/bin/env bash
# Configuration from scripts: a dry run predicts an apply, and exit status 0 means that the change is in effect, with a
# broken file, behind a symbolic link, beside concurrent commits, and for the kernel's addresses and routes.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

umask 077
openssl rand -hex 32 >"$work/main.key"
write_router r <<YAML
ports:
$(port 1)
tenants:
  - {id: 1, name: main, token-key-file: main.key}
  - {id: 2, name: research, token-key: ffeeddccbbaa99887766554433221100}
YAML
mkdir "$work/checkout" "$work/rendered"
mv "$work/r.yaml" "$work/checkout/"
ln -s checkout/r.yaml "$work/r.yaml"
start_router r 1
live=$work/checkout/r.yaml
new=$work/rendered/new.yaml
cp "$live" "$work/first.yaml"
by_file() { "$sluice" --config "$work/r.yaml" "$@"; }
summary='[.changed, .needs_restart, .changes[].key] | map(tostring) | join(" ")'
# predicts TEXT WANTED: the dry run and the apply of the new file both have this summary.
predicts() {
  is "$1: dry run" "$(get "$summary" config apply "$new" --dry-run)" "$2"
  is "$1: apply" "$(get "$summary" config apply "$new")" "$2"
}

# ---- Preview. The key file is beside the link, not beside its target or the new file.
grep -v research "$live" >"$new"
check "a dry run warns of a removed tenant" \
  mentions '^warning: all agents and passes of tenant research' ask config apply "$new" --dry-run
check "and writes nothing" test ! -e "$live.history"
predicts "a removed tenant" 'true false tenants.research'
check "the file is still a link" test -L "$work/r.yaml"
predicts "the same file again" 'false false'
openssl rand -hex 32 >"$work/main.key"
notes() { get '.notes[]' config apply "$new" --dry-run; }
check "a changed key file is named" mentions '^tenants.main.token-key-file: .*/main.key has changed' notes
check "with a warning" mentions 'passes and tokens of tenant main stop working' notes
predicts "a changed key file" 'true false'
cp "$work/main.key" "$work/old.key"
openssl rand -hex 32 >"$work/main.key"
sed -i 's/main.key/&, previous-token-key-file: old.key/' "$new"
is "a rotation causes no warning" "$(notes | cut -d: -f1)" tenants.main.token-key-file
echo 'rules: []' >"$work/rules.yaml"
echo 'rules-file: rules.yaml' >>"$new"
ask config apply "$new" >/dev/null
echo 'rules: [{name: a, tenant: 1, literal: aaa, action: drop}]' >"$work/rules.yaml"
touch "$work/main.key"
is "only the file with new content is named" "$(notes | cut -d: -f1)" rules-file
check "also by the apply" mentions '^rules-file: .*/rules.yaml has changed' ask config apply "$new"
echo 'hold: {time-ms: 600}' >>"$live"
check "an apply says that it overwrites an edit" mentions '^this overwrites edits' ask config apply "$new"
sed -i 's/^dataplane:/&\n  burst: 16/' "$new"
predicts "a key that needs a restart" 'true true dataplane.burst'
predicts "a key that still waits" 'false true'
cp "$work/first.yaml" "$new"
ask config apply "$new" >/dev/null
echo 'hold: {time-ms: 700}' | tee -a "$live" >>"$new"
predicts "an edit that was not loaded" 'true false hold.time-ms'

# ---- A file that no longer leads to its router.
ms=800
for damage in syntax empty missing; do
  ms=$((ms + 1))
  sed -i "s/time-ms: [0-9]*/time-ms: $ms/" "$new"
  case $damage in
    syntax) echo '  oops: [' >>"$live" ;;
    empty) : >"$live" ;;
    missing) rm "$work/r.yaml" ;;
  esac
  check "damage '$damage': the table compares with the running router" \
    mentions "^hold.time-ms +[0-9]+ +$ms +at once" by_file config apply "$new"
  is "and the repair is in effect" "$(ask config show hold.time-ms)" $ms
done
by_file config set api.socket /run/r/other.sock >/dev/null
by_file config commit >/dev/null
is "the router is found while its new socket waits for a restart" \
  "$(by_file --json config apply "$new" | query .router_running)" true

# ---- The kernel.
missing=0
for n in $(seq 10); do
  ask config add ports.p1.addresses "10.88.$n.1/24" "fd88:$n::1/64" >/dev/null
  ask config add "routes.10.$n.0.0/16" "via=10.88.$n.2" >/dev/null
  ask config add "routes.fd99:$n::/48" "via=fd88:$n::2" >/dev/null
  ask config commit >/dev/null
  { ip route get "10.$n.0.1" && ip route get "fd99:$n::1"; } >/dev/null || missing=$((missing + 1))
  ask config apply "$new" >/dev/null
  prints '' ip route show "10.$n.0.0/16" >/dev/null || missing=$((missing + 1))
done
is "the kernel has followed each commit when it returns" $missing 0

sysctl -qw net.ipv6.conf.sl-p1.disable_ipv6=1
check "an address that was in effect before only causes a warning" ask config apply "$new"
refusal='kernel refused address fd88::1/64 on sl-p1: Permission denied.*disable_ipv6=0'
ask config add ports.p1.addresses fd88::1/64 >/dev/null
check "a commit fails if the kernel refuses its address" refused "$refusal" ask config commit
check "its repetition fails too" refused "$refusal" ask config commit --idempotent
cp "$work/r.yaml" "$work/refused.yaml"
ask config set hold.time-ms 650 >/dev/null
check "an unrelated change only gets a warning" mentions "^warning: the $refusal" ask config commit
check "a retry after it still fails" refused "$refusal" ask config commit --idempotent
ask config apply "$new" >/dev/null
check "a rollback to it fails" refused "$refusal" ask config rollback
ask config apply "$new" >/dev/null
check "an apply fails but is stored" refused 'configuration was stored' ask config apply "$work/refused.yaml"
check "the file has its text" cmp "$work/refused.yaml" "$work/r.yaml"
check "a second apply fails too" refused "$refusal" ask config apply "$work/refused.yaml"
ask config apply "$new" >/dev/null
cp "$work/refused.yaml" "$work/r.yaml"
check "a reload fails" refused "$refusal" ask config reload
check "a second reload fails too" refused "$refusal" ask config reload
ask config apply "$new" >/dev/null
ask config add routes.fd99::/48 via=fe80::2 port=p1 >/dev/null
check "a refused route fails" refused 'kernel refused route fd99::/48 via fe80::2 on sl-p1: .' ask config commit
ask config apply "$new" >/dev/null
sysctl -qw net.ipv6.conf.sl-p1.disable_ipv6=0
ip link set sl-p1 down
ask config add routes.10.30.0.0/16 via=10.77.1.2 >/dev/null
check "a route that waits for its port gets a warning" mentions '^warning: route 10.30.0.0/16 .* waits for a port' \
  ask config commit
ip link set sl-p1 up
wait_for ip route get 10.30.0.1

# ---- Concurrent tasks.
# at_once FUNCTION: runs it with the arguments 1 to 6, and prints how many have failed.
at_once() {
  local n task tasks=() failed=0
  for n in $(seq 6); do
    "$1" "$n" >>"$work/tasks.log" 2>&1 &
    tasks+=($!)
  done
  for task in "${tasks[@]}"; do wait "$task" || failed=$((failed + 1)); done
  echo $failed
}
add_route() { ask config add "routes.10.2$1.0.0/16" via=10.77.1.2 && ask config commit && ip route get "10.2$1.0.1"; }
is "six tasks add a route, commit it and use it" "$(at_once add_route)" 0
check "a further commit has nothing to do" refused 'nothing to commit' ask config commit
mkfifo "$work/edited" "$work/resume"
# overtaken COMMAND...: a task edits and commits, and the command runs in between. Prints the status of its commit.
overtaken() {
  (
    # The shell in between ends with the edit, like sudo.
    sh -c '"$@"; exit' - "$sluice" --socket /run/r/api.sock \
      config set hold.time-ms "$((BASHPID % 5000 + 1000))" >/dev/null
    echo >"$work/edited"
    read -r <"$work/resume"
    ask config commit --comment mine >"$work/overtaken" 2>&1 && echo 0 || echo $?
  ) &
  read -r <"$work/edited"
  "$@" >/dev/null 2>&1 || true
  echo >"$work/resume"
  wait $!
}
commit_and_undo() { ask config commit && ask config rollback; }
commit_refused() {
  sysctl -qw net.ipv6.conf.sl-p1.disable_ipv6=1
  ask config add ports.p1.addresses fd88::1/64 && ask config commit
}
is "a commit succeeds if another task has committed its edit" "$(overtaken ask config commit)" 0
check "which says that its comment is lost" mentions 'does not have this comment' cat "$work/overtaken"
is "but not if it was discarded" "$(overtaken ask config discard)" 1
is "or rolled back" "$(overtaken commit_and_undo)" 1
is "or if that commit has failed" "$(overtaken commit_refused)" 1
sysctl -qw net.ipv6.conf.sl-p1.disable_ipv6=0
ask config set hold.time-ms 651 >/dev/null
ask config set hold.time-ms 652 >/dev/null
is "a script commits two edits" "$(get .changed config commit)" true
check "and its second commit fails" refused 'nothing to commit' ask config commit
apply_own() { sed "s/time-ms: [0-9]*/time-ms: 90$1/" "$new" | ask config apply -; }
is "six tasks apply a file" "$(at_once apply_own)" 0

# ---- What a commit would reject.
ask config set ports.p1.mtu 9000 >/dev/null 2>"$work/out"
check "set warns of it" grep '^fix before a commit: ' "$work/out"
check "the commit names the way out" refused 'sluice config discard' ask config commit
ask config discard >/dev/null
for device in net_af_packet0,iface=nowhere 0000:fe:1f.6; do
  sed "s|^ports:|&\n  - {name: new, device: \"$device\", addresses: [10.9.0.1/24]}|" "$new" >"$work/wrong.yaml"
  check "a dry run rejects the missing device $device" refused 'port new' ask config apply "$work/wrong.yaml" --dry-run
  cp "$work/r.yaml" "$work/good.yaml"
  cp "$work/wrong.yaml" "$work/r.yaml"
  check "so does a check of the router's file" refused 'without a device of port new' ask config check
  cp "$work/good.yaml" "$work/r.yaml"
done
cd "$work"
check "a check reads standard input" mentions '^standard input: ok' ask config check - <"$new"
check "and reports its errors" refused '^standard input:1:1: nonsense' ask config check - <<<'nonsense: 1'
finish
