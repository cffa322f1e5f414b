#!/usr/bin/env bash
# Tests the `sluice` command with a real control plane and a real dataplane: every command, as text and as JSON, its
# errors, completion in a real shell, and the commands for agents over software ports.
# Functions are called by check and wait_for, quoted programs are for a shell of their own:
# shellcheck disable=SC2016,SC2317
# shellcheck source=tests/support/netns.sh
. "$(dirname "$0")/../../support/netns.sh"
needs root tun

sluice=$(program sluice)
core=$(taskset -cp $$ | sed 's/.*[ ,-]//')
config=$work/r.yaml
api=/run/r/api.sock
cat >"$config" <<YAML
router: {name: r, run-dir: /run/r, state-dir: /run/r/state}
dataplane: {workers: [$core], idle: adaptive, huge-pages: off, memory-mb: 192, mbufs: 16384, routes: 16384}
ports:
  - {name: p1, device: "net_tap1,iface=wire1", addresses: [10.77.1.1/24]}
  - {name: p2, device: "net_tap2,iface=wire2", addresses: [10.77.2.1/24]}
tenants:
  - {id: 1, name: one, token-key: 00112233445566778899aabbccddeeff}
YAML
translate=acme/prod/translate/7

ask() { "$sluice" --config "$config" "$@"; }
# says STATUS PATTERN COMMAND...: succeeds if the command has this exit status and its output or errors match.
says() {
  local wanted=$1 pattern=$2 status=0
  shift 2
  "$@" >"$work/.says" 2>&1 || status=$?
  cat "$work/.says"
  [ "$status" -eq "$wanted" ] && grep -qE -- "$pattern" "$work/.says"
}
# json FILTER COMMAND...: prints the selected values in one line.
json() {
  local filter=$1
  shift
  ask --json "$@" | query "$filter" | paste -sd ' '
}

# ---- Without a control plane.
check "status says that the control plane is not running" \
  says 1 "cannot reach the control plane at $api: it is not running" ask status
check "config check works without a control plane" says 0 'yaml: ok$' "$sluice" config check "$config"
check "config check of the default configuration does, too" \
  says 0 'not compared with the configuration in effect: .* it is not running' ask config check
echo 'nonsense: 1' >"$work/wrong.yaml"
check "an invalid configuration is refused with the position of the error" \
  says 1 'wrong.yaml:1:1: nonsense' "$sluice" config check "$work/wrong.yaml"
# Writes the configuration that an estimate prints to a file, with the cores and ports of this machine.
estimated() {
  "$sluice" store estimate --agents 200k --capabilities 100 --hosts 1000 --mbufs 16384 --json >"$work/estimate.json"
  {
    jq -r .configuration.yaml "$work/estimate.json" | sed "s/^dataplane:/&\n  workers: [$core]\n  huge-pages: off/"
    sed -n '/^ports:/,/^tenants:/p' "$config" | sed '$d'
  } >"$work/estimated.yaml"
  cat "$work/estimated.yaml"
}
check "store estimate prints a configuration" estimated
check "the configuration is valid" says 0 'yaml: ok$' "$sluice" config check "$work/estimated.yaml"
check "its memory is enough for the dataplane" \
  says 0 'PASS  memory' "$(program sluice-dataplane)" --check --config "$work/estimated.yaml"
# --check reports what would prevent a start, and creates nothing.
ip tuntap add wire1 mode tap
check "--check reports an interface that already exists" \
  says 1 'FAIL  interfaces: ports\[0\].device: wire1 already exists' \
  "$(program sluice-dataplane)" --check --config "$config"
check "doctor does, too, with the remedy" says 1 '^ +.*ip link delete dev wire1$' ask doctor
ip link delete dev wire1
check "--check succeeds without that interface" \
  says 0 'PASS  interfaces' "$(program sluice-dataplane)" --check --config "$config"
check "doctor finds nothing wrong before the first start" says 0 '^nothing is wrong' ask doctor
check "doctor reports an invalid configuration" \
  says 1 'FAIL  configuration: .*wrong.yaml:1:1: nonsense' "$sluice" --config "$work/wrong.yaml" doctor
sed "s|run-dir: /run/r,|run-dir: $work/wrong.yaml/r,|" "$config" >"$work/no-directory.yaml"
check "--check of the control plane reports a directory that cannot be created" \
  says 1 "no-directory.yaml:1:[0-9]+: router.run-dir: '$work/wrong.yaml/r' cannot be created" \
  "$(program sluice-controlplane)" --check --config "$work/no-directory.yaml"
check "--check of the dataplane does, too" says 1 "FAIL  run-dir: $work/wrong.yaml is not a directory" \
  "$(program sluice-dataplane)" --check --config "$work/no-directory.yaml"
check "--check of the control plane accepts a valid configuration" \
  says 0 ': ok' "$(program sluice-controlplane)" --check --config "$config"
