# shellcheck shell=bash
# For scenarios with the replicas of a service: a router, and the programs of service.py.
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"
export PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1
export SLUICE_AGENT_LIBRARY=$build/include/sdk/core/libsluice-agent.so.0
# shellcheck disable=SC2034  # for the scenarios
service=(/usr/bin/python3 "$source_root/tests/e2e/services/service.py")

write_router r <<YAML
$two_ports
capabilities:
  - {address: least, policy: least}
YAML
start_router r 1 2
members() { gets "$2" '.members | length' agent resolve "$1"; }
# outcome NAME FILTER: from the last line of a program that has asked.
outcome() { tail -n 1 "$work/$1.log" | jq -r "$2"; }
file_for r asker 10.77.1.1
