# shellcheck shell=bash
# Sourced by scripts/test and .ci/run: runs tests of a build directory and adds up the cases.
# Callers read `passed`, `failed` and `failures`.

# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# GTEST_ variables of the user's shell could silently leave out tests.
unset "${!GTEST_@}"

passed=0
failed=0
failures=()  # a line for each, because the end of a long output must say what went wrong
skipped=()   # 'NAME: REASON' for each test that this machine cannot run
restriction= # if set, the reason why the tests of the suite `privileged` cannot run

# count_case LABEL COMMAND...: counts one case, which passes if COMMAND succeeds.
count_case() {
  local label=$1 log
  shift
  log=$root/build/ci-logs/$(tr -c 'a-zA-Z0-9\n' '-' <<<"$label").log
  if with_progress "$label" "$log" "$@"; then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    failures+=("  $label: $(grep -m 1 '^not ok' "$log" || tail -n 1 "$log")")
  fi
}

# fail_case WHAT: counts a failure for something that could not run at all.
fail_case() {
  say "  $1"
  failures+=("  $1")
  failed=$((failed + 1))
}

# skip_case 'NAME: REASON'
skip_case() {
  if [ "${SLUICE_MAY_SKIP:-}" = 1 ]; then skipped+=("$1"); else fail_case "cannot run $1"; fi
}

# select_tests DIR SUITES [test_select.py filters...]: prints the name and the ninja targets of each test.
select_tests() {
  local each
  read -ra each <<<"$2"
  /usr/bin/python3 "$root/scripts/test_select.py" "$root/$1" "${each[@]/#/--suite=}" "${@:3}"
}

# install_beside_build GROUP...: installs these groups of packages. On a fresh machine the programs compile meanwhile.
install_beside_build() {
  "$root/scripts/install-deps" --check "$@" >/dev/null && return
  "$root/scripts/install-deps" run build dev && setup_quick programs || return 1
  run_ahead compile programs \
    flock "$root/build/.lock" "${for_compilers[@]}" ninja -C "$root/build" -j "$jobs" "${router_programs[@]}"
  "$root/scripts/install-deps" "$@" && hurry_ahead
}

# report_totals FILE: the end of a script with the option --totals FILE; without a file, prints its last lines.
report_totals() {
  if [ "${#skipped[@]}" -gt 0 ]; then
    say "${#skipped[@]} skipped, because this machine cannot run them:"
    printf '  %s\n' "${skipped[@]}" | sort
  fi
  if [ -n "$1" ]; then
    printf '%s\n' "$passed $failed" "${failures[@]}" >"$1"
  else
    print_failures
    say "$passed passed, $failed failed${skipped[0]:+, ${#skipped[@]} skipped}"
  fi
  [ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
}

# add_totals COMMAND...: runs such a script, and counts its cases. The word TOTALS in COMMAND stands for the file.
add_totals() {
  local file its_passed its_failed
  file=$(mktemp -p /tmp)
  "${@/#TOTALS/$file}" || true
  if read -r its_passed its_failed <"$file" && [ $((its_passed + its_failed)) -gt 0 ]; then
    passed=$((passed + its_passed))
    failed=$((failed + its_failed))
    mapfile -t -s 1 -O "${#failures[@]}" failures <"$file"
  else
    fail_case "$* ended without totals"
  fi
  rm -f "$file"
}

# run_tests DIR SUITES LOGNAME TEST...: runs these tests, which are built, and prints their totals. SUITES has blanks
# between several. Unit tests mostly compute, but scenarios mostly wait, so three run on each CPU; a test with
# `is_parallel: false` runs alone. Callers may set the arrays test_options (of meson) and test_wrapper (a command
# before it).
run_tests() {
  local name=$1 dir=$root/$1 suite=$2 log_name=$3 parallel=$((3 * jobs)) totals status=0 case_passed case_failed each
  local tests=() test privileged=
  [ -z "$restriction" ] || privileged=$(select_tests "$name" privileged | cut -f 1)
  for test in "${@:4}"; do
    if grep -qxF "$test" <<<"$privileged"; then skip_case "$test: $restriction"; else tests+=("$test"); fi
  done
  [ "${#tests[@]}" -gt 0 ] || return 0
  read -ra each <<<"$suite"
  case $suite in unit* | golden* | simulation | fuzz-smoke | integration*) parallel=$((2 * jobs)) ;; esac
  # meson reads <test>.xml after each gtest program; an old one would be counted for a program that crashed.
  # Its own reports get the name of the wrapper, too.
  rm -f "$dir"/*.xml "$dir/meson-logs/$log_name-timed".*
  with_progress "test $name $suite" "$dir/$log_name.log" \
    "${test_wrapper[@]}" meson test -C "$dir" --no-rebuild --print-errorlogs --logbase "$log_name" \
    --wrapper "${root@Q}/scripts/timed" --num-processes "$parallel" "${each[@]/#/--suite=}" "${test_options[@]}" \
    "${tests[@]}" || status=$?
  if ! totals=$(/usr/bin/python3 "$root/scripts/test_totals.py" "$dir" "$log_name-timed" "${tests[@]}"); then
    fail_case "$name $suite: meson test left no readable report (status $status)"
    return
  fi
  while read -r test; do skip_case "$test"; done < <(sed -n 's/^skip //p' <<<"$totals")
  totals=$(sed '/^skip /d' <<<"$totals")
  read -r case_passed case_failed <<<"$(tail -n 1 <<<"$totals")"
  sed '$d' <<<"$totals"
  if [ "$case_failed" -gt 0 ]; then
    mapfile -t -O "${#failures[@]}" failures < <(sed "\$d; s/^ */  $name $suite: /" <<<"$totals")
  fi
  # meson can fail without any test failing, for instance when it cannot start.
  if [ "$status" -ne 0 ] && [ "$case_failed" -eq 0 ]; then
    fail_case "$name $suite: meson test ended with status $status"
  fi
  say "suite $suite ($name): $case_passed passed, $case_failed failed"
  passed=$((passed + case_passed))
  failed=$((failed + case_failed))
}
test_options=()
test_wrapper=()

