#!/usr/bin/env bash
# Rotation of the log file that both processes use: moved away, copied and truncated, in a read-only directory, and with
# SIGHUP at any time and any number of times. Each process must reopen the file and continue.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

directory=$work/log
log=$directory/sluice.log
mkdir "$directory"
ln -s log/sluice.log "$work/r-dp.log" # start_dataplane reads this file
write_configuration() { # AGENTS
  local n
  {
    echo "$two_ports"
    echo "log: {file: $log}"
    echo 'agents:'
    for ((n = 0; n < $1; n++)); do
      echo "  - {name: $(agent "a$n"), tenant: 1, endpoint: \"10.77.1.2:$((7700 + n))\"}"
    done
  } | write_router r
}
hang_up() { kill -HUP "${pid_of[r-dp]}" "${pid_of[r-cp]}"; }
# says PROCESS TEXT [FILE]
says() { grep -qE "process=$1 $2" "${3:-$log}"; }
both_say() { # TEXT WHAT [FILE]
  check "the dataplane $2" wait_for says dataplane "$1" "${3:-$log}"
  check "the control plane $2" wait_for says controlplane "$1" "${3:-$log}"
}

write_configuration 1
start_router r 1 2

mv "$log" "$log.1"
hang_up
both_say event=log_reopened "writes to the new file"

# ---- Many times in a row. The control plane reloads its configuration each time; the last version must win.
for ((i = 2; i <= 20; i++)); do
  write_configuration "$i"
  hang_up
done
check "after many SIGHUPs the last configuration is in effect" wait_for gets 20 '.agents | length' agent list

# ---- The directory is read-only: both processes keep the open file and log the error there.
# The file is moved afterwards, by another path: a process that still handles an earlier signal would create it again.
mkdir "$work/writable" "$work/read-only"
mount --bind "$directory" "$work/writable"
mount --bind -o ro "$directory" "$work/read-only"
mount --bind "$work/read-only" "$directory"
mv "$work/writable/sluice.log" "$work/writable/sluice.log.2"
hang_up
both_say 'event=log_reopen_failed .*Read-only' "keeps the old file" "$log.2"
umount "$directory"
hang_up
both_say event=log_reopened "opens a new file as soon as the directory is writable"

# ---- Copied and truncated, as with copytruncate: the file must not begin with a hole.
cp "$log" "$log.3"
: >"$log"
hang_up
both_say event=log_reopened "continues in a truncated file"
is "the truncated file starts with a complete line" "$(head -c 5 "$log")" time=

# ---- `systemctl reload` of the control plane.
mv "$log" "$log.4"
ask config reload >"$work/out"
check "config reload reopens the log file, too" wait_for says controlplane event=log_reopened

# ---- While they start. The signal arrives while a process waits for a reader of its log file, here a pipe; the process
# handles it afterwards.
held() { (((0x$(sed -n 's/^SigBlk:\t//p' "/proc/${pid_of[$1]}/status") & 1) == 1)); }
start_held() { # NAME PROGRAM
  mv "$log" "$log.$1"
  mkfifo "$log"
  start "$1" "$2" --config "$work/r.yaml"
  wait_for held "$1"
  kill -HUP "${pid_of[$1]}"
  mv "$log" "$work/$1.pipe"
  cat "$work/$1.pipe" >"$work/$1.first" & # ends when the process opens the new file
}
rm "$work/r-dp.log"
stop r-cp
stop r-dp
start_held r-dp "$dataplane"
check "SIGHUP does not end a starting dataplane" wait_for says dataplane event=log_reopened
start_held r-cp "$controlplane"
check "nor a starting control plane" wait_for says controlplane event=log_reopened
check "the control plane then reads its configuration again" wait_for says controlplane event=config_reloaded
finish
