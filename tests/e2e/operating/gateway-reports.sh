#!/usr/bin/env bash
# The control plane learns the state of each gateway from its reports, without metrics. This scenario also provokes what
# the control plane can learn from gateway.yaml. problems.sh covers certificates, and sign-in.sh covers the issuer.
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../gateway/gateway.sh"

problems() { get '[.problems[] | select(.check == "gateway") | "\(.name): \(.message)"] | join("\n")' status; }
has_problem() { grep -E "$1" <<<"$(problems)"; }
write_without_metrics() {
  write_gateway "$@"
  sed -i 's/metrics-listen: .*/metrics-listen: off/' "$work/$1.yaml"
}

start_gateway_router
echo 'gateway: {router: /run/other/local/gateway}' >"$work/gateway.yaml"
check "a file for another router explains the missing gateway" wait_for has_problem '^gateway_down.*another socket'
echo 'gateway: {lisen: 1}' >"$work/gateway.yaml"
check "an invalid file is a problem" wait_for has_problem '^gateway_files_bad.*lisen'

write_without_metrics gateway 8443 plain
write_without_metrics second 8444 tls 'limits: {agents: 1}'
run_gateway gateway
run_gateway second
becomes "the status shows the limits" 3 get '.gateways[0].limits | length' status
becomes "healthy gateways have no problem" "" problems

mv "$work/gateway.key" "$work/good.key"
check "the second gateway reports its missing key" wait_for has_problem '^gateway_files_bad.*gateway.key.*second.yaml'
mv "$work/good.key" "$work/gateway.key"
becomes "the problem ends without a reload" "" problems

serve_at second words
check "a full gateway is a problem" wait_for has_problem '^gateway_nearly_full.*limits.agents'
kill9 r-cp
start_controlplane r
check "a restarted control plane learns it again" wait_for has_problem '^gateway_nearly_full'

kill -STOP "${pid_of[second]}"
check "the gateway that hangs is named" wait_for has_problem '^gateway_hangs.*second.yaml'
kill9 words
kill9 second
becomes "its problems end when it exits" "" problems

# Through a hard link, a gateway finds its port but no socket for reports. SLUICE_OLD_GATEWAY can name one of 0.4.0.
kill9 gateway
write_gateway gateway 8443 tls 'limits: {agents: 1}'
ln /run/r/local/gateway /run/r/alone
sed 's|local/gateway|alone|' "$work/gateway.yaml" >"$work/alone.yaml"
start gateway "${SLUICE_OLD_GATEWAY:-$gateway}" --config "$work/alone.yaml"
wait_for is_healthy gateway
becomes "a gateway without reports has its certificate checked" true get '.gateways[0].certificate_ends_s > 0' status
becomes "it has no problem" "" problems
serve_at gateway more
check "its limits are checked" wait_for has_problem '^gateway_nearly_full.*limits.agents'
rm "$work/gateway.key"
check "its files are checked" wait_for has_problem '^gateway_files_bad.*gateway.key'
kill -STOP "${pid_of[gateway]}"
check "its hang is noticed" wait_for has_problem '^gateway_hangs'
kill9 more
kill9 gateway
check "its exit is noticed" wait_for has_problem '^gateway_down: no gateway is running'
finish
