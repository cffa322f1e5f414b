#!/usr/bin/env bash
# Real causes for the rows of the table of problems, many at a time: each must reach status, doctor, the console and the
# metric, and go with its cause. The unit tests have every row; this one has the way from the parts to their facts.
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../gateway/gateway.sh"

export SLUICE_CLOCK_SHIFT=$work/shift
set_clock() { echo "$1" >"$work/shift.new" && mv "$work/shift.new" "$work/shift"; }
set_clock 0
printf '#!/bin/sh\nLD_PRELOAD=%s exec %s "$@"\n' "$build/tests/support/libclock_shift.so" "$controlplane" \
  >"$work/shifted"
chmod +x "$work/shifted"
controlplane=$work/shifted
mkdir -p /run/r/state
mount -t tmpfs -o size=200m,nr_inodes=5000,mode=755 tmpfs /run/r/state
write_router r <<YAML
ports:
$(port 1)
$(port 2)
  - {name: local, device: local, addresses: [169.254.1.1/30]}
  - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}
$tenants
routes: [{to: 10.88.0.0/16, via: [10.77.1.254]}]
metrics: {listen: "127.0.0.1:9464"}
YAML
start_router r 1 2

names='[.problems[] | select(.name != "" and .remedy != "") | .name] | unique | join(" ")'
in_metric() {
  curl -fsS http://127.0.0.1:9464/metrics | sed -nE 's/^sluice_health_problems.*problem="(\w+)".* [1-9][0-9]*$/\1/p' |
    LC_ALL=C sort | xargs
}
# Only doctor advises sealing.
doctor_finds() {
  { ask --json doctor || true; } | query "del(.problems[] | select(.name == \"calls_in_clear\")) | $names"
}
start console "$sluice" --socket /run/r/api.sock console --port 8099
wait_for logged console '^http'
secret=$(sed -n 's,^http.*[#=],,p' "$work/console.log")
in_console() { curl -fsS -H "Sluice-Secret: $secret" http://127.0.0.1:8099/api/status | query ".answer | $names"; }
all_say() {
  gets "$1" "$names" status && [ "$(in_metric)" = "$1" ] && [ "$(doctor_finds)" = "$1" ] && [ "$(in_console)" = "$1" ]
}
# expect WHAT NAME...: exactly these, in the order of the alphabet.
expect() {
  local began=$SECONDS
  check "$1" wait_for gets "${*:2}" "$names" status
  note "after $((SECONDS - began)) s"
  check "doctor, the console and the metric agree" wait_for all_say "${*:2}"
}

expect "a port for gateways needs one" gateway_down
start_gateway gateway 8443 tls
expect "a healthy router has no problem"
check "status --strict succeeds" ask status --strict

ip -n h2 link set dev wire2 down
fallocate -l "$(($(df -B1 --output=avail /run/r/state | tail -n 1) - (12 << 20)))" /run/r/state/filler
cp "$work/r.yaml" "$work/good.yaml"
echo 'portz: 1' >>"$work/r.yaml"
ask agent add "$(agent far)" 10.88.0.2:9000 --tenant 1 >"$work/out"
ask agent add "$(agent lost)" 10.99.0.2:9000 --tenant 1 >"$work/out"
kill -STOP "${pid_of[gateway]}"
start_echo
start_send h1 ann 10.77.1.1 lost "${endless[@]}" --rate 20
expect "eight faults at once" agents_without_route configuration_invalid disk_nearly_full gateway_hangs \
  local_port_full messages_dropped next_hop_down port_down
check "status --strict fails" refused 'disk_nearly_full' ask --json status --strict

stop ann
stop echo
kill -CONT "${pid_of[gateway]}"
ask agent delete "$(agent lost)" >"$work/out"
ip -n h1 address add 10.77.1.254/24 dev wire1
cp "$work/good.yaml" "$work/r.yaml"
rm /run/r/state/filler
ip -n h2 link set dev wire2 up
options bob 10.77.1.1
# The certificate lasts two days.
set_clock $((44 * 3600))
check "an agent is refused" refused 'clocks .* differ' in_host h1 "$sluice" ping router/r "${given[@]}" --count 1
mv "$work/gateway.key" "$work/good.key"
expect "they go, and three others come, also without a reload" certificate_ends clock_stepped gateway_files_bad
is "doctor names the missing key once" "$({ ask --json doctor || true; } |
  query '[.. | .message? // empty | select(contains("gateway.key"))] | unique | length')" 1
kill -HUP "${pid_of[gateway]}"

set_clock 0
mv "$work/good.key" "$work/gateway.key"
kill -HUP "${pid_of[gateway]}"
expect "all is well again"

ip link set sl-p2 down
mkdir /run/r/state/many
(cd /run/r/state/many && seq 4600 | xargs touch)
cp "$work/gateway.crt" "$work/good.crt"
(
  cd "$work"
  openssl req -x509 -newkey ed25519 -nodes -subj /CN=issuer -keyout issuer.key -out new.crt
  expired_certificate new.crt issuer.key >issuer.crt
  openssl x509 -in good.crt -CA issuer.crt -CAkey issuer.key -days 90 -ext subjectAltName |
    cat - issuer.crt >gateway.crt
) 2>"$work/out"
kill -HUP "${pid_of[gateway]}"
expect "an interface, inodes and an issuer" certificate_ended few_inodes interface_down
ip link set sl-p2 up
rm -r /run/r/state/many
mv "$work/good.crt" "$work/gateway.crt"
kill -HUP "${pid_of[gateway]}"
expect "these go, too"
echo 'portz: 1' >>"$work/r.yaml"
check "a command finds the router of an invalid file" grep 'is not valid' <("$sluice" --config "$work/r.yaml" status)
cp "$work/good.yaml" "$work/r.yaml"
kill9 gateway
expect "a killed gateway" gateway_down
ask report - >"$work/report"
check "the report has it, and the gateway's file" \
  grep -qzE 'FAIL  gateway: no gateway is running.*metrics-listen' "$work/report"
finish
