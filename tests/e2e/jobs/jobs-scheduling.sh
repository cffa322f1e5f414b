#!/usr/bin/env bash
# Jobs find free slots among busy and new replicas, and neither waiting nor a shutdown uses an attempt.
# shellcheck source=tests/e2e/jobs/faults.sh
. "$(dirname "$0")/faults.sh"

tenants+="
capabilities: [{address: sticky, policy: hash}, {address: sharded, tenant: 1, policy: range}]"
start_engine
start_gateway g 8443 plain
pass_file native --offer '**' --offer shard
make_pass remote --offer '**' --router "ws://${url_of[g]#*://}" --file "$work/remote.agent" >/dev/null
# holds WORKER CASE [ARGUMENT...]
holds() { /usr/bin/python3 "$source_root/tests/e2e/jobs/scheduling.py" "$work/web.agent" "$work/$1.agent" "${@:2}"; }

check "jobs do not queue at a worker" holds native slots small 0
check "large jobs do not queue at a gateway" holds remote slots large 300000
check "jobs do not queue at an agent that is called by name" holds native slots '' 0
check "live calls do not starve jobs" holds native fairness crowded
check "nor do live calls by name" holds native fairness ''
for service in sticky sharded; do
  check "a busy replica of a $service service does not hold up the other one" holds native shards $service
done
check "new workers fill their slots" holds native scaling
for way in native remote; do
  check "the shutdown of a $way worker uses no attempt" holds $way shutdown $way
done
for fault in denies fails; do
  check "a replica that $fault every job does not get the backlog" holds native bad_replica $fault
done
check "a streamed result keeps its chunks over HTTP" holds native streamed "${url_of[g]#*://}" "$(make_pass web)"
finish
