#!/usr/bin/env bash
# Every block of code in config/manual/services/testing.md, as it is written.
# shellcheck source=tests/e2e/sdk/user.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/user.sh"

library=$(dirname "$(program libsluice-agent.so.0)")
printf 'Name: sluice-agent\nDescription: this tree\nVersion: 0\nCflags: -I%s\nLibs: -L%s -lsluice-agent\n' \
  "$source_root/include" "$library" >"$work/sluice-agent.pc"
export PKG_CONFIG_PATH=$work LD_LIBRARY_PATH=$library PYTHONPATH=$source_root/include/sdk/python
export PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
ln -s "$sdk_modules" node_modules

take_blocks services/testing.md
for block in "${blocks[@]}"; do
  [[ $block == *.sh || $block == *.yml ]] || check "block ${block##*/} names its file" save "$block"
done
mv conftest.py "$work"

# passes COMMAND: node succeeds also if it finds no test.
passes() {
  bash -ec "$1" >"$work/out" 2>&1 </dev/null || { cat "$work/out" && return 1; }
  [[ $1 != *'node --test'* ]] || grep -E '^(#|ℹ) pass [1-9]' "$work/out"
}
while read -r line; do check "$line" passes "$line"; done < <(cat "$work"/services/testing.md/*.sh)

cp "$work/conftest.py" .
check "with the fixture, pytest alone is enough" passes pytest
check "and it leaves no router" not pgrep -f 'sluice-(dataplane|controlplane|gateway)'
rm conftest.py

# The last step of the job; first-agents.sh has the line for pip. There is no engine, so the container is played by
# what the image runs. Its socket is out of reach, so Python must not use its C library.
docker() {
  case $* in
    load) cat ;;
    'run -d --name sluice -p 127.0.0.1:7680:7680 sluice') start container sluice dev --listen 0.0.0.0:7680 ;;
    'exec sluice sluice '*) "${@:3}" && echo 'export SLUICE_ROUTERS=/in/the/container' ;;
    *) return 1 ;;
  esac
}
export IMAGE_URL=file:///dev/null
job() { eval "$(sed '1,/run: |$/d' "$work"/services/testing.md/*.yml)" && [ -n "${SLUICE_URL:-}" ]; }
check "the job passes the tests through the gateway" job
finish
