#!/usr/bin/env bash
# Sends messages with one error each. Exactly one drop reason must count each, and the sender must get exactly the
# notice for that reason. Nothing may crash, no buffer may be lost, and valid messages must pass.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<YAML
$two_ports
hold: {per-id: 4, time-ms: 200}
limits: {negative-cache-ms: 60000, notices-per-second: 1000}
YAML
start_router r 1 2
count=3

# The sender of the frames, which has a fixed endpoint, and a receiver in each tenant.
ask agent add "$(agent raw)" 10.77.1.2:9000 --tenant 1 >"$work/out"
ask agent add "$(agent raw6)" '[fd77:1::2]:9006' --tenant 1 >"$work/out"
raw=$(get .id agent show "$(agent raw)")
raw6=$(get .id agent show "$(agent raw6)")
listen_as h2 bob 10.77.2.1
options eve 10.77.2.1 2
run_as h2 eve listen "${given[@]}"
wait_for logged eve listening
bob=$(get .id agent show "$(agent bob)")
eve=$(get .id agent show "$(agent eve)")
# Make the router learn the host as a neighbour over IPv4 and IPv6.
in_host h1 ping -q -c 1 -w 60 10.77.1.1 >"$work/out"
in_host h1 ping -q -c 1 -w 60 fd77:1::1 >"$work/out"
wait_for reach_is raw up
wait_for reach_is raw6 up
wait_for reach_is bob up
wait_applied
mac=$(cat /sys/class/net/sl-p1/address)
buffers=$(mbufs_free)

# throw --case CASE [OPTION...]: sends $count frames with this error; sets $told to the notices.
throw() {
  told=$(in_host h1 /usr/bin/python3 "$wire_tool" bad wire1 --router-mac "$mac" --from 10.77.1.2:9000 \
    --to 10.77.1.1:7600 --source "$raw" --destination "$bob" --count "$count" "$@")
}
throw6() { throw --from '[fd77:1::2]:9006' --to '[fd77:1::1]:7600' --source "$raw6" "$@"; }

# Counters of port p1, as "frames messages forwarded to_host dropped: reason=count ...".
counters() {
  get '.ports[0].counters | [.frames, .messages, .forwarded, .to_host, .dropped, ([.drops[] | "\(.reason)=\(.count)"]
    | join(","))] | join(" ")' stats --port p1
}
# moved WANTED BEFORE: succeeds if the counters have changed by WANTED since BEFORE.
moved() {
  local now
  now=$(counters)
  echo "before: $2"
  echo "now:    $now"
  /usr/bin/python3 -c '
import sys
def parts(text):
    *numbers, drops = (text + " ").split(" ")[:6]
    return [int(n) for n in numbers], {d.split("=")[0]: int(d.split("=")[1]) for d in drops.split(",") if d}
(n0, d0), (n1, d1) = parts(sys.argv[1]), parts(sys.argv[2])
grown = {r: c - d0.get(r, 0) for r, c in d1.items() if c != d0.get(r, 0)}
_, messages, forwarded, to_host, dropped = (b - a for a, b in zip(n0, n1))
words = [f"{r}={c}" for r, c in grown.items()]
if forwarded: words.append(f"forwarded={forwarded}")
# The kernels also send frames of their own, so compare with "at least".
if "to_host" in sys.argv[3] and to_host >= int(sys.argv[3].split("=")[1]): words.append(sys.argv[3])
got = " ".join(sorted(words))
print("moved: ", got)
sys.exit(got != sys.argv[3] or sum(grown.values()) != dropped)' "$2" "$now" "$1"
}

# expect CASE WANTED-COUNTER NOTICE [OPTION...]: with NOTICE none, waits briefly to check that none arrives.
expect_with() {
  local how=$1 case=$2 wanted=$3 notice=$4 before wait=(--wait 60 --expect "$count")
  shift 4
  [ "$notice" != none ] || wait=(--wait 0.05)
  before=$(counters)
  "$how" --case "$case" "${wait[@]}" "$@"
  check "${how#throw} $case: $wanted" wait_for moved "$wanted" "$before"
  if [ "$notice" = none ]; then
    is "${how#throw} $case: no notice" "$told" "notices none"
  else
    is "${how#throw} $case: notice" "$told" "notices $notice=$count"
  fi
}
expect() { expect_with throw "$@"; }
expect6() { expect_with throw6 "$@"; }

