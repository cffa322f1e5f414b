#!/usr/bin/env bash
# Installs the Python wheel in a fresh virtual environment, without a network, and lets the examples talk over the toy
# router with nothing else of Sluice on the machine's paths.
#
#   wheel.sh SOURCE WHEEL TOY-ROUTER [PYTHON EMULATOR...]     with these, the agents run on an emulated processor
set -euo pipefail
examples=$1/include/sdk/examples wheel=$2 toy_router=("$(readlink -f "$3")")
work=$(mktemp -d)
pids=()
trap '[ "${#pids[@]}" = 0 ] || kill "${pids[@]}"; rm -rf "$work"' EXIT

# The system's packages, because cffi is one of them.
/usr/bin/python3 -m venv --system-site-packages "$work/venv"
install=("$work/venv/bin/pip" install --quiet --disable-pip-version-check --no-index "$wheel")
unset SLUICE_AGENT_LIBRARY SLUICE_AGENT_HEADER PYTHONPATH LD_LIBRARY_PATH
python=("$work/venv/bin/python")
if [ $# -gt 3 ]; then
  platform=linux_${5#qemu-}
  install+=(--platform "$platform" --no-deps --target "$work/emulated")
  export PYTHONPATH=$work/emulated
  python=("${@:5}" "$4")
  if [ "$platform" != "linux_$(uname -m)" ]; then
    toy_router=("${@:5}" "${toy_router[@]}")
    PYTHONPATH+=:/var/cache/sluice/cffi-${5#qemu-}/usr/lib/python3/dist-packages  # by scripts/install-deps
  fi
fi
"${install[@]}"
cd "$work"
found=$("${python[@]}" -c 'import sluice; print(sluice.__file__)')
[[ $found == "$work"/* ]] || { echo "Python took $found"; exit 1; }
[ -f "${found%/*}/sync.pyi" ] || { echo "the wheel has no type stubs"; exit 1; }

mkfifo "$work/open"
"${toy_router[@]}" <"$work/open" >"$work/address" &
pids+=($!)
exec 3>"$work/open"
until [ -s "$work/address" ]; do
  kill -0 "${pids[0]}" || { echo "the toy router ended"; exit 1; }
  sleep 0.05
done
for name in echo ask; do
  printf 'name: example/test/%s/1\ntenant: 1\nrouters: %s\n' "$name" "$(cat "$work/address")" >"$work/$name.agent"
done
"${python[@]}" "$examples/echo.py" "$work/echo.agent" &
pids+=($!)
for ((i = 0; i < 20; ++i)); do
  said=$("${python[@]}" "$examples/ask.py" "$work/ask.agent" "hello" 2>&1) && break
done
echo "$said"
[ "$said" = hello ]
