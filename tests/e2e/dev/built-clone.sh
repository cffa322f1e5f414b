#!/usr/bin/env bash
# A clone that is built but not installed, on restricted machines: scripts/quickstart falls back to `sluice dev`, and
# the Python example runs without hand-set search paths.
# shellcheck source=tests/support/netns.sh disable=SC2317,SC2016  # called by name; for inner shells
. "$(dirname "$0")/../../support/netns.sh"

unset PYTHONPATH LD_LIBRARY_PATH SLUICE_AGENT_LIBRARY
export TMPDIR=/run PYTHONDONTWRITEBYTECODE=1
sluice=$(program sluice)
machine=()
quickstart() {
  "${machine[@]}" "$source_root/scripts/quickstart" --build "$build" --count 500 --rate 2000 "$@" 2>&1 </dev/null |
    tee "$work/quickstart.log"
}
# falls_back REASON [OPTION...]
falls_back() {
  check "the quickstart succeeds where $1" quickstart "${@:2}"
  check "it reports the fallback" grep "$1.*'sluice dev'" "$work/quickstart.log"
  is "it delivers everything" "$(tail -n 1 "$work/quickstart.log")" "quickstart: delivered 1000 of 1000 messages"
}
# commands_after HEADING: runs the indented commands that the quickstart printed after that line.
commands_after() {
  "${machine[@]}" bash -ec "$(sed -n "/^$1/,\$s/^    //p" "$work/quickstart.log" | sed 's/ --watch//')"
}

[ ! -d /dev/net ] || mount -t tmpfs tmpfs /dev/net
falls_back "/dev/net/tun is not available"
check "it leaves no router behind" not pgrep -f sluice-dataplane
check "its command runs the Python example" grep 'Hello, Ada' <<<"$(commands_after Next 2>"$work/next.log")"

machine=(setpriv --bounding-set '-net_admin,-sys_admin')
falls_back "network namespaces are not permitted" --keep --trace --gateway
check "--trace shows the path of a message" grep -E '^ +egress +forward' "$work/quickstart.log"
check "the commands that --keep prints work" commands_after 'The router is still running'
check "the last of them stops the router" not pgrep -f sluice-dataplane

start dev "$sluice" dev --dir "$work/dev"
export PYTHONPATH=/own
eval "$("$sluice" dev --dir "$work/dev" --env --timeout 60)"
is "--env keeps the user's entries first" "$PYTHONPATH" "/own:$(realpath "$source_root/include/sdk/python")"
check "and adds nothing twice" not mentions PATH sluice dev --env
start greet /usr/bin/python3 -m sluice run "$source_root/include/sdk/examples/greet.py"
is "the example runs after --env" "$(sluice ask @greet --data Ada --wait 60)" 'Hello, Ada'

# This build directory has only the programs of the plain quickstart.
mkdir "$work/plain"
cp "$sluice" "$work/plain"
ln -s "${sluice%/*}"/{console-pages,sdk-python} "$work/plain"
for name in dataplane controlplane rules; do ln -s "$(program "sluice-$name")" "$work/plain"; done
start plain "$work/plain/sluice" dev -- sluice job submit @dev/echo --data x --wait 60
for name in gateway jobs; do
  check "sluice dev names the option that builds sluice-$name" \
    wait_for logged plain "sluice-$name is missing; build it with 'scripts/quickstart --all'"
done
stop plain

mkdir -p "$work/venv/bin"
printf '#!/bin/sh\necho "$@"\nexit 7\n' >"$work/venv/bin/python3"
chmod +x "$work/venv/bin/python3"
is "run passes its arguments to the virtual environment's Python, and returns the status" \
  "$(VIRTUAL_ENV=$work/venv sluice run shop:app --file x --help || echo $?)" \
  $'-m sluice run shop:app --file x --help\n7'
check "run reports a missing Python" grep 'python3 is not in PATH' <(VIRTUAL_ENV='' PATH=/none "$sluice" run a:b 2>&1)

quick=$(query '.[] | select(.name == "quick").value' "$build/meson-info/intro-buildoptions.json")
mentions_quick_build() { if [[ $("$@" 2>&1) == *'quick build'* ]]; then echo true; else echo false; fi; }
is "version --json reports the kind of build" "$("$sluice" --json version | query .quick_build)" "$quick"
is "so does version" "$(mentions_quick_build "$sluice" version)" "$quick"
is "and setup" "$(mentions_quick_build env -u SLUICE_CONFIG "$sluice" setup --dry-run </dev/null)" "$quick"
finish
