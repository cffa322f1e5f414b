#!/usr/bin/env bash
# A job may do only what its submitter may. The tenants have `seal: offered`, or `required` with SLUICE_SEALED=1.
# shellcheck source=tests/e2e/jobs/jobs.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/jobs.sh"
# shellcheck source=tests/e2e/jobs/requests.sh
. "$(dirname "$0")/requests.sh"
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1
seal=offered
[ -z "${SLUICE_SEALED:-}" ] || seal=required
old_key=00112233445566778899aabbccddeeff new_key=0123456789abcdef0123456789abcdef
keys="token-key: $old_key"

# configure [KEYS OF TENANT 1]: tenant 2 has no jobs, and shares its capabilities with tenant 1. Tenant 3 is isolated.
configure() {
  write_router r <<YAML
ports:
  - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29], descriptors: 256}
  - {name: local, device: local, addresses: [169.254.1.1/27], descriptors: 256}
tenants:
  - {id: 1, name: one, seal: $seal, $keys, allow: [2], dead-letters: 9${1:+, $1}}
  - {id: 2, name: two, seal: $seal, token-key: ffeeddccbbaa99887766554433221100, allow: [1]}
  - {id: 3, name: three, seal: $seal, token-key: ffeeddccbbaa99887766554433221133, jobs: true}