n=$count
expect good "forwarded=$n" none
expect options "forwarded=$n" none
expect trailer "forwarded=$n" none
expect no-udp-checksum "forwarded=$n" none
expect hop-limit-1 "forwarded=$n" none
# Frames for another station, which a TAP port receives, too.
expect good "foreign_mac=$n" none --router-mac 02:77:00:00:00:99
expect cut-in-ip "truncated=$n" none
expect cut-in-udp "truncated=$n" none
expect cut-in-envelope "bad_ip_header=$n" none
expect cut-in-payload "bad_ip_header=$n" none
expect short-datagram "truncated=$n" none
expect ip-length-beyond "bad_ip_header=$n" none
expect ip-header-length "bad_ip_header=$n" none
expect ip-checksum "bad_ip_checksum=$n" none
expect first-fragment "fragment=$n" none
# Without the first fragment its protocol is unknown, so it goes to the kernel.
expect later-fragment "to_host=$n" none
expect udp-length-beyond "bad_udp_length=$n" none
expect udp-length-short "bad_udp_length=$n" none
expect version-0 "bad_version=$n" none
expect version-2 "bad_version=$n" none
expect header-short "bad_header_length=$n" none
expect header-beyond "bad_header_length=$n" none
expect payload-length-beyond "bad_payload_length=$n" none
expect unknown-type "unknown_type=$n" none
expect type-reply "type_not_allowed=$n" none
expect type-resolve-reply "type_not_allowed=$n" none
expect type-notice "type_not_allowed=$n" none
expect type-link-probe "type_not_allowed=$n" none
expect reserved-flag "reserved_bits=$n" none
expect reason-in-data "reserved_bits=$n" none
expect hop-limit-0 "hop_limit=$n" hop_limit
expect silent "hop_limit=$n" none
expect expired "expired=$n" expired
expect spoofed-source "source_denied=$n" source_denied
expect foreign-tenant "source_denied=$n" source_denied
expect good "tenant_denied=$n" tenant_denied --destination "$eve"
expect unknown-destination "hold_expired=$n" unknown_destination
# For a while the router remembers that this agent is unknown.
expect unknown-destination "unknown_destination=$n" unknown_destination

expect6 good "forwarded=$n" none
expect6 good "foreign_mac=$n" none --router-mac 02:77:00:00:00:99
expect6 no-udp-checksum "no_udp_checksum=$n" none
expect6 ip-length-beyond "bad_ip_header=$n" none
expect6 udp-length-beyond "bad_udp_length=$n" none
expect6 version-2 "bad_version=$n" none
expect6 hop-limit-0 "hop_limit=$n" hop_limit
expect6 spoofed-source "source_denied=$n" source_denied

# Send more messages to an unknown agent than the router may hold for one.
throw --case spoofed-port --wait 0.5 --expect "$n"
is "the agent gets no notice for a message from a spoofed UDP port" "$told" "notices none"
count=6
throw --case good --wait 60 --expect 6 --destination 00000000-0000-8000-8000-00000000abcd
is "notices for excess messages come at once, for held ones later" "$told" "notices congested=2 unknown_destination=4"
becomes "the excess messages are counted as hold_full" 2 dropped hold_full

# The agent cannot be reached: first because its neighbour is down, then because there is no route.
ip -n h2 link set dev wire2 down
ip neighbour replace 10.77.2.2 dev sl-p2 nud failed
wait_for reach_is bob down
wait_applied
count=3
expect good "adjacency_down=$n" unreachable
ip -n h2 link set dev wire2 up
in_host h2 ping -q -c 1 -w 60 10.77.2.1 >"$work/out"
wait_for reach_is bob up
wait_applied
expect good "forwarded=$n" none

ask agent add "$(agent nowhere)" 192.0.2.99:7601 --tenant 1 >"$work/out"
wait_for reach_is nowhere no_route
wait_applied
expect good "unreachable=$n" unreachable --destination "$(get .id agent show "$(agent nowhere)")"

check "every message is accounted for" wait_for accounted
note "$(all_drops)"
ask drops >"$work/out"
check "it says what came instead of a message" grep -qE '^bad_version on port p1: the last such message' "$work/out"
check "no buffer is lost" wait_for no_leak "$buffers"
becomes "no message is held any more" 0 get .dataplane.tables.held status
stop bob
is "all valid messages arrived" "$(report bob .received)" $((7 * n))
stop eve
is "no message of another tenant arrived" "$(report eve .received)" 0
finish
