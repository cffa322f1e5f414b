#!/usr/bin/env bash
# Changes of the configuration while the router runs: errors are reported with line and column; changed agents, tenants,
# peers and limits take effect at once; a change that needs a restart is named and waits for it.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

# config TENANT-LINES REST [LINE OF dataplane]
config() {
  write_router r "${@:3}" <<YAML
ports:
$(port 1)
$(port 2)
tenants:
$1
$2
YAML
}
one="  - {id: 1, name: one, token-key: 00112233445566778899aabbccddeeff"
two="  - {id: 2, name: two, token-key: ffeeddccbbaa99887766554433221100"
static="agents:
  - {name: $(agent bob), tenant: 1, endpoint: \"10.77.2.2:7700\"}
  - {name: $(agent sue), tenant: 1, endpoint: \"10.77.1.2:7701\"}
  - {name: $(agent eve), tenant: 2, endpoint: \"10.77.2.2:7702\"}"
config "$one}
$two}" "$static"
start_router r 1 2
as_loaded=$(ask --json config show)
changes() { get '[.applied[].key] | sort | join(" ")' config reload && wait_applied; }
reload_says() {
  local text=$1
  ! ask config reload >"$work/stdout" 2>"$work/stderr" || return 1
  cat "$work/stderr"
  grep -qF -- "$text" "$work/stderr"
}
# notices SHORT TO COUNT [RATE]: sends messages and prints the notices as "REASON=N ...", or nothing. Waits
# $wait_s seconds for them, or until each message has one.
notices() {
  send_as h1 "$1" 10.77.1.1 "$2" --count "$3" --rate "${4:-500}" --wait-notices "${wait_s:-0.7}"
  report "$1" '.notices | to_entries | map("\(.key)=\(.value)") | join(" ")'
}

is "config show prints valid JSON with the defaults" "$(jq -r .dataplane.burst <<<"$as_loaded")" 32
ask config show >"$work/shown"
check "secrets are not shown" not grep -q 00112233445566778899aabbccddeeff "$work/shown"
check "an unchanged file changes nothing" gets 0 '.applied | length' config reload

# ---- Errors in the file.
cp "$work/r.yaml" "$work/good.yaml"
{
  cat "$work/good.yaml"
  printf 'hold: {per-id: 0}\nnonsense: 1\n'
} >"$work/r.yaml"
lines=$(wc -l <"$work/good.yaml")
is "config check reports errors with line and column" \
  "$("$sluice" config check "$work/r.yaml" | sed 's/: .*//' | tr '\n' ' ')" \
  "$work/r.yaml:$((lines + 1)):16 $work/r.yaml:$((lines + 2)):1 "
check "a reload of this file is refused with line and column" \
  reload_says "$work/r.yaml:$((lines + 2)):1: nonsense: unknown key"
is "the refused reload changes nothing" "$(ask --json config show)" "$as_loaded"
printf 'ports: [\n' >"$work/r.yaml"
check "a file that is not YAML is refused" reload_says "$work/r.yaml:"
mv "$work/r.yaml" "$work/away.yaml"
check "a missing file is refused" reload_says "$work/r.yaml"
check "the router still works" is_ready r

# ---- Tenants.
is "messages to another tenant are refused" "$(wait_s=60 notices ann eve 3)" "tenant denied=3"
config "$one, allow: [2]}
$two}" "$static"
is "reload applies the changed tenants" "$(changes)" tenants
check "messages to an allowed tenant are delivered" prints '' notices ann eve 3
config "$one, allow: [2], rate: 10, burst: 10}
$two}" "$static"
changes >"$work/out"
# Sue does not register: after a slow registration an agent sends an echo request, which counts towards the rate.
datagrams_read() { in_host h1 nstat -asz UdpInDatagrams | awk '/^Udp/ {print $2}'; }
has_read() { [ "$(datagrams_read)" -ge "$1" ]; }
all_counted() { [ $(($(counted forwarded) - forwarded + $(dropped rate_limited))) = 100 ]; }
options sue 10.77.1.1
forwarded=$(counted forwarded) read_before=$(datagrams_read) began_ms=$(now_ms)
run_as h1 sue send "$(agent bob)" "${given[@]}" --no-register --local 10.77.1.2:7701 \
  --count 100 --rate 0 --wait-notices 60
