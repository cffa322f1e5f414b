#!/usr/bin/env bash
# When a trial ends without a confirmation, what ran before runs again, also from the files that the configuration
# names. Nobody else's change is accepted and then lost. Files that have become empty mean "none".
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

cd "$work"
umask 022
mkdir fixed
(umask 077 && echo 000102030405060708090a0b0c0d0e0f >three.key)
echo "$(agent old) 1 10.77.1.2:9000" >fleet
echo 'rules: [{name: old, tenant: 1, literal: abcdef, action: count}]' >fixed/rules.yaml
write_router r <<YAML
$two_ports
  - {id: 3, name: three, token-key-file: three.key}
agents-file: fleet
rules-file: fixed/rules.yaml
YAML
start_router r 1 2
in_effect() {
  get '[.agents[].name] | join(" ")' agent list
  get '[.rules[].name] | join(" ")' rule list
  ask agent token "$(agent any)" --tenant 3
  get '.tenants | length' config show
}
files() { stat -c '%n %a' r.yaml three.key fleet fixed/rules.yaml && cat r.yaml three.key fleet fixed/rules.yaml; }
before=$(in_effect && files)
is_as_before() { diff <(echo "$before") <(in_effect && files); }
change_files() {
  echo 0f0e0d0c0b0a09080706050403020100 >three.key
  echo "$(agent new) 1 10.77.1.2:9000" >fleet
  echo 'rules: [{name: new, tenant: 1, literal: abcdef, action: drop}]' >fixed/rules.yaml
}

# ---- Only named files have changed.
change_files
check "diff names an edited file" grep 'rules.yaml has changed.*config reload' <(ask config diff)
check "so does a commit" refused 'nothing to commit, but .* has changed.*--confirm' ask config commit
is "the router's file of rules can be checked by itself" "$(get '.tenants[0].rules' rule check fixed/rules.yaml)" 1
check "keys, agents and rules can be tried by themselves" ask config commit --confirm 1h
is "they are in effect" "$(in_effect | head -n 2 | xargs)" "$(agent new) new"
check "a reload that changes nothing passes, as when the log is rotated" ask config reload
echo "$(agent tool) 1 10.77.1.2:9001" >>fleet
check "a tool's reload is refused" refused 'has not been confirmed yet.*fleet is not in effect' ask config reload
kill -HUP "${pid_of[r-cp]}"
refusals() { [ "$(grep -c event=reload_refused r-cp.log)" = 2 ]; }
check "also by a signal" wait_for refusals
check "a rollback ends the trial" ask config rollback
check "all is as before" is_as_before
in_file() { get '.revisions[] | select(.in_file) | .how' config history; }
is "the history shows the end of the trial" "$(in_file)" "rollback to 1"
check "and diff names no file" not mentions 'has changed' ask config diff
check "what was tried is kept" grep -rq "$(agent tool)" r.yaml.history/undone

# ---- The file has an edit that was never loaded, and the control plane is killed during the trial.
change_files
sed -i '/name: three/a\  - {id: 4, name: four, token-key: 00112233445566778899aabbccddee00}' r.yaml
ask config set tenants.one.rate 2M >"$work/out"
ask config commit --confirm 1h >"$work/out"
check "no backup is made of a trial" refused 'has not been confirmed yet' ask backup r.backup
kill9 r-cp
sed -i 's/^until-boottime-ns: .*/until-boottime-ns: 1/' r.yaml.history/unconfirmed # the time is over
rm fleet
start_controlplane r
chmod 644 fleet # one that was deleted comes back for its owner only
check "the next control plane returns to what ran, not to what stood in the file" is_as_before

# ---- A file that cannot be written back.
echo 'rules: []' >fixed/rules.yaml
mount --bind -o ro fixed fixed
check "--confirm refuses, and names it" \
  refused 'fixed/rules.yaml has changed, and --confirm could not restore it' ask config commit --confirm 1h
is "and has changed nothing" "$(get '.rules | length' rule list)" 1
umount fixed

# ---- The disk becomes read-only during a trial.
echo 'rules: [{name: old, tenant: 1, literal: abcdef, action: count}]' >fixed/rules.yaml
ask config set tenants.one.rate 7M >"$work/out"
ask config commit --confirm 5s >"$work/out"
mount --bind -o ro r.yaml.history r.yaml.history
check "the trial ends nevertheless" wait_for logged r-cp 'config_not_confirmed.*file_restored=false'
check "with the earlier configuration" gets true '.tenants[0].rate < 7000000' config show
check "and status says what is left to do" wait_for gets trial_overdue '.problems[].name' status
umount r.yaml.history
# lint: allow limit: the router waits between its attempts
check "the file follows when it can be written" wait_for 90 test ! -e r.yaml.history/unconfirmed
check "all is as before again" wait_for is_as_before

# ---- A pattern that earlier releases accepted blocks nothing.
cat >fixed/rules.yaml <<'EOF'
rules: [{name: word, tenant: 1, match: 'пароль\b', action: drop}]
EOF
check "rule check refuses a doubtful pattern" refused 'would not mean what it says' "$sluice" rule check r.yaml
check "a commit warns of it" grep 'warning.*would not mean' <(ask config commit --confirm 1h)
ask config rollback 1 >"$work/out"
check "a rollback to any revision restores the files of a trial" grep -q 'name: old' fixed/rules.yaml
echo 'rules: []' >fixed/rules.yaml

# ---- After a trial of rules alone, a rollback undoes no other change.
ask config set tenants.one.rate 3M >"$work/out"
ask config commit >"$work/out"
echo 'rules: [{name: kept, tenant: 1, literal: abcdef, action: count}]' >fixed/rules.yaml
ask config commit --confirm 1h >"$work/out"
ask config confirm >"$work/out"
check "a rollback refuses, and says what to do" refused 'has changed only files.*config reload' ask config rollback
is "the change before stays" "$(get '.tenants[0].rate' config show)" 3000000
echo 'rules: []' >fixed/rules.yaml
ask config commit --confirm 1s >"$work/out"
is_taken_back() { in_file | grep 'was not confirmed'; }
check "the history shows that such a trial has run out" wait_for is_taken_back
settled() { [ ! -e r.yaml.history/unconfirmed ] && gets kept '.rules[0].name' rule list; }
check "and the confirmed rules are back" wait_for settled
echo 'rules: []' >fixed/rules.yaml

# ---- The last rule and the last agent are taken out.
echo '# nobody' >fleet
check "empty lists are taken" ask config reload
is "and end what they had" "$(get .state rule list) $(get '.agents | length' agent list)" "none 0"
: >fixed/rules.yaml
stop r-cp
start_controlplane r
check "a start with an empty file of rules only warns" logged r-cp 'config_warning.*the file is empty'
finish
