#!/usr/bin/env bash
# sluice setup --jobs without systemd, and root's backup and restore of a directory that belongs to the daemon's user.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun

# The usual paths, but only this scenario sees what it writes to them.
for folder in etc var/lib var/log; do
  mkdir -p "/run/over/$folder"/{upper,work}
  mount -t overlay overlay -o "lowerdir=/$folder,upperdir=/run/over/$folder/upper,workdir=/run/over/$folder/work" \
    "/$folder"
done
directory=/var/lib/sluice-jobs
erase() { rm -rf /etc/sluice /var/lib/sluice "$directory"; }
erase
ln -s /var/log/sluice-{dataplane,controlplane,jobs}.log "$work/"
sed -i '/^sluice-jobs:/d' /etc/passwd /etc/group
echo 'sluice-jobs:x:60998:' >>/etc/group
echo 'sluice-jobs:x:60998:60998::/:/usr/sbin/nologin' >>/etc/passwd
ask_of() { "$sluice" "${@:2}"; }
# says PATTERN ARGUMENT...
says() {
  "$sluice" "${@:2}" >"$work/said" 2>&1 </dev/null || { cat "$work/said" && return 1; }
  cat "$work/said"
  grep -qE -- "$1" "$work/said"
}
refuses() { ! says "$@" && grep -qE -- "$1" "$work/said"; }
result() { ask job result "$id" --tenant main --timeout 60; }

check "a dry run states what jobs allow" says 'may call as any service of tenant main' setup --local --jobs --dry-run
check "setup starts a new router with jobs" says '^start sluice-jobs' setup --local --jobs
is "the daemon runs as its user" "$(awk '/^Uid/ {print $2}' "/proc/$(</run/sluice/jobs.pid)/status")" 60998
check "a second run changes nothing" says '^nothing to change' setup --jobs
check "--undo stops the daemon" says '^stop sluice-jobs' setup --undo
check "and keeps the jobs" test -e "$directory/jobs.db"

erase
ask setup --local >/dev/null
ask config set jobs.min-free-mb 1 >/dev/null && ask config commit >/dev/null
pid=$(get .dataplane.pid status)
check "a running router gets jobs" says '^enable jobs for tenant main' setup --jobs --tenant main
is "without a restart" "$(get .dataplane.pid status)" "$pid"
start echo "$sluice" answer echo --file /etc/sluice/first/echo.agent
id=$(ask job submit @echo --data hello --file /etc/sluice/first/asker.agent)
is "a job runs" "$(result)" hello
stop echo
check "a report has the daemon's log" says event=active report -

check "a backup has the jobs" says 'contains the stored jobs' backup "$work/backup"
mv "$directory/jobs.key" "$directory/saved"
echo secret >/var/lib/root-only
for kind in --symbolic --physical; do
  ln --force "$kind" /var/lib/root-only "$directory/jobs.key"
  check "it follows no link made with $kind" refuses 'must be a regular file' backup "$work/other"
done
mv "$directory/saved" "$directory/jobs.key"
kill "$(</run/sluice/controlplane.pid)"
check "a restore is refused while the daemon runs" \
  wait_for refuses 'sluice-jobs is running' restore "$work/backup" --replace
ask setup --undo >/dev/null
check "a stopped router is backed up too" says 'contains the stored jobs' backup "$work/backup" --replace

# The new machine has another user id, and then also a disk for the jobs.
sed -i 's/^sluice-jobs:x:60998/sluice-jobs:x:60997/' /etc/passwd
for place in directory disk; do
  erase
  [ $place = directory ] || { mkdir "$directory" && mount -t tmpfs tmpfs "$directory"; }
  check "the jobs are restored to a new $place" says "^restored $directory" restore "$work/backup"
  is "for the daemon's user alone" "$(stat -c %u:%a "$directory"{,/*} | xargs)" \
    '60997:700 60997:600 60997:600 60997:600'
  check "a plain setup starts the daemon" says '^start sluice-jobs' setup
  is "which has the result" "$(result)" hello
  ask setup --undo >/dev/null
done
finish
