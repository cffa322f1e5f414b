# shellcheck shell=bash
# Prepares the drivers in ways/ for the scenarios of this directory; includes tests/e2e/gateway/gateway.sh.

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# Before the scenario loses its network.
sdk=$("$here/../../../scripts/npm-modules" --sdk)
# shellcheck source=tests/e2e/gateway/gateway.sh
. "$here/../gateway/gateway.sh"
unset SLUICE_PASS SLUICE_ROUTERS SLUICE_URL

library=$(program libsluice-agent.so.0)
cc -Wall -Wextra -Werror -pthread -I "$source_root/include" "$here/ways/in_c.c" "$library" \
  -Wl,-rpath,"${library%/*}" -o "$work/in_c"
ln -s "$(program contract-in-cxx)" "$work/in_cxx"
ln -s "$sdk" "$work/node_modules"
cp "$here/ways/in_node.mjs" "$work"
ln -s "$sluice" "$gateway" "$work"

ulimit -n "$(ulimit -Hn)"
export PYTHONPATH=$source_root/include/sdk/python:$here/ways PYTHONDONTWRITEBYTECODE=1 SLUICE_AGENT_LIBRARY=$library

# run_table SCRIPT [WORD...]: runs a Python script of this directory on host h1, and records its verdicts.
run_table() {
  local line has_ended=no
  while IFS= read -r line; do
    case $line in
      'yes '* | 'no '*) verdict "${line%% *}" "${line#* }" ;;
      end) has_ended=yes ;;
      *) note "$line" ;;
    esac
  done < <(in_host h1 /usr/bin/python3 -u "$here/$1" "$work" "${@:2}" 2>&1)
  is "the suite has run to its end" "$has_ended" yes
}
