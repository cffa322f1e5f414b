#!/usr/bin/env bash
# The first router of a cluster loses its disk, and comes back on a machine with another name from one file.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317,SC2016  # functions are called by name; inner shells
. "$(dirname "$0")/../cluster.sh"

side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {restart-grace-s: 1}'
wait_for agrees r
# All of r's files are on one disk, and its name is that of its host.
disk=/run/r
file=$disk/etc/sluice.yaml
on_host() { unshare --uts bash -c 'hostname "$0" && exec "$@"' "$@"; }
mkdir $disk/etc
mkdir -m 700 $disk/etc/keys # and so the key in it is private, whatever its own mode
(umask 022 && echo 00112233445566778899aabbccddeeff >$disk/etc/keys/one.key)
echo "$(agent listed) 1 10.77.1.2:9000" >$disk/fleet
sed -e 's/name: r, //; s/name: one, token-key: [0-9a-f]*/name: one, token-key-file: keys\/one.key/' \
  -e 's/join: \[192.0.2.1\], //' -e "\$a agents-file: $disk/fleet" "$work/r.yaml" >$file
wait_for grep -q 192.0.2.2 $disk/state/cluster.state
kill9 r-cp
start r-cp unshare --uts bash -c 'hostname r && exec "$@"' - "$controlplane" --config $file
wait_ready r
ask agent add "$(agent added)" 10.77.1.2:9001 --tenant 1 >"$work/out"
ask config set tenants.two.rate 1M >"$work/out"
ask config commit --comment 'before the backup' >"$work/out"

backup=$work/r.backup
save() { on_host r "$sluice" --config "$file" backup "$@"; }
check "one command saves the running router" save "$backup"
is "only its owner can read the file" "$(stat -c %a "$backup")" 600
is "tar can" "$(tar -xOf "$backup" keys/cluster.keys)" "$(cat $disk/state/cluster.keys)"
check "nothing else is left" not compgen -G "$disk/state/sluice-backup-*"
check "an earlier backup is not overwritten" refused 'exists; specify a new file' save "$backup"
check "--replace overwrites no other file" refused 'is not a backup' save "$file" --replace
: >"$work/again"
check "but an empty one" save "$work/again" --replace
check "and a backup" save "$work/again" --replace
restore() { on_host spare "$sluice" restore "$@"; }
through_pipe() { save "$1" | restore - --dry-run; }
for to in - /dev/stdout; do check "a backup to $to is read from a pipe" through_pipe $to; done
with_errors() { save - 2>&1 | restore - --dry-run; }
check "no word of the command gets into the stream" with_errors
without_errors() { save - 2>&- | restore - --dry-run; }
check "not even if standard error is closed" without_errors
mkfifo "$work/pipe"
save "$work/pipe" >"$work/out" &
check "and from a named pipe" restore "$work/pipe" --dry-run
check "whose writer succeeds" wait $!
into() { save - | "$@"; return "${PIPESTATUS[0]}"; }
check "a reader that ends early fails the backup" refused 'closed the pipe too early' into dd bs=1 count=9 of=/dev/null
check "and no copy of the store stays" not compgen -G "$disk/state/sluice-backup-*"
exec 9<>"$work/pipe"
"$sluice" --config $file backup "$work/pipe" &
wait_for read -r -t 0 -u 9
kill -KILL $!
check "nor after a kill" wait_for not compgen -G "$disk/state/sluice-backup-*"
exec 9<&-
check "a stream that was cut off is refused" refused 'is truncated' restore - --dry-run < <(head -c -3000 "$backup")
mv $disk/fleet "$work/fleet"
echo 'no agent' >$disk/fleet
check "a backup warns of a broken file" grep 'does not start.*fleet' <<<"$(save "$work/broken" 2>&1)"
check "a dry run judges the files in the backup" not mentions warning restore "$backup" --dry-run
mv "$work/fleet" $disk/fleet
check "and warns of them" grep 'does not start.*fleet' <<<"$(restore "$work/broken" --dry-run)"
check "nothing is restored under a running control plane" refused 'control plane is running' restore "$backup" --replace
in_host at-s unshare --mount bash -c 'mount -t tmpfs tmpfs "$0" && exec "$@"' $disk "$sluice" restore "$backup" \
  >"$work/beside" 2>&1
check "a restore beside the original warns of it" grep 'the original router seems to be still running' "$work/beside"

# ---- The disk is lost, and an agent is revoked meanwhile.
kill9 r-cp
check "a router that is stopped can be saved, too" save "$work/stopped.backup"
mv $disk/state/store "$work/store"
rm $disk/state/store.expected
check "a backup without a store replaces none with one" \
  refused 'has one, so that backup is not replaced' save "$backup" --replace
stop r-dp
find $disk -mindepth 1 -delete
ask_of s revoke --tenant one "$(agent eve)" --wait 0 >"$work/out" 2>&1 || true
is_empty() { prints '' ls -A "$disk"; }
head -c -3000 "$backup" >"$work/cut"
check "a backup that was cut off is refused" refused 'is truncated' restore "$work/cut"
sed 's/token-key-file/token-key-fi1e/' "$backup" >"$work/changed"
check "so is one that was changed" refused 'is damaged: its checksum' restore "$work/changed"
tar -cf "$work/other.tar" -C "$work" r.yaml
check "and another archive" refused 'is not a file that .sluice backup. has written' restore "$work/other.tar"
mkdir $disk/state
mount -t tmpfs -o ro tmpfs $disk/state
check "a place that cannot be written stops all" refused 'nothing was changed.*Read-only' restore "$backup"
umount $disk/state
rmdir $disk/state
check "a dry run passes" restore "$backup" --dry-run
check "none of these has left anything" is_empty

check "one command restores it" restore "$backup"
is "secrets are private" \
  "$(stat -c %a $disk/etc/keys/one.key $disk/state{,/cluster.keys,/store} $file.history | xargs)" \
  "600 700 600 700 700"
start r-dp "$dataplane" --config $file
plug 1
start r-cp "$controlplane" --config $file
for name in r s; do check "$name finds nothing wrong in the cluster" wait_for agrees "$name"; done
is "the router has its name" "$(get .router_name status)" r
is "its agents" \
  "$(get '[.agents[].name] | sort | join(" ")' agent list)" "$(agent added) $(agent listed)"
check "its history" grep 'before the backup' <(ask config history)
is "with the restore, which has set the name" "$(get '.revisions[0].how' config history)" restore
check "and the later revocation" wait_for gets 1 '.revocations | length' revoked

# ---- Over a router that is there.
has_stored() { [ "$(get_of s '.unconfirmed | length' revoked)" = 0 ]; }
wait_for has_stored
kill9 r-cp
echo '# changed' >>$disk/fleet
check "nothing is overwritten unasked" refused "^ *$disk/fleet" restore "$work/stopped.backup"
ask_of s cluster join-token >"$work/token"
check "--replace keeps the later revocation" grep 'later revocations kept: 1' \
  <<<"$(restore "$work/stopped.backup" --replace --token-file "$work/token")"
check "and the earlier files" grep -q changed $disk/fleet.old-1
finish
