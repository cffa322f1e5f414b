#!/usr/bin/env bash
# How `sluice dev` starts and ends: beside others, after signals, in a container, and when something is in its way.
# shellcheck source=tests/e2e/dev/user.sh disable=SC2317,SC2016  # functions are called by name; inner shells
. "$(dirname "$0")/user.sh"

dev() { "${as_user[@]}" sluice dev "$@"; }
status_of() { "$@" >"$work/said" 2>&1 && echo 0 || echo $?; }
nothing_runs() { not pgrep -a -u nobody -r D,R,S,T; }
nothing_is_left() { nothing_runs && prints '' find "$home/tmp" -mindepth 1; }

is "the command has input, output and its own arguments" \
  "$(echo in | dev -- sh -c 'cat; printf "[%s]" "$@"' - '' --json 'a b' 2>&1 | xargs)" 'in [][--json][a b]'
is "its status is returned" "$(status_of dev -- sh -c 'exit 42') $(status_of dev -- sh -c 'kill -9 $$')" '42 137'
check "it inherits no descriptor" not mentions 'dev\.lock|\.log$|eventfd' dev -- sh -c 'ls -l /proc/$$/fd'
read -r blocked ignored <<<"$(dev -- awk '/^Sig(Blk|Ign)/ {printf "0x%s ", $2}' /proc/self/status)"
is "and no blocked or ignored signal" "${ignored:+$(((blocked | ignored) & 0x7fffffff))}" 0
dev -- sh -c 'sluice answer left & (sh -c "trap \"\" TERM; touch deaf; sleep 1000" &)
  until [ -e deaf ]; do sleep 0.05; done' &>/dev/null
check "what it leaves behind is ended" nothing_is_left

"${as_user[@]}" sh -c 'sleep 999 & exec sluice dev -- true'
check "but not what its shell had started before" kill "$(pgrep -f '^sleep 999')"

# Each offers the same capability, waits for the others, and must get only its own replies.
for n in 1 2 3 4; do
  start "dev$n" "${as_user[@]}" sluice dev -- sh -ec 'sluice answer who --data "$0" 2>/dev/null &
    until sluice ask @who --data "" >/dev/null 2>&1; do sleep 0.2; done
    touch "up$0"
    until [ -e up1 ] && [ -e up2 ] && [ -e up3 ] && [ -e up4 ]; do sleep 0.2; done
    for _ in 1 2 3 4; do curl -fsS -H "Authorization: Bearer $SLUICE_PASS" -d "" "$SLUICE_URL/any/who"; done' "$n"
done
for n in 1 2 3 4; do wait_for not alive "dev$n" && stop "dev$n"; done
is "four at once do not meet" "$(head -qc 4 "$work"/dev[1-4].log)" 1111222233334444

for row in 'INT 130' 'TERM 143' 'HUP 129' 'KILL 137'; do
  read -r signal status <<<"$row"
  start dev "${as_user[@]}" sluice dev --dir kept
  check "it starts where another one was" dev --dir kept --env --timeout 60
  stop dev "$signal"
  [ "$signal" = KILL ] || is "SIG$signal ends it with status 0" "$exit_status" 0
  start dev "${as_user[@]}" sluice dev -- sh -c 'echo "$0"; exec sleep 1000' "$signal"
  wait_for logged dev "^$signal\$"
  stop dev "$signal"
  is "SIG$signal ends its command" "$exit_status" "$status"
  check "and no process is left" wait_for nothing_runs
done
check "the next start works" dev --dir kept -- true
check "and one with a temporary folder" dev -- true
check "has removed that of the killed one" nothing_is_left

cat >keys.sh <<'SHELL'
trap 'sluice ask @dev/echo --data once. | cat' INT
sh -c 'echo up; exec sleep 1000'
sleep 0.5
echo end.
SHELL
is "Ctrl-C reaches the command once, while the router still runs" "$("${as_user[@]}" /usr/bin/python3 -c 'import os, pty
pid, terminal = pty.fork()
if pid == 0:
    os.execvp("sluice", ["sluice", "dev", "--", "sh", "keys.sh"])
lines = os.fdopen(terminal, "rb")
lines.readline()
os.write(terminal, b"\x03")
print(lines.readline().decode().replace("^C", "").strip(), os.waitpid(pid, 0)[1])')" 'once.end. 0'

dies_of() { "${as_user[@]}" /usr/bin/python3 -c 'import subprocess, sys; print(subprocess.call(sys.argv[1:]))' "$@"; }
is "it dies of the SIGINT that ends its command, so that a script stops" \
  "$(dies_of sluice dev -- sh -c 'kill -INT $PPID; exec sleep 1000')" -2
is "nohup protects the command" \
  "$("${as_user[@]}" nohup sluice dev -- sh -c 'kill -HUP $PPID $$; echo alive' 2>&1 </dev/null)" alive
