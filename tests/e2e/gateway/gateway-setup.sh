#!/usr/bin/env bash
# sluice setup --gateway without systemd, on a new machine and beside a running router; the gateway's user; its
# configuration by command; and scripts/quickstart --gateway.
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/gateway.sh"
needs root tun

# The usual paths, but only this scenario sees what it writes to them.
for folder in etc var/lib var/log; do
  mkdir -p "/run/over/$folder"/{upper,work}
  mount -t overlay overlay -o "lowerdir=/$folder,upperdir=/run/over/$folder/upper,workdir=/run/over/$folder/work" \
    "/$folder"
done
rm -rf /etc/sluice /var/lib/sluice
ln -s /var/log/sluice-{dataplane,controlplane,gateway}.log "$work/"
sed -i '/^sluice-gateway:/d' /etc/passwd
echo 'sluice-gateway:x:60999:60999::/:/usr/sbin/nologin' >>/etc/passwd
ask_of() { "$sluice" "${@:2}"; }
# says PATTERN ARGUMENT...
says() {
  "$sluice" "${@:2}" >"$work/said" 2>&1 </dev/null || { cat "$work/said" && return 1; }
  cat "$work/said"
  grep -qE -- "$1" "$work/said"
}
printed_curl_works() { [ "$(bash -c "$(grep '^  curl' "$work/said") -sS")" = hello ]; }
answer() {
  : >"$work/echo.log"
  start echo "$sluice" answer echo --file /etc/sluice/first/echo.agent
  wait_for logged echo answering
}

check "a dry run shows the port" says 'gateway: true' setup --gateway --dry-run
check "setup starts a router with a gateway" says '^start the gateway' setup --gateway
answer
check "the curl that it prints works" wait_for printed_curl_works
pid=$(cat /run/sluice/gateway.pid)
is "the gateway runs as its user" "$(stat -c %u "/proc/$pid")" 60999
is "its pass is for root alone" "$(stat -c %a /etc/sluice/first/gateway.pass)" 600
check "a second run changes nothing" says '^nothing to change' setup --gateway

# A copy, because another user may not get into the build directory.
cp "$gateway" /run/gateway-copy
ask gateway set --file /run/other.yaml listen=127.0.0.1:7681 metrics-listen=off >/dev/null
start stranger /run/gateway-copy --config /run/other.yaml --user nobody
check "another user cannot attach" wait_for logged sluice-dataplane 'is neither sluice-gateway nor root'
check "and that gateway is not healthy" not curl -fsS http://127.0.0.1:7681/healthz
stop stranger

check "a limit is set by command" says 'systemctl reload' gateway set limits.agents=5 origins=https://a.example
is "and shown" "$(get '."limits.agents" + " " + .url' gateway show)" '5 http://127.0.0.1:7680'
check "an address without TLS is refused" \
  refused 'passes would be sent in plaintext' "$sluice" gateway set listen=0.0.0.0:443
check "a key gets its default again" says 'systemctl reload' gateway unset limits.agents
stop echo
check "--undo stops the gateway" says '^stop the gateway' setup --undo
check "so that it is gone" not curl -sS http://127.0.0.1:7680/healthz

rm -rf /etc/sluice /var/lib/sluice
ask setup >/dev/null
pid=$(get .dataplane.pid status)
check "a running router gets a gateway" says '^start the gateway' setup --gateway
answer
check "which works" wait_for printed_curl_works
is "without a restart" "$(get .dataplane.pid status)" "$pid"
stop echo
ask setup --undo >/dev/null

quickstart() { "$source_root/scripts/quickstart" --build "$build" --count 10 --gateway >"$work/quickstart.log" 2>&1; }
check "the quickstart runs with a gateway" quickstart
check "curl gets its answer" logged quickstart '^    Good morning$'
check "and so does the MCP call" logged quickstart '"text":"Good evening"'
finish
