#!/usr/bin/env bash
# Passes with --act-for, and how metadata and the user travel from the command line through handlers and jobs.
# shellcheck source=tests/e2e/jobs/jobs.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/jobs.sh"
# shellcheck source=tests/e2e/jobs/requests.sh
. "$(dirname "$0")/requests.sh"
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1

write_router r <<YAML
ports:
  - {name: local, device: local, addresses: [169.254.1.1/27], descriptors: 256}
tenants:
  - {id: 1, name: one, seal: offered, token-key: 00112233445566778899aabbccddeeff, allow: [2], jobs: true}
  - {id: 2, name: two, seal: offered, token-key: ffeeddccbbaa99887766554433221100, allow: [1]}
jobs: {directory: $work/jobs, min-free-mb: 0}
YAML
start_router r
start_jobs jobs
people=e2e/test/people
ann=(--for-user "$people/ann ü/1" --metadata 'request=7, a=b')
seen="$people ann ü/1 True 7, a=b"
as() { "$sluice" "${@:2}" --file "$work/$1.agent"; }
result() { as "$1" job result "$2" --timeout 60; }
serve() {
  : >"$work/worker.log"
  start worker /usr/bin/python3 "$source_root/tests/e2e/jobs/users_worker.py" "$work/$1.agent"
  wait_for logged worker serving
}

# ---- Passes.
create() { ask pass create e2e/test/desk --tenant 1 "$@"; }
issue desk desk --act-for $people --act-for e2e/test/staff
ask pass renew "$work/desk.agent" >"$work/out"
is "a renewed pass keeps the claim" \
  "$(get '.act_for | join(" ")' pass show "$work/desk.agent")" "$people e2e/test/staff"
like "pass show prints it" "$(ask pass show "$work/desk.agent")" "may act for.* any user of $people"
check "the audit log records it" wait_for logged r-cp "Passes.Create .*act_for=$people,e2e/test/staff"
check "it excludes --users" exits_with 2 'cannot be combined' create --users --act-for $people
check "it takes no pattern" exits_with 2 'act-for' create --act-for 'e2e/test/*'
check "it leaves room for a job pass" refused 'fewer services' \
  create --act-for "a/b/$(printf 'x%.0s' {1..160})" --act-for "a/b/$(printf 'y%.0s' {1..160})"
issue plain desk --act-for $people
issue plain desk
check "dropping it from a file causes a warning" grep "may act for: $people -> nobody" "$work/out"

# ---- Requests and one-way messages.
issue listener listener --offer heard
start listener "$sluice" listen --file "$work/listener.agent" --capability heard --show
wait_for logged listener 'listening as'
is "a request keeps its payload" "$(as desk ask @heard --data hello "${ann[@]}")" hello
check "listen shows the user" wait_for logged listener "user .delegated.: $people/ann ü/1"
check "and the metadata" wait_for logged listener 'metadata: request=7%2C%20a=b'
check "send encrypts to carry both" as desk send @heard --data one --for-user "$people/bob" --metadata n=1
check "and they arrive" wait_for logged listener 'metadata: n=1'
check "with their own user" logged listener "$people/bob"
check "a request without the claim is denied" refused 'act-for' as plain ask @heard --data x "${ann[@]}"
check "so is a message" not as plain send @heard --data x "${ann[@]}"
check "and a user of another service" refused 'act-for' as desk ask @heard --data x --for-user e2e/test/desk/ann
tenant=2 issue foreign desk --act-for $people
for command in ask send; do
  like "$command warns that neither reaches another tenant" \
    "$(as foreign $command @heard --data x --for-user "$people/eve" --metadata n=eve 2>&1)" 'metadata .* another tenant'
done
stop listener
check "and the listener has seen neither" not grep -E '[/=]eve' "$work/listener.log"

# ---- Jobs.
id=$(as desk job submit @work --data x --key one "${ann[@]}")
is "job show has the user and the metadata" \
  "$(as desk job show "$id" --json | query '.jobs[0] | .user + " " + .metadata.request')" "$people/ann ü/1 7, a=b"
is "the key still names the job" "$(as desk job submit @work --data x --key one "${ann[@]}")" "$id"
check "but not for another user" exits_with 2 'another user' \
  as desk job submit @work --data x --key one --for-user $people/bob
check "a submission without the claim is denied" refused 'act-for' as plain job submit @work --data x "${ann[@]}"
check "the database has neither in plaintext" not grep -raE 'people/ann|request=7' "$work/jobs"
as desk job cancel "$id" >"$work/out"
check "a retry needs the claim" refused 'act-for' as plain job retry "$id"
as desk job retry "$id" >"$work/out"
stop jobs
start_jobs jobs
issue acting front --offer front --offer work --act-for $people
serve acting
is "after a retry and a restart, the handler sees both" "$(result desk "$id")" "$seen"
is "the next job of that pass has neither" "$(result desk "$(as desk job submit @work --data x)")" 'nobody None'
is "a handler's job inherits both" "$(result acting "$(as desk ask @front --data x "${ann[@]}")")" "$seen"
stop worker
issue unable front --offer front --offer work
serve unable
is "without the claim, it inherits only the metadata" \
  "$(result unable "$(as desk ask @front --data x "${ann[@]}")")" 'nobody 7, a=b'
id=$(as desk job submit @later --data x "${ann[@]}")
ask revoke e2e/test/desk --tenant 1 >"$work/out"
check "revoking the service ends its job" wait_for gets failed '.jobs[0].state' job show "$id" --tenant 1
check "no log has the metadata" not grep -F 'request=7' "$work"/{jobs,r-cp}.log
finish
