#!/usr/bin/env bash
# ping, send, listen and ask fit together: by an agent's file, with a token or a pass, over a cable or a local port.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

# A copy, which the scenario installs again.
cp "$dataplane" "$work/sluice-dataplane"
dataplane=$work/sluice-dataplane
write_router r <<YAML
ports:
$(port 1)
  - {name: local, device: local, addresses: [169.254.1.1/28]}
$tenants
hold: {time-ms: 10000}
YAML
start_router r 1
socket=/run/r/local/local
file_for r near $socket
file_for r far 10.77.1.1
file_for r ear $socket
ask pass create e2e/test/fleet --tenant 1 --offer echo --router 10.77.1.1 --file "$work/fleet.agent" >/dev/null
# as HOST SHORT COMMAND...
as() { in_host "$1" "$sluice" "${@:3}" --file "$work/$2.agent"; }
listen() {
  : >"$work/$2.log"
  run_as "$1" "$2" listen --file "$work/$2.agent" "${@:3}"
  wait_for logged "$2" listening
}

# ---- A token and a local port.
listen - ear --count 13
check "ping over the cable" wait_for as h1 far ping "$(agent ear)" --count 1
check "ping over the local port" as - near ping "$(agent ear)" --count 2 --interval 0.01 --timeout 60
check "--router goes before the file" as - far ping "$(agent ear)" --count 1 --timeout 60 --router $socket
check "a missing local port gives way" as - near ping "$(agent ear)" --count 1 --timeout 60 --router /run/r/none \
  --router $socket
check "send" as - near send "$(agent ear)" --count 10
check "a payload must fit the port" grep -q 'a payload can have 1408' \
  <<<"$(as - near send "$(agent ear)" --size 2000 2>&1)"
is "listen answers ask" "$(as h1 far ask "$(agent ear)" --data hello)" hello
head -c 300000 /dev/urandom >"$work/large"
comes_back() { as "$@" --data "@$work/large" | cmp - "$work/large"; }
check "also a long request" comes_back - near ask "$(agent ear)"
check "also the last one that it waits for" comes_back h1 far ask "$(agent ear)"
collect ear
is "and counts each message once" "$(report ear '"\(.received) \(.answered) \(.lost)"')" "13 3 0"

# ---- A pass.
listen h1 fleet --capability echo
check "a second instance pings a capability" as h1 fleet ping @echo --count 1 --timeout 60
is "a capability is asked" "$(as - near ask @echo --data hi)" hi
check "the variables are enough" in_host h1 env SLUICE_ROUTERS=10.77.1.1 \
  "SLUICE_PASS=$(grep -o 'sluice-[^ ]*$' "$work/fleet.agent")" "$sluice" send @echo

# ---- A reader that has gone, as in `| head`. The status is that of SIGPIPE.
without_reader() {
  /usr/bin/python3 -c 'import os, subprocess, sys
reader, writer = os.pipe()
os.close(reader)
print(subprocess.run(sys.argv[1:], stdout=writer, timeout=60).returncode)' "$sluice" "$@" --file "$work/near.agent"
}
for command in 'ping @echo' 'send @echo' listen 'ask @echo --data hi'; do
  read -ra arguments <<<"$command"
  is "a closed pipe ends $command" "$(without_reader "${arguments[@]}")" -13
  check "and its agent has left" before_expiry gets false "any(.agents[]; .name == \"$(agent near)\")" agent list
done
stop fleet

# ---- Keys for payloads.
echo "1: $(printf '%064d' 7)" >"$work/keys"
for short in sealed sealer; do
  file_for r $short $socket
  echo "payload-keys: $work/keys" >>"$work/$short.agent"
done
listen - sealed
is "an encrypted request is answered" "$(as - sealer ask "$(agent sealed)" --data secret)" secret
check "a plain one is refused" refused 'same payload-keys' as - near ask "$(agent sealed)" --data plain
check "send does not send in the clear" refused 'cannot be encrypted' as - sealer send "$(agent sealed)"

# ---- Messages that the router holds until their receiver registers.
file_for r late $socket
# Source guard lets them pass only while their sender is there.
run_as - near send "$(agent late)" --count 5 --wait-notices 60 --file "$work/near.agent"
wait_for gets 5 .dataplane.tables.held status
listen - late --count 5 --timeout 60
collect late
is "held messages arrive" "$(report late .received)" 5
stop near
listen - late --no-answer
check "listen can be told not to answer" refused 'does not acknowledge' as - near ask "$(agent late)" --data anybody

# ---- An upgrade.
is_old() { gets "$1" '[.problems[] | select(.remedy == "sluice dataplane replace")] | length' "$2"; }
check "the dataplane is the installed one" is_old 0 status
cp --remove-destination "$(program sluice-dataplane)" "$dataplane"
check "status says that the old dataplane runs" is_old 1 status
check "so does doctor" grep -q 'dataplane: the old version is still running' <<<"$(ask doctor --timeout 60)"
stop r-dp
start_dataplane r
wait_ready r
check "until it has ended" is_old 0 status
check "listen attaches to the new one" wait_for as - sealer ask "$(agent sealed)" --data again --timeout 1
finish
