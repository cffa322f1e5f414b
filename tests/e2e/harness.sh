#!/usr/bin/env bash
# Tests the harness of the scenarios: isolation, links, processes, waiting, and the report of failures.
# shellcheck source=tests/support/netns.sh
. "$(dirname "$0")/../support/netns.sh"
needs tun

# Files of the inner scenarios. Not under /run, because they have their own /run.
unset SLUICE_WORKERS # The inner scenarios have only the programs of the router.
inner_build=$build/meson-logs/e2e/harness-inner
rm -rf "$inner_build"
mkdir -p "$inner_build"
ln -s "$build"/{controlplane,dataplane} "$inner_build"

# inner NAME: runs the text on stdin as a separate scenario; output in $work/NAME.out, status in $inner_status.
inner_status=
inner() {
  {
    printf '. "%s/tests/%s"\n' "$source_root" "${library:-support/netns.sh}"
    cat
  } >"$work/$1.sh"
  inner_status=0
  SLUICE_BUILD=$inner_build bash "$work/$1.sh" >"$work/$1.out" 2>&1 || inner_status=$?
}

is "lo is the only interface" "$(ls /sys/class/net)" lo
is "the scenario is the first process of its namespace" "$$" 1

host h1
host h2
veth h1 a h2 b
configure_link h1 a 10.9.0.1/24 fd00:9::1/64
configure_link h2 b 10.9.0.2/24 fd00:9::2/64
check "hosts reach each other over IPv4" in_host h1 ping -c1 -W60 10.9.0.2
check "hosts reach each other over IPv6" in_host h1 ping -6 -c1 -W60 fd00:9::2
ip tuntap add dev spare mode tap
give_link spare h2 10.10.0.1/24
check "an interface can be given to a host" in_host h2 ping -c1 -W60 10.10.0.1
check "the interface has left this namespace" not test -e /sys/class/net/spare

start sleeper bash -c 'trap "exit 7" TERM; echo up; while :; do sleep 0.05; done'
wait_for logged sleeper '^up$'
check "a started process is alive" alive sleeper
stop sleeper
is "its exit status is known" "$exit_status" 7
check "and it is not alive afterwards" not alive sleeper
start_in h1 sleeper sleep 1000
wait_for pgrep -f '^sleep 1000$'
is "a process can be started on a host" "$(ip netns pids h1)" "${pid_of[sleeper]}"
kill9 sleeper
is "killed by SIGKILL" "$exit_status" 137

(sleep 0.3; touch "$work/there") &
check "wait_for succeeds when the condition becomes true" wait_for test -e "$work/there"
# lint: allow limit: it is the subject
check "wait_for fails after the time limit" not wait_for 1 false
(sleep 0.3; echo new >"$work/there") &
becomes "becomes waits for a value" new cat "$work/there"
check "mentions finds a line" mentions '^ne' cat "$work/there"
check "and only a matching one" not mentions old cat "$work/there"
check "before_expiry waits, too" before_expiry test -e "$work/there"
start sleeper sleep 1000
began_ms=$(now_ms)
SLUICE_PAUSE=1 kill9 sleeper
check "the pause mode delays a kill" test $(($(now_ms) - began_ms)) -ge 1500
start stubborn bash -c 'trap "" TERM; echo up; while :; do sleep 0.05; done'
wait_for logged stubborn up
# lint: allow limit: it is the subject
check "a process that ignores SIGTERM is reported and killed" not stop stubborn TERM 1
check "it is not running any more" not pgrep -f 'trap "" TERM'

inner good <<'TEXT'
start left sleep 987654
check "fine" true
finish
TEXT
is "a good scenario passes" "$inner_status" 0
check "it prints its plan" grep -qx '1..2' "$work/good.out"
check "it leaves no process" not pgrep -f 'sleep 987654'

inner bad <<'TEXT'
echo "some words" >"$work/router.log"
cp /bin/true "$work/sluice-dataplane"
check "wrong" false
finish
TEXT
is "a failed check fails the scenario" "$inner_status" 1
check "the output names the check" grep -qx 'not ok 1 - wrong' "$work/bad.out"
check "and its line" grep -qx '# at bad.sh:4' "$work/bad.out"
check "logs are shown" grep -q '^#   some words' "$work/bad.out"
check "logs are kept" grep -qx 'some words' "$inner_build/meson-logs/e2e/bad/router.log"
check "copies of programs are renamed" test -e "$inner_build/meson-logs/e2e/bad/sluice-dataplane.copy"

inner other <<<'patience_s=1; becomes "value" new echo old; finish'
is "a value that never comes fails the scenario" "$inner_status" 1
check "the output has the last value" grep -q "got 'old', wanted 'new'" "$work/other.out"

library=e2e/router.sh inner unanswered <<'TEXT'
touch "$work/crashed.json"
is "two failed commands" "$(false)" "$(false)"
check "no output" prints '' false
check "no other output" not prints text false
check "no line" not mentions text false
check "no log" not logged absent text
check "no file" not grep text /nowhere
check "no program" not /nowhere
host h1
check "no program on a host" not in_host h1 nowhere
check "no such process" not alive nobody
check "a crash" not sh -c 'kill -KILL $$'
check "no router" gets '' .store.error status
check "no other value" not gets text .store.error status # lint: allow status: it is the subject
check "no metrics" not total_reaches request_accepted 1
check "no report" prints '' report crashed .notices
finish
TEXT
is "a command without an answer passes no check" "$(grep -c '^not ok' "$work/unanswered.out")" 14

