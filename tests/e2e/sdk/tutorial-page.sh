#!/usr/bin/env bash
# Every block of code in config/manual/start/tutorial.md, in order and in one shell, with the output that the page
# shows. The examples of services/python.md and services/web-frameworks.md, the official MCP clients and the runner's
# signals then use the same router.
# shellcheck disable=SC2317  # functions are called by name
modules=$("$(dirname "$0")/../../../scripts/npm-modules" "$(dirname "$0")/../../support/npm") || exit 1
# shellcheck source=tests/e2e/sdk/user.sh
. "$(dirname "$0")/user.sh"

# The package is installed outside the checkout, so mypy sees only the types that it ships.
cp -r "$source_root/include/sdk/python" "$work/package"
cp "$source_root/include/sluice/agent.h" "$(program libsluice-agent.so.0)" "$work/package/sluice"
python3 -m venv --system-site-packages --without-pip "$work/venv"
export VIRTUAL_ENV=$work/venv PATH=$work/venv/bin:$PATH PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
check "pip installs the package" python3 -m pip install --no-index --no-build-isolation --no-deps "$work/package"
mkdir node_modules
ln -s "$modules"/{express,@modelcontextprotocol} "$sdk_modules/sluice-agent" node_modules

# shellcheck source=/dev/null
run_commands() { . "$commands" >"$commands.out" || { cat "$commands.out" && false; }; }

# Rates and times differ from run to run, and with them the order of the rows.
services_in() { awk 'NR == 1 {$1 = $1; print} $1 ~ /^shop\/[a-z]+$/ {print $1, $2, $4, $NF}' "$1" | sort; }
lists_services() { run_commands && diff <(services_in "$commands.out") <(services_in "$1"); }

take_blocks start/tutorial.md
for block in "${blocks[@]}"; do
  name="block ${block##*/}"
  if [[ $block == *.python ]]; then
    check "$name names its file" save "$block"
  elif [[ $block == *.sh ]]; then
    commands=$block
    check "$name succeeds" run_commands
    ! grep -q pytest "$block" || check "its tests pass" grep '^2 passed' "$commands.out"
  elif grep -q '^SERVICE ' "$block"; then
    check "$name has the columns and services of the real list" wait_for lists_services "$block"
  else
    # Pydantic 1 does not capitalise its messages.
    is "$name is the real output" "$(sed 's/field required/Field required/' "$commands.out")" "$(cat "$block")"
  fi
done

sed 's/reply.text/reply.txet/; s/shop.Order(item="tea", count=3)/"tea"/' test_shop.py >mistakes.py
python3 -m mypy --strict mistakes.py >mistakes.out || true
check "mypy finds a misspelled attribute" grep 'has no attribute "txet"' mistakes.out
check "and a wrong argument of a decorated function" grep '"price" has incompatible type "str"' mistakes.out

take_blocks services/python.md
save "$(grep -lx '# calc.py' "${blocks[@]}")"
commands=$(grep -l '^sluice run calc:app &' "${blocks[@]}")
check "the commands for the typed service succeed" run_commands
is "named arguments are decoded" "$(cat "$commands.out")" 5

take_blocks services/web-frameworks.md
for commands in "${blocks[@]}"; do
  if [[ $commands == *.sh ]]; then
    check "block ${commands##*/} for web frameworks succeeds" run_commands
  elif [[ $commands != *.console ]]; then
    save "$commands" || cat "$commands" >>cells
  fi
done
cp "$source_root/tests/e2e/sdk/tutorial_tools.mjs" .
check "the official MCP clients list and call the tools at both URLs" timeout 60 node tutorial_tools.mjs
for site in Flask:8001 Django:8002 Express:8003; do
  url=http://127.0.0.1:${site#*:}/price
  wait_for curl -s "$url/tea"
  is "${site%:*} gets a price" "$(curl -s "$url/tea" | jq -c .)" '{"total":4}'
  is "and passes an error code on" "$(curl -so /dev/null -w '%{http_code}' "$url/soup")" 404
done
is "the notebook's cells get a price" "$(python3 -c 'import ast, asyncio
asyncio.run(eval(compile(open("cells").read(), "cells", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)))')" '{"total":4}'

cat >held.py <<'END'
import multiprocessing, signal, sluice
app = sluice.App()

@app.serve("held")
def held() -> str:
    print("started", flush=True)
    return open("release").read()

@app.serve("forks")
def forks() -> str:
    child = multiprocessing.Process(target=signal.pause)
    child.start()
    child.terminate()
    child.join()
    return str(child.exitcode)
END
start forking sluice run held:app
is "a function can terminate its child" "$(sluice ask @forks --data '' --wait 60 --timeout 60)" -15
check "which does not stop the runner" not logged forking draining
stop forking
mkfifo release
# drain NAME [OPTION...]: sends SIGTERM to a runner while one of its threads waits for the pipe.
drain() {
  start "$1" sluice run held:app "${@:2}"
  wait_for logged "$1" 'serving held'
  sluice ask @held --data '' --wait 60 >"$work/$1-caller.log" 2>&1 &
  wait_for logged "$1" started
  kill "${pid_of[$1]}"
  wait_for logged "$1" draining
}
drain patient --drain-timeout 60
echo finished >release
check "a call in progress finishes after SIGTERM" wait_for logged patient-caller finished
stop patient 0
is "and the runner succeeds" "$exit_status" 0
drain limited --drain-timeout 0.1  # lint: allow limit: the timeout is the subject
stop limited 0
is "a blocked thread does not outlast the drain timeout" "$exit_status" 0
drain impatient --drain-timeout 600
stop impatient
is "a second signal ends the runner" "$exit_status" 143

# shellcheck disable=SC2046  # one word for each job
kill $(jobs -pr) || true  # The last caller may just have ended.
check "stopping the jobs leaves no router" wait_for not pgrep -f 'sluice-(dataplane|controlplane|gateway)'
finish