is "SIGUSR1 is passed on" "$(status_of dev -- sh -c 'trap "exit 7" USR1; kill -USR1 $PPID; sleep 1000 & wait')" 7
is "the pass does not go to a proxy" \
  "$("${as_user[@]}" http_proxy=http://127.0.0.1:3128 no_proxy=a.example sluice dev -- \
    sh -c 'curl -fsS -H "Authorization: Bearer $SLUICE_PASS" -d "$no_proxy" "$SLUICE_URL/any/dev/echo"')" \
  a.example,127.0.0.1
start dev sh -c 'exec "$@" >&-' - "${as_user[@]}" sluice dev --dir kept
dev --dir kept --env --timeout 60 >/dev/null
stop dev
check "without standard output, no file gets its text" not test -s kept/dev.lock

start dev unshare --pid --fork --mount-proc "${as_user[@]}" sluice dev --dir kept
check "it runs as process 1" dev --dir kept --env --timeout 60
kill -TERM "$(pgrep -P "${pid_of[dev]}")"
wait_for not alive dev && stop dev
is "and obeys SIGTERM there" "$exit_status" 0

is "a daemon that ends takes the command with it" \
  "$(status_of dev -- sh -c 'kill -9 $(pgrep -P $PPID sluice-control); exec sleep 1000')" 1
check "and its log is shown" grep -Pzq 'controlplane was killed by signal 9.*\n.*event=' "$work/said"
check "nothing is left of that" nothing_is_left

for name in "$(printf 'long%.0s' {1..60})" "it's a, b: #c?"; do
  is "a folder whose name does not suit sockets works" \
    "$(dev --dir "$name" -- sh -c 'eval "$(sluice dev --env)"; sluice status >&2 && sluice ask @dev/echo --data hi' \
      2>/dev/null)" hi
done
mv "$name" moved
sed -i 's/workers: .*/workers: [1000]/' moved/sluice.yaml
check "so does one that was moved, from a machine with more cores" dev --dir moved -- sluice status

# refuses WHAT STATUS REMEDY COMMAND...
refuses() {
  is "$1: status $2, and one line" "$(status_of "${@:4}") $(wc -l <"$work/said")" "$2 1"
  check "which has a remedy" grep -E -- "$3" "$work/said"
}
start dev "${as_user[@]}" sluice dev --dir kept
dev --dir kept --env --timeout 60 >/dev/null
refuses "a used folder" 1 'already running.*--dir' dev --dir kept -- true
refuses "a used port" 1 '7680.*in use.*--listen' dev
check "the router that has them is unharmed" "${as_user[@]}" sluice ask @dev/echo --data hi --file kept/dev.agent
stop dev
refuses "no router for --env" 1 'start one with: sluice dev' dev --env --timeout 0.1
refuses "a privileged port" 1 'denied.*--listen' dev --listen 80
refuses "a wrong address" 2 'must be like' dev --listen here:now
mkdir read-only full
mount -t tmpfs -o ro tmpfs read-only
refuses "a read-only folder" 1 'Read-only.*--dir' dev --dir read-only
refuses "a folder of another user" 1 'denied.*--dir' dev --dir "$prefix/new"
refuses "a name beyond the limit" 1 'too long.*--dir' dev --dir "$(printf 'x%.0s' {1..300})"
refuses "no home" 1 '--dir' "${as_user[@]}" HOME= sluice dev
refuses "a missing command" 127 'install it' dev -- no-such-program
refuses "a verb" 2 SIGTERM dev stop
refuses "a list in place of a command" 2 'dev --mcp mcp.json' dev mcp.json
refuses "a line of shell" 127 'sh -c' dev -- 'echo hi'
refuses "a file that is no program" 126 'denied' dev -- kept/sluice.yaml
sed '/kernel:/d' kept/sluice.yaml >full/sluice.yaml
chown -R nobody full
refuses "the folder of a full router" 1 'full router.*--dir' dev --dir full
mkdir project
echo mine | tee project/dev.env >project/gateway
chown -R nobody project
refuses "a folder with the user's own files" 1 'dev.env would be overwritten.*--dir' dev --dir project
is "which a shared folder keeps, too" "$(status_of dev --share project -- true) $(cat project/gateway)" '1 mine'
: >kept/dev.key
refuses "an empty key" 1 'correct [^ ]*/dev.key' dev --dir kept
mkdir small
mount -t tmpfs -o size=32k tmpfs small
refuses "a full disk" 1 'is full.*--dir|No space' dev --dir small -- true
echo 'nonsense: 1' >>kept/sluice.yaml
refuses "a broken file" 1 'sluice.yaml:[0-9]+.*delete it' dev --dir kept
if [ "$(uname -m)" = x86_64 ]; then
  refuses "a processor without AVX2" 1 "AVX2.*'host'" "${as_user[@]}" GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX2 sluice dev
fi
rm "$prefix/sbin/sluice-gateway"
is "without the gateway it warns, and runs" \
  "$(dev -- sh -c 'sluice ask @dev/echo --data "[$SLUICE_URL]"' 2>&1 | grep -oE 'install.*|\[.*' | xargs)" \
  'install the package sluice-gateway []'
rm "$prefix/sbin/sluice-dataplane"
refuses "a missing daemon" 1 'install the package sluice$' dev
check "nothing is left at the end" nothing_is_left
finish