rules: [{name: blocked, tenant: 1, from: [e2e/test/blocked/*], to: ['@shop/open'], action: drop}]
jobs: {directory: $work/jobs, min-free-mb: 0}
YAML
}
reload() { configure "$@" && ask config reload >"$work/out"; }
answer() { # WHO CAPABILITY
  : >"$work/$1.log"
  start "$1" "$sluice" answer "$2" --file "$work/$1.agent"
  wait_for logged "$1" answering
}
agents_named() { get "[.agents[]? | select(.name | startswith(\"$1\"))] | length" agent list; }
pass_id() { get .id pass show "$work/$1.agent"; }

seal=offered configure
start_router r
SLUICE_SEALED='' file_for r plain /run/r/local/local
reload

# ---- Impostors from before the opt-in.
issue early early --offer '**'
answer early sluice/jobs
ask pass create sluice/jobs/operator --tenant 1 --router /run/r/local/local \
  --file "$work/false-operator.agent" >"$work/out"
check "the operator gets no pass without the opt-in" refused 'has not enabled' ask job list --tenant 1
if [ $seal = offered ]; then
  ask agent add "$(agent static)" 169.254.1.30:7700 --tenant 1 --capability sluice/jobs >"$work/out"
  check "an added agent with a reserved name prevents the opt-in" refused 'agent delete' reload 'jobs: true'
  ask agent delete "$(agent static)" >"$work/out"
fi
reload "jobs: true, names: ['e2e/test/*/*']"
check "the opt-in ends a lease with a reserved name" wait_for logged r-cp 'leases_ended reason=reserved_name agents=1'
kill9 early
start_jobs jobs
issue web web
check "the daemon is exempt from tenants[].names" wait_for operation web op=list
check "so is the operator" ask job list --tenant 1
reload 'jobs: true'

# ---- Impostors.
check "--offer '**' does not cover the daemon" refused reserved "$sluice" answer sluice/jobs --file "$work/early.agent"
check "an earlier pass does not make an operator" refused reserved operation false-operator op=list
check "nor can it be renewed" refused reserved ask pass renew "$work/false-operator.agent"
check "no pass is created for a reserved service" refused reserved ask pass create sluice/jobs/daemon --tenant 1
check "or for a reserved capability" refused reserved ask pass create a/b/c --tenant 1 --offer 'sluice/jobs/*'
check "or with the mark of internal passes" \
  refused 'does not accept a weight' ask pass create a/b/c --tenant 1 --offer weight:jobs
check "no agent is added with one" refused 'reserved|seal' \
  ask agent add "$(agent static)" 169.254.1.30:7700 --tenant 1 --capability sluice/jobs/x
tenant=2 issue neighbour neighbour --offer '**'
answer neighbour sluice/jobs
members() { get '[.candidates[].name | split("/")[2]] | join(" ")' capability explain "$1" --tenant "$2"; }
is "allow shares the name in neither direction" "$(members sluice/jobs 1), $(members sluice/jobs 2)" "daemon, neighbour"
stop neighbour
for address in '*/jobs' 'sluice/**' 'sluice/jobs or other'; do
  check "'$address' does not select the daemon" refused 'not delivered' \
    "$sluice" ask "@$address" --file "$work/web.agent" --data $'op=list\n' --wait 0.2
done

# ---- The handler sees the submitter.
issue worker worker --offer 'shop/*'
start worker /usr/bin/python3 "$source_root/tests/e2e/jobs/identity_worker.py" "$work/worker.agent"
wait_for logged worker serving
trace=4bf92f3577b34da6a3ce929d0e0e4736
paid=$(payload=confidential-order submit web '@shop/pay&priority=5' --traceparent "00-$trace-00f067aa0ba902b7-01")
like "a job has its submitter's service, pass, priority and trace" "$(outcome web "$paid")" \
  "^e2e/test/web/job-[^ ]+ $(pass_id web) 5 00-$trace-"
issue batch batch
like "callers= denies another service" "$(run_job batch @shop/pay)" '^failed: .*e2e/test/batch may not call'
check "without running the handler" not logged worker 'ran for e2e/test/batch'
is "a failed job is no dead letter" "$(get '.letters | length' dead list)" 0
is "it stays in the list of jobs" "$(operation batch 'op=list&state=failed' | grep -c state=failed)" 1

# ---- Sealing.
if [ $seal = offered ]; then
  check "a plaintext submission is denied, with the remedy" refused 'code 403.*use a pass' submit plain @shop/open
  check "a token cannot offer the daemon's name" refused reserved \
    "$sluice" answer sluice/jobs --file "$work/plain.agent"
else
  check "a plaintext submitter cannot register" refused 'need a pass' submit plain @shop/open
fi
waiting=$(payload=confidential-order submit web @later)
check "the database has the jobs" grep -q @later "$work"/jobs/jobs.db*
check "but no readable payload, trace or result" not grep -E "confidential-order|$trace" "$work"/jobs/jobs.db*

# ---- Scopes. Such passes need a port for gateways.
via=/run/r/local/gateway
issue scoped web --call sluice/jobs --call shop/open
issue jobless web --call shop/open
issue tools web --call sluice/jobs --tool files/read
issue people web --users
via=
like "--call allows its destinations" "$(run_job scoped @shop/open)" '^e2e/test/web/job-'
for to in @shop/pay '@shop/*' '@shop/open+or+shop/pay' e2e/test/worker/1; do
  check "but not $to" refused 'code 403' submit scoped "$to"
done
for op in status result cancel retry delete; do
  check "nor $op for a job with another destination" refused 'code 403' operation scoped "op=$op&id=$paid"
done
is "nor does it list such jobs" "$(operation scoped op=list | grep -c state=)" 1
check "--call must also name sluice/jobs" refused 'may not call|does not allow' submit jobless @shop/open
check "--tool allows no job for its server" refused 'code 403' submit tools @mcp/files
check "signed-in users are denied" refused 'code 403.*signed-in' submit people @shop/open

# ---- Ownership.
tenant=3 issue namesake web --offer far
wait_for operation namesake op=list
for who in batch namesake; do
  for op in status result cancel retry delete; do
    check "$who gets 404 for $op" refused 'code 404' operation $who "op=$op&id=$waiting"
  done
done
check "so does another tenant's operator" refused 'no job' ask job show "$waiting" --tenant 3
check "the tenant's own operator sees the job" ask job show "$waiting" --tenant 1
daemon=$(get '.agents[] | select(.tenant == 1).name | select(startswith("sluice/jobs/daemon"))' agent list)
check "a tenant without jobs cannot submit to the daemon by name" refused 'code 403|may not' \
  "$sluice" ask "$daemon" --file "$work/neighbour.agent" --data $'op=submit&key=k&to=@shop/open\n'

# ---- Content rules cover a job agent from its first message.
issue blocked blocked
like "a rule for the submitter stops its job" "$(run_job blocked '@shop/open&lifetime=3')" '^failed'
becomes "the rule has matched" true get '.rules[0].matched > 0' rule list
check "and the handler has not run" not logged worker 'ran for e2e/test/blocked'

# ---- Tenants.
answer namesake far
like "a job does not reach an isolated tenant" "$(run_job web '@far&lifetime=2')" '^failed'
answer neighbour far
is "but one that allow names" "$(payload=hello run_job web @far)" hello
stop namesake
stop neighbour

issue crowded crowded
crowded=$(submit crowded @quota)
reload 'jobs: true, agents: 1'
answer neighbour quota
check "tenants[].agents applies to job agents" wait_for logged r-cp 'request_refused.*tenants\[\].agents'
is "so the submitter has none" "$(agents_named e2e/test/crowded/job-)" 0
reload 'jobs: true'
is "until there is room" "$(outcome crowded "$crowded"; state_of crowded "$crowded")" "done"
stop neighbour

large=$(payload=$(printf '%60000s' '') submit web @metered)
reload 'jobs: true, rate: 10, burst: 10'
answer neighbour metered
is_metered() { [ "$(dropped rate_limited)" -gt 0 ]; }
check "tenants[].rate applies to attempts" wait_for is_metered
reload 'jobs: true'
is "which only delays the job" "$(outcome web "$large" | wc -c)" 60000
stop neighbour

# ---- Instances.
issue single single --instances 1 --offer single
issue observer single
single=$(payload=hello submit single @single)
becomes "the submitter has left" 0 get '[.passes[] | select(.service == "e2e/test/single")] | length' pass list
answer single single
is "a job runs beside the only instance of its pass" "$(outcome observer "$single")" hello
{ cat "$work/single.agent" && echo 'name: e2e/test/single/job-x'; } >"$work/disguised.agent"
chmod 600 "$work/disguised.agent"
check "a second instance is rejected, even if it is named like a job agent" refused 'allows 1 instance' \
  operation disguised op=list
stop single
stop r-cp
start_controlplane r
is "the job agent outlasts the control plane" "$(agents_named e2e/test/single/job-)" 1
check "and still leaves room for the instance" wait_for operation single op=list

# ---- Expiry.
issue brief web --lasts 8s
brief=$(submit brief @nobody)
like "a job ends with its pass" "$(outcome web "$brief")" '^failed: .*pass.*expire'
is "internal passes cause no warning" "$(get '[.problems[].name | select(startswith("pass_"))] | length' status)" 0

# ---- Revocation.
issue leaked web
leaked=$(submit leaked '@shop/pay&delay=600')
ask revoke --file "$work/leaked.agent" >"$work/out"
like "revoking a pass fails its job" "$(outcome web "$leaked")" '^failed: .*revoked'
is "but not those of the service's other passes" "$(state_of web "$waiting")" waiting
ask job retry "$leaked" --tenant 1 >"$work/out"
like "the operator's retry keeps the revoked pass" "$(outcome web "$leaked")" '^failed: .*revoked'
operation web "op=retry&id=$leaked" >"$work/out"
like "the owner's retry uses its own" "$(outcome web "$leaked")" " $(pass_id web) "
doomed=$(submit batch @nobody)
ask revoke --tenant 1 e2e/test/batch >"$work/out"
issue batch batch
like "revoking a service fails its job" "$(outcome batch "$doomed")" '^failed: .*revoked'

reload
becomes "opting out ends the job agents" 0 agents_named e2e/test/web/job-
warns_of_key() { { ask status || true; } | grep 'removing the previous key of tenant one would fail'; }
keys="token-key: $new_key, previous-token-key: $old_key"
reload 'jobs: true'
becomes "a job survives that, and a new key" waiting state_of web "$waiting"
like "a pass of the previous key still runs jobs" "$(run_job web @shop/pay)" '^e2e/test/web/job-'
stop worker
check "the operator is warned of the jobs that need the previous key" wait_for warns_of_key
keys="token-key: $new_key"
reload 'jobs: true'
issue web web
like "removing the key fails its jobs" "$(outcome web "$waiting")" '^failed: .*key'
finish