wait_for all_counted
took_ms=$(($(now_ms) - began_ms)) limited=$(dropped rate_limited)
wait_for has_read $((read_before + limited))
stop sue
note "100 messages within $took_ms ms, 10 per second allowed, 10 at once: $limited refused"
is "the rate of the tenant is limited" "$(report sue '.notices | tostring')" "{\"rate limited\":$limited}"
check "to the configured value" test "$limited" -le 90 -a "$limited" -ge $((90 - took_ms / 100))
config "$one}
$two}" "$static"
changes >"$work/out"
check "without the limit all messages are delivered" prints '' notices ann bob 100 0
is "without the permission messages to the other tenant are refused" \
  "$(wait_s=60 notices ann eve 3)" "tenant denied=3"

# ---- Agents and peers.
more="$static
  - {name: $(agent new), tenant: 1, endpoint: \"10.77.2.2:7710\", capabilities: [do/things]}
peers:
  - {name: far, address: 10.77.2.2, agents: [{name: $(agent zoe), tenant: 1}]}"
is "an agent that is not configured is unknown" "$(wait_s=60 notices ann new 3)" "unknown destination=3"
config "$one}
$two}" "$more"
is "reload applies the changed agents and peers" "$(changes)" "agents peers"
wait_for reach_is new up
check "messages reach the new agent" prints '' notices ann new 3
check "messages reach the peer's agent" prints '' notices ann zoe 3
is "the new capability has a member" "$(get '.members | length' agent resolve do/things)" 1
config "$one}
$two}" "$static"
is "reload removes agents and peers" "$(changes)" "agents peers"
is "the removed agent is unknown" "$(wait_s=60 notices ann new 3)" "unknown destination=3"
is "the removed peer is not listed" "$(get '.peers | length' peer list)" 0

# ---- Limits and hold.
config "$one}
$two}" "$static
limits: {notices-per-second: 0}
hold: {total: 0}"
is "reload applies the changed limits" "$(changes)" "hold.total limits.notices-per-second"
before=$(dropped hold_full)
check "no notices are sent any more" prints '' notices ann nobody 3
wait_handled h1 10.77.1.1
is "no message is held any more" "$(($(dropped hold_full) - before))" 3

# ---- A change that needs a restart does not hold up the others.
config "$one}
$two}" "$more
limits: {notices-per-second: 5000}" 'burst: 16'
restarts=$(get '[.differences[] | select(.live | not) | .key + " " + .restart] | join(",")' config check)
is "config check names the change and the process to restart" "$restarts" "dataplane.burst sluice-dataplane"
waiting=$(get '[.applied[] | select(.live | not) | .key] | join(" ")' config reload)
is "a reload names it, too" "$waiting" dataplane.burst
is "the old value stays in effect" "$(get .dataplane.burst config show)" 32
is "the other changes are applied" "$(get '.limits["notices-per-second"]' config show)" 5000
check "with the new agents" ask agent show "$(agent new)"

# ---- A router without a name of its own has that of the host, which DHCP may change. An export of agents fails.
stop r-cp
config "$one}
$two}" "$static"
sed -i 's/name: r, //' "$work/r.yaml"
hostname first
start_controlplane r
hostname second
check "a renamed host does not prevent a reload" prints '' changes
check "the log says that the router keeps its name" logged r-cp 'event=config_warning.*renamed to .*second'
config "$one}
$two}" ""
sed -i 's/name: r, //' "$work/r.yaml"
ask config check >"$work/out"
check "config check warns before most agents are removed" \
  grep -q 'remove most agents: 3 agents before, 0 now' "$work/out"
ask config reload >"$work/out"
check "a reload without most agents says so" grep -q 'most agents were removed: 3 agents before, 0 now' "$work/out"
check "the log says so, too" logged r-cp 'event=most_agents_removed agents="3 agents before, 0 now"'
check "every message is accounted for" wait_for accounted
finish