chmod 644 "$config"
check "--check warns of a secret that other users can read" \
  says 0 'warning: .*/r.yaml:.*tenants\[0\].token-key: .*chmod 600' \
  "$(program sluice-controlplane)" --check --config "$config"
made_nothing() { [ ! -e /run/r ]; }
check "--check has created nothing" made_nothing
check "a similar name is suggested for an unknown command" says 2 "Did you mean 'agent'" "$sluice" agnet
check "version" says 0 '^sluice [0-9.]+ \(commit [0-9a-z-]+\)$' "$sluice" version

# ---- With a control plane only.
start cp "$(program sluice-controlplane)" --config "$config"
wait_for ask status
check "the control plane logs this warning, too" logged cp 'level=warning .*event=config_warning .*token-key'
chmod 600 "$config"
is "status without a dataplane" "$(json '.link.state, (.dataplane | type)' status)" "disconnected null"
check "status --strict fails then" says 1 '^problem +dataplane: not connected' ask status --strict
check "doctor reports that, too" says 1 '^FAIL  dataplane: not connected' ask doctor
for command in stats drops trace; do
  check "$command without a dataplane reports that" says 1 'dataplane' ask "$command"
done
is "port list shows the configured ports" "$(json '.ports[] | .name, .link_up' port list)" "p1 false p2 false"
check "status --wait ends after its time limit" says 1 'not connected' ask status --wait 600ms
check "add an agent" ask agent add $translate 10.77.1.2:7601 --tenant 1 --capability translate
check "adding the agent again is refused" says 1 'already exists' ask agent add $translate 10.77.1.2:7601 --tenant 1
is "the agent is listed" "$(json '.agents[] | .name, .endpoint, .capabilities[0], .tenant' agent list --tenant 1)" \
  "$translate 10.77.1.2:7601 translate 1"
is "agent show" "$(json .origin agent show $translate)" static
is "agent resolve finds it by its capability" "$(json '.members[0].name' agent resolve translate)" $translate
check "a similar name is suggested for an unknown agent" \
  says 1 "did you mean '?$translate" ask agent show acme/prod/trnaslate/7
check "a token has 64 digits" says 0 '^[0-9a-f]{64}$' ask agent token $translate --tenant 1
check "a token for an unknown tenant is refused" says 1 'tenant' ask agent token $translate --tenant 9
check "agent list of an unknown tenant is refused and names the known tenants" \
  says 1 'no tenant 99; there is 1 \(one\)' ask agent list --tenant 99
check "store usage of an unknown tenant, too" says 1 'no tenant 99; there is 1 \(one\)' ask store usage --tenant 99
is "agent list may be empty for a known tenant" "$(json '.agents | length' agent list --tenant 1 --origin peer)" 0
check "add a peer" ask peer add r2 192.0.2.2
is "the peer is listed" "$(json '.peers[0] | .name, .address' peer list)" "r2 192.0.2.2:7600"
is "agent list may be empty for a known peer" "$(json '.agents | length' agent list --peer r2)" 0
check "agent list of an unknown peer is refused and names the known peers" \
  says 1 "no peer 'r3'; there is r2" ask agent list --peer r3
check "delete the peer" ask peer delete r2
is "the peer is not listed any more" "$(json '.peers | length' peer list)" 0
check "agent list of the deleted peer is refused" \
  says 1 "no peer 'r2'; this router has no peers" ask agent list --peer r2
is "agent list may be empty for a capability" "$(json '.agents | length' agent list --capability none/such)" 0
check "adjacency list of an unknown port is refused" says 1 "no port 'p9'" ask adjacency list --port p9
is "tenants are listed" "$(json '.tenants[0].name' tenant list)" one
is "routes are counted" "$(json .agents route count)" 1
check "config show" says 0 '^router:' ask config show
is "config show --json" "$(json .router.name config show)" r
check "config reload without a change" says 0 'nothing changed' ask config reload
check "config check of the configuration in use" says 0 'yaml: ok$' ask config check
# Only root may use the socket.
check "other users are refused and told the remedy" says 1 'no permission; run it as root' \
  setpriv --reuid 65534 --regid 65534 --clear-groups "$sluice" --socket $api status

