#!/usr/bin/env bash
# Tests scripts/quickstart with the programs of this build: its last line and status, --keep and the commands that it
# then prints, --stop, and a run that was killed.
# shellcheck source=tests/support/netns.sh disable=SC2317,SC2016  # called by name; for inner shells
. "$(dirname "$0")/../support/netns.sh"
needs tun

run=("$source_root/scripts/quickstart" --build "$build" --count 500 --rate 2000)
last_line() { tail -n 1 "$work/out"; }
nothing_left() {
  [ ! -e /run/sluice-quickstart ] && prints '' ip netns list && not pgrep -f 'sluice-dataplane| console '
}
lock_is_held() { ! flock --nonblock /run/sluice-quickstart.lock true; }

# Writes the output to $work/out, and shows it after a failure.
succeeds() { "${run[@]}" "$@" >"$work/out" 2>&1 </dev/null || { cat "$work/out"; return 1; }; }

cd /
check "quickstart succeeds from any directory" succeeds
is "the last line shows the result" "$(last_line)" "quickstart: delivered 1000 of 1000 messages"
check "it shows the latency" grep -qE 'latency p99 +[0-9,.]+ us' "$work/out"
check "it shows the drops" grep -q 'nothing was dropped' "$work/out"
check "it prints at most 40 lines besides its progress" test "$(grep -vcE '[0-9] s' "$work/out")" -le 40
is "what it says to try next works" "$(grep ' dev -- sluice ' "$work/out" | sh 2>/dev/null)" hello
check "it leaves nothing behind" nothing_left

"${run[@]}" >"$work/out" 2>&1 </dev/null &
killed=$!
wait_for grep -q '^4/5' "$work/out"
kill -KILL "$killed"
# A child of the killed process may run longer and still hold the inherited lock.
flock --no-fork /run/sluice-quickstart.lock sleep 3 &
check "quickstart succeeds after a killed run" succeeds --keep --trace
check "--trace shows the path of a message" grep -qE '^ +egress +forward' "$work/out"
check "which came after the others" grep -qE '^ +message.payload +5 bytes' "$work/out"
is "the last line shows the result again" "$(last_line)" "quickstart: delivered 1000 of 1000 messages"
check "--keep leaves the router running" pgrep -f sluice-dataplane
link=$(grep -o 'http://127.0.0.1:.*' "$work/out")
is "it prints the link of a console" "$(curl --silent --noproxy '*' --header "Authorization: Bearer ${link#*=}" \
  "${link%%#*}api/status" | jq .answer.link.state)" '"ready"'
check "host one has used IPv6" grep -q lladdr <(ip -n sluice-quickstart neigh show fd77:1::2)
# Run the commands that it prints, one after another.
sed -n '/^The router is still running/,/scripts\/quickstart --stop/p' "$work/out" | sed -n 's/^    //p' |
  sed -e 's/ stats --watch/ stats/' -e 's/--count 5/--count 2/' -e 's/--timeout 600/--timeout 60/' \
    >"$work/commands.sh"
check "the commands that it prints work" bash -e "$work/commands.sh"
check "--stop removes everything" nothing_left

flock --no-fork /run/sluice-quickstart.lock sleep 60 &
holder=$!
wait_for lock_is_held
check "a second quickstart fails while another one is running" bash -c '! "$@" >"$0" 2>&1' "$work/out" "${run[@]}"
check "the error names the reason" grep -q 'another quickstart is running; wait for it to end' "$work/out"
kill "$holder"

check "wrong usage is status 2" bash -c '"$0" --count x >"$1" 2>&1; [ $? -eq 2 ]' "${run[0]}" "$work/out"
finish