inner early <<'TEXT'
check "fine" true
ls /nowhere
finish
TEXT
is "a failed command ends the scenario" "$inner_status" 1
check "the output shows its position" grep -qE '^Bail out! .*early.sh:3: ls /nowhere' "$work/early.out"

inner nested <<<'in_host - false'
check "also if it is inside a function" grep -F '(from nested.sh:2)' "$work/nested.out"
inner unfinished <<<'check "fine" true'
check "a missing last line is named" grep "^Bail out! .*'finish'" "$work/unfinished.out"

inner crash <<'TEXT'
start router false
wait_for not alive router
check "fine" true
finish
TEXT
is "a process that exits unexpectedly fails the scenario" "$inner_status" 1

inner crashes <<'TEXT'
ulimit -c 0
start stopped bash -c 'trap "kill -SEGV $$" TERM; echo ready; while sleep 0.1; do :; done'
wait_for logged stopped ready
stop stopped
for name in killed collected restarted; do start $name bash -c 'kill -ABRT $$'; done
for name in killed restarted; do wait_for not alive $name; done
kill9 killed
collect collected
start restarted sleep 600
finish
TEXT
is "so does a crash, however the process is ended" \
  "$(sed -n 's/^not ok . - \(.*\) does not crash/\1/p' "$work/crashes.out" | xargs)" \
  'stopped (SIGSEGV) killed (SIGABRT) collected (SIGABRT) restarted (SIGABRT)'

inner captured <<'TEXT'
check "fine" true
output=$(is "hidden" 1 2)
finish
TEXT
check "a check also fails in a subshell" grep -x 'not ok 2 - in a subshell: hidden' "$work/captured.out"

SLUICE_JOBS_DAEMON=$(command -v sleep) inner sanitized <<'TEXT'
start jobs sleep 600
wait_for grep -x sleep "/proc/${pid_of[jobs]}/comm"
trap 'echo "# ended with $exit_status"' EXIT
finish
TEXT
check "a sanitized program gets SIGTERM at the end" grep -x '# ended with 143' "$work/sanitized.out"

inner empty <<'TEXT'
finish
TEXT
is "a scenario without a check fails" "$inner_status" 1

without_tun=$'mount -t tmpfs tmpfs /dev/net\nneeds tun'
outcome() { echo "$inner_status $(tail -n 1 "$work/$1.out")"; }
SLUICE_MAY_SKIP=1 inner skipped <<<"$without_tun"
is "a scenario that lacks something may be skipped" "$(outcome skipped)" "0 1..0 # SKIP needs access to /dev/net/tun"
SLUICE_MAY_SKIP='' inner lacking <<<"$without_tun"
is "but only on request" "$(outcome lacking)" "1 Bail out! needs access to /dev/net/tun"
SLUICE_MAY_SKIP=1 inner late <<<"check wrong false; $without_tun"
is "and not after a check" "$inner_status" 1
inner rooted <<<'needs root'
is "a user namespace is not real root" "$(SLUICE_MAY_SKIP=1 unshare --map-root-user bash "$work/rooted.sh")" \
  "1..0 # SKIP needs real root"
check "a container without namespaces is named" grep '^1..0 # SKIP needs namespaces: unshare' \
  <(SLUICE_MAY_SKIP=1 setpriv --bounding-set -sys_admin --inh-caps -all bash "$work/rooted.sh")

inner killed <<'TEXT' &
start left sleep 876543
touch "$build/up"
wait_for false
TEXT
wait_for test -e "$inner_build/up"
unsharer=$(pgrep -f "unshare .*killed.sh" | head -n 1)
kill -KILL "$unsharer"
check "a scenario killed from outside leaves no process" wait_for not pgrep -f 'sleep 876543'

library=e2e/cluster.sh inner stream <<'TEXT'
side_by_side
start_cluster 'r s' 'role: trunk' "$long_leases"
listen_at h2 bob 10.77.2.1 s
wait_for agrees r
wait_for ask route lookup "$(agent bob)"
start_stream h1 ann 10.77.1.1 bob --rate 200
stop_stream h1 ann 10.77.1.1
wait_crossed
stop bob
is "all arrive" "$(report bob ".received == $sent and .received >= 50")" true
is "misspelt" "$(dropped hold_ful)" 0
start_stream h1 ann 10.77.1.1 ann --rate 200
kill9 ann
stop_stream h1 ann 10.77.1.1
TEXT
check "a stream flows until it is stopped, and is counted" grep -x 'ok 1 - all arrive' "$work/stream.out"
check "an unknown drop reason does not count as 0" grep -x 'not ok 2 - misspelt' "$work/stream.out"
check "a stream that has ended early is noticed" grep '^Bail out! .*ended before it was stopped' "$work/stream.out"

rm -rf "$inner_build"
finish