# build_and_run_tests DIR SUITES [test_select.py filters...]: builds what the selected tests need and runs them.
# No test at all is a failure. The directory must be configured.
build_and_run_tests() {
  local name=$1 suite=$2 log_name=${2// /-} selected names=() targets=() test files paths
  if ! selected=$(select_tests "$@"); then
    fail_case "$name $suite: cannot select tests"
    return
  fi
  if [ -z "$selected" ]; then
    fail_case "$name $suite: there is no test to run"
    return
  fi
  while IFS=$'\t' read -r test files; do
    names+=("$test")
    read -ra paths <<<"$files"
    targets+=("${paths[@]}")
  done <<<"$selected"
  # Without arguments ninja builds everything; a test of scripts alone needs nothing built.
  if [ "${#targets[@]}" -gt 0 ] && ! build_targets "$name" "${targets[@]}"; then
    fail_case "$name $suite: does not build"
    return
  fi
  run_tests "$name" "$suite" "$log_name" "${names[@]}"
}

print_failures() {
  [ "${#failures[@]}" -gt 0 ] || return 0
  say "what has failed:"
  printf '%.1200s\n' "${failures[@]:0:30}"
}

# print_slowest COUNT SINCE DIR...: the tests that took longest in these build directories, of those that ran after the
# file SINCE was written.
print_slowest() {
  local count=$1 since=$2 format='  %4.0f s %4.0f s  %-11s %s\n'
  shift 2
  say "the slowest tests (clock, processor):"
  (cd "$root" && find "${@/%//meson-logs}" -maxdepth 1 -name '*.json' -newer "$since" -print0 2>/dev/null |
    xargs -0r jq -r '[.duration, ([.stdout + .stderr | scan("processor time: ([0-9.]+) ([0-9.]+)")] | last // ["0"]
      | map(tonumber) | add), (input_filename | split("/")[0]), (.name | ltrimstr("sluice:"))] | @tsv' | sort -gr |
    awk -F '\t' -v count="$count" -v format="$format" 'NR <= count {printf format, $1, $2, $3, $4}') || true
}

# run_ahead QUEUE LABEL COMMAND...: starts COMMAND in the background, only on processor time that nothing else wants,
# after those that were started before it in that queue. Its verdict does not count: it leaves objects or results for a
# later call, which does; a lock keeps the two apart. end_ahead stops them all. Linux shares the processors among
# sessions first (autogroup), so the new session needs the lowest priority, too.
run_ahead() {
  local queue=$1 log=$root/build/ci-logs/ahead-$2.log
  shift 2
  mkdir -p "$(dirname "$log")"
  # shellcheck disable=SC2016  # for the inner shell
  SLUICE_AHEAD=1 setsid chrt --idle 0 bash -c 'echo 19 >/proc/self/autogroup
    [ "$1" = none ] || tail --pid "$1" -f /dev/null; exec "${@:2}"' - "${last_ahead[$queue]:-none}" "$@" \
    >"$log" 2>&1 </dev/null &
  ahead+=("$!")
  last_ahead[$queue]=$!
}
ahead=()
declare -A last_ahead=()

# build_ahead DIR SUITES [test_select.py filters...]: builds the selected tests by run_ahead.
build_ahead() {
  local name=$1 dir=$root/$1 targets
  read -ra targets <<<"$(select_tests "$@" 2>/dev/null | cut -f 2 | xargs)"
  [ "${#targets[@]}" -eq 0 ] || run_ahead compile "$name" \
    flock "$dir/.lock" "${for_compilers[@]}" ninja -C "$dir" -k 0 -j "$jobs" "${targets[@]}"
}

# Gives the background jobs the normal priority, as far as that is permitted. Call this before waiting for their
# results, which would otherwise never arrive on a busy machine.
hurry_ahead() {
  local job pid
  for job in $(jobs -pr); do
    [[ " ${ahead[*]} " == *" $job "* ]] || continue
    echo 0 >"/proc/$job/autogroup" || true
    for pid in $(pgrep --session "$job"); do chrt --all-tasks --other --pid 0 "$pid" || true; done
  done 2>/dev/null
}

# await_ahead QUEUE: waits until all of that queue have ended.
await_ahead() {
  hurry_ahead
  [ -z "${last_ahead[$1]:-}" ] || wait "${last_ahead[$1]}" || true
}

end_ahead() {
  local pid
  for pid in $(jobs -p); do
    [[ " ${ahead[*]} " != *" $pid "* ]] || kill -TERM -- "-$pid" 2>/dev/null || true
  done
  [ "${#ahead[@]}" -eq 0 ] || wait "${ahead[@]}" 2>/dev/null || true
  ahead=()
  last_ahead=()
}