# ---- Completion in a real shell.
"$sluice" completion bash >"$work/completion.bash"
check "the completion script is valid bash" bash -n "$work/completion.bash"
completes() {
  PATH=$(dirname "$sluice"):$PATH bash -c '
    . "$1"
    COMP_LINE=$2 COMP_POINT=${#2}
    _sluice
    printf "%s\n" "${COMPREPLY[@]}"' - "$work/completion.bash" "$1" | paste -sd ' '
}
is "bash completes commands" "$(completes 'sluice adj')" adjacency
is "bash completes names of agents" "$(completes "sluice --socket $api agent show ac")" $translate

# ---- With a dataplane, and agents on both sides.
start dp "$(program sluice-dataplane)" --config "$config"
# The interfaces must not be moved while the devices are still being set up.
wait_for logged dp 'event=started'
for n in 1 2; do
  host "h$n"
  # The device's original link address is used by the router.
  ip link set dev "wire$n" netns "h$n" address "02:77:00:00:00:0$n" txqueuelen 10000
  configure_link "h$n" "wire$n" "10.77.$n.2/24"
done
check "status --wait succeeds when the dataplane is ready" ask status --wait 60
check "status --strict succeeds, too" ask status --strict
check "doctor finds nothing wrong with the running router" says 0 '^nothing is wrong' ask doctor
is "port list" "$(json '.ports[].name' port list)" "p1 p2"
is "port show" "$(json '.ports[0].host_interface' port show p2)" sl-p2
check "port show of an unknown port is refused" says 1 p9 ask port show p9
is "bash completes names of ports" "$(completes "sluice --socket $api port show p")" "p1 p2"

# as NAME ROUTER-ADDRESS: sets $given to the options with which a command acts as this agent.
as() {
  ask agent token "$1" --tenant 1 >"$work/${1//\//-}.token"
  given=(--name "$1" --tenant 1 --token-file "$work/${1//\//-}.token" --router "$2")
}
reach() { [ "$(json .reachability agent show t/t/in/1)" = up ]; }
traced() { [ "$(json '.workers[].traced | select(. > 0)' stats)" != "" ]; }

as t/t/in/1 10.77.2.1
start_in h2 listener bash -c 'file=$1; shift; exec "$@" >"$file"' - "$work/heard.json" \
  "$sluice" --json listen --count 5000 --timeout 60 --capability hear "${given[@]}"
wait_for reach
as t/t/out/1 10.77.1.1
# The kernel may need more time to find a neighbour than messages wait for one, so wait until the path works before
# counting.
answered() { says 0 '1 answered' in_host h1 "$sluice" ping t/t/in/1 --count 1 "${given[@]}"; }
check "a first ping is answered" wait_for answered
ask stats --clear >/dev/null
check "ping" says 0 '3 sent, 3 answered, 0 % lost' \
  in_host h1 "$sluice" ping t/t/in/1 --count 3 --interval 20ms --timeout 60 "${given[@]}"
check "ping of the router itself" says 0 '1 answered' \
  in_host h1 "$sluice" ping router/r --count 1 --timeout 60 "${given[@]}"
in_host h1 "$sluice" --json send t/t/in/1 --count 4000 --rate 10k --size 100 --notify "${given[@]}" >"$work/sent.json"
is "all were sent" "$(jq .sent "$work/sent.json")" 4000
# Pacer.LateWakeUpsAreMadeUpForAndNoErrorAddsUp asserts that the rate is reached.
note "$(jq .rate_per_second "$work/sent.json") messages per second"
check "the rate is not exceeded" jq -e '.rate_per_second < 10200' "$work/sent.json"
in_host h1 "$sluice" --json send hear --capability --count 1000 --rate 10k "${given[@]}" >"$work/shared.json"
wait_for not alive listener
unset 'pid_of[listener]'
is "all were received, in order" \
  "$(jq -c '[.received, .lost, .reordered, .duplicates]' "$work/heard.json")" '[5000,0,0,0]'
ask agent add t/t/seen/1 10.77.2.2:7700 --tenant 1 >/dev/null
start_in h1 sender "$sluice" send t/t/seen/1 --count 1000000000 --rate 100 "${given[@]}"
ask --json trace --destination t/t/seen/1 --timeout 60 >"$work/trace.json"
stop sender
is "the trace shows a message" "$(jq -r '[.ingress_port, .egress_port, .verdict,
  .headers_before["message.hop_limit"], .headers_after["message.hop_limit"]] | join(" ")' "$work/trace.json")" \
  "p1 p2 forward 16 15"
check "stats counts the traced message" traced
status=0
in_host h1 "$sluice" --json send t/t/nobody/1 --count 3 --wait-notices 60 "${given[@]}" >"$work/undelivered.json" ||
  status=$?
is "send fails if messages were not delivered" "$status" 1
is "the notices contain the reason" "$(jq -c .notices "$work/undelivered.json")" '{"unknown destination":3}'
for command in status "agent list" "adjacency list" "port list" "neighbor list" stats drops "route count" \
  "route lookup $translate"; do
  # shellcheck disable=SC2086  # several words
  check "$command" ask $command
  # shellcheck disable=SC2086
  check "$command --json" json . $command
done
check "stats --watch shows rates" says 0 'per second' ask stats --watch 200ms --samples 2
becomes "a drop is counted" hold_expired json '.ports[].drops[].reason' drops
check "counters are cleared" ask stats --clear
cleared() { says 0 'nothing was dropped' ask drops; }
check "no drops are counted afterwards" wait_for cleared
check "delete the agent" says 0 "deleted $translate" ask agent delete $translate
check "the deleted agent is unknown" says 1 "$translate" ask agent show $translate
stop dp
check "trace reports that the dataplane has stopped" says 1 'dataplane' ask trace
stop cp
is "the control plane exits with status 0" "$exit_status" 0
finish
