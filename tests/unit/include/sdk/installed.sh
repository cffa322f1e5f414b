#!/usr/bin/env bash
# Installs the agents' library into an empty folder, builds the examples against it as a program of others would, with
# pkg-config and with CMake, and lets them talk over the toy router.
#
#   installed.sh SOURCE BUILD
set -euo pipefail
source=$1 build=$2
work=$(mktemp -d)
router=
echo_pid=
trap '[ -z "$echo_pid" ] || kill "$echo_pid"; [ -z "$router" ] || kill "$router"; rm -rf "$work"' EXIT

DESTDIR=$work/root meson install -C "$build" --no-rebuild --quiet >"$work/log" 2>&1 || { cat "$work/log"; exit 1; }
pc=$(find "$work/root" -name sluice-agent.pc)
prefix=$work/root$(sed -n 's/^prefix=//p' "$pc")
export PKG_CONFIG_PATH=${pc%/*}
read -ra flags < <(pkg-config --define-variable=prefix="$prefix" --cflags --libs sluice-agent)
examples=$source/include/sdk/examples
cc -std=c11 -Wall -Wextra -Werror "$examples/echo.c" "${flags[@]}" -o "$work/echo-c"
cc -std=c11 -Wall -Wextra -Werror "$examples/ask.c" "${flags[@]}" -o "$work/ask"
build_by_cmake() {
  cmake -S "$examples" -B "$work/cmake" -DCMAKE_PREFIX_PATH="$prefix" && cmake --build "$work/cmake"
}
build_by_cmake >"$work/log" 2>&1 || { cat "$work/log"; exit 1; }
# The package also works from the build directory.
mkdir "$work/uninstalled"
cat >"$work/uninstalled/CMakeLists.txt" <<END
cmake_minimum_required(VERSION 3.16)
project(ask C)
find_package(SluiceAgent REQUIRED)
add_executable(ask "$examples/ask.c")
target_link_libraries(ask sluice::agent)
END
(cd "$work/uninstalled" && cmake . -DCMAKE_PREFIX_PATH="$build" && cmake --build .) >"$work/log" 2>&1 ||
  { cat "$work/log"; exit 1; }

library=$(find "$work/root" -name 'libsluice-agent.so.0')
export LD_LIBRARY_PATH=${library%/*}
mkfifo "$work/open"
"$build/tests/unit/include/sdk/toy-router" <"$work/open" >"$work/address" &
router=$!
exec 3>"$work/open"
until [ -s "$work/address" ]; do sleep 0.05; done
agent_file() {
  printf 'name: example/test/%s/1\ntenant: 1\nrouters: %s\n' "$1" "$(cat "$work/address")" >"$work/$1.agent"
}
agent_file echo
agent_file ask
export SLUICE_AGENT_HEADER=$prefix/include/sluice/agent.h
package=$(find "$work/root" -name _agent.py)
programs=("$work/echo-c" "$work/cmake/echo")
! python3 -c 'import cffi' 2>"$work/log" || programs+=("$examples/echo.py")
export PYTHONPATH=${package%/sluice/*}
# The bridges find what they share, and sluice-bridge finds sluice-a2a.
if /usr/bin/python3 -c 'import aiohttp, cffi' 2>"$work/log"; then
  [[ $("$prefix/bin/sluice-bridge" --help) == 'usage: sluice-bridge '* ]] || exit 1
  [[ $("$prefix/bin/sluice-bridge" --listen 0 --help) == 'usage: sluice-a2a '* ]] || exit 1
fi
for program in "${programs[@]}"; do
  "$program" "$work/echo.agent" &
  echo_pid=$!
  for ((i = 0; i < 20; ++i)); do
    said=$("$work/ask" "$work/ask.agent" "hello from ${program##*/}" 2>&1) && break
  done
  echo "$said"
  [ "$said" = "hello from ${program##*/}" ]
  kill "$echo_pid"
  wait "$echo_pid" || true
  echo_pid=
done
