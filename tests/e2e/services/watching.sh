#!/usr/bin/env bash
# Calls by service on three routers. Every way of writing an agent (../contract/ways) makes a known load, which all
# routers must show alike; a second tenant calls the same name; one of three members fails; all of them are stopped;
# a failure passes through the handlers of every way. watching.py has the steps.
here=$(cd "$(dirname "$0")" && pwd)
# Before the scenario loses its network.
sdk=$("$here/../../../scripts/npm-modules" --sdk)
# shellcheck source=tests/e2e/cluster.sh
. "$here/../cluster.sh"
# shellcheck source=tests/e2e/gateway/gateway.sh
. "$here/../gateway/gateway.sh"
unset SLUICE_PASS SLUICE_ROUTERS SLUICE_URL

ways=$here/../contract/ways
library=$(program libsluice-agent.so.0)
cc -pthread -I "$source_root/include" "$ways/in_c.c" "$library" -Wl,-rpath,"${library%/*}" -o "$work/in_c"
ln -s "$(program contract-in-cxx)" "$work/in_cxx"
ln -s "$sdk" "$work/node_modules"
cp "$ways/in_node.mjs" "$work"
ln -s "$sluice" "$work"

side_by_side
more_ports=$gateway_ports
start_cluster 'r s t' '' 'metrics: {listen: "127.0.0.1:9464"}'
start_gateway g 8443 plain
for name in "${routers[@]}"; do wait_for agrees "$name"; done

export PYTHONPATH=$source_root/include/sdk/python:$ways:$ways/.. PYTHONDONTWRITEBYTECODE=1 SLUICE_AGENT_LIBRARY=$library
has_ended=no
while IFS= read -r line; do
  case $line in
    'yes '* | 'no '*) verdict "${line%% *}" "${line#* }" ;;
    'calls '*) all_calls=${line#* } ;;
    end) has_ended=yes ;;
    *) note "$line" ;;
  esac
done < <(/usr/bin/python3 -u "$here/watching.py" "$work" 2>&1)
is "all steps have run" "$has_ended" yes

for name in "${routers[@]}"; do
  in_host "${place_of[$name]:--}" curl -fsS http://127.0.0.1:9464/metrics
done >"$work/metrics"
sum_of() { awk "/^$1.*service=\"load\"/ && /tenant=\"1\"/ { sum += \$2 } END { print sum }" "$work/metrics"; }
is "the routers' metrics add up to the load" \
  "$(sum_of sluice_service_calls_total) $(sum_of sluice_service_taken_seconds_count)" "${all_calls:-} ${all_calls:-}"

kill -STOP "${pid_of[t-cp]}"
is "a router that hangs is named" "$(get '.coverage.silent_routers | join(" ")' service list)" t
kill -CONT "${pid_of[t-cp]}"
finish
