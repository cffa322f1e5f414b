#!/usr/bin/env bash
# The units under a real systemd: all that a router does works with the dataplane's few privileges, and a port
# that needs more gets it from `sluice setup --drop-ins`, as an upgrade of the package runs it.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun
# shellcheck source=tests/support/systemd.sh
. "$source_root/tests/support/systemd.sh"

start_systemd
ask_of() { in_systemd sluice "${@:2}"; }
systemctl() { in_systemd systemctl "$@"; }
for n in 1 3; do
  host "h$n"
  veth - "eth$n" "h$n" eth0
  configure_link "h$n" eth0 "10.77.$n.2/24" "fd77:$n::2/64"
done
(umask 077 && cat >/etc/sluice/sluice.yaml) <<YAML
router: {name: r}
dataplane: {workers: [$core], idle: adaptive, huge-pages: off, memory-mb: 256, mbufs: 32768, routes: 16384}
ports:
  - {name: p1, device: "net_af_packet0,iface=eth1", addresses: [10.77.1.1/24, "fd77:1::1/64"]}
$(port 2)
  - {name: local, device: local, addresses: [169.254.1.1/29]}
$tenants
rules:
  - {name: no-secrets, tenant: 1, match: 'password\\s*=', action: drop}
api: {group: sluice, secrets-need-root: true}
YAML
systemctl enable --now sluice-dataplane sluice-controlplane sluice-console 2>"$work/out"
plug 2
wait_ready r
dataplane_has() { in_systemd sed -n "s/^$1:\t//p" "/proc/$(get .dataplane.pid status)/status"; }
is "the dataplane has NET_ADMIN, NET_RAW and IPC_LOCK, and a filter" \
  "$(dataplane_has CapBnd) $(dataplane_has Seccomp)" "0000000000007000 2"

number=0
# forward TEXT FROM-HOST FROM-ADDRESS TO-HOST TO-ADDRESS
forward() {
  number=$((number + 1))
  listen_as "$4" "to$number" "$5" --count 20 --timeout 60
  send_as "$2" "from$number" "$3" "to$number" --count 20 --rate 200 --wait-notices 0.01
  collect "to$number"
  is "$1" "$(report "to$number" .received)" 20
}
forward "messages flow from AF_PACKET to TAP" h1 10.77.1.1 h2 '[fd77:2::1]'
check "the dataplane compiles rules" wait_for gets "in use" .state rule list
for name in echo alice; do
  ask agent token "$(agent $name)" --tenant 1 --router /run/sluice/local/local --file "$work/$name.agent" >"$work/out"
done
start echo "$sluice" answer echo --file "$work/echo.agent"
# lint: allow limit: one try of a poll
answered() { [ "$("$sluice" ask @echo --file "$work/alice.agent" --timeout 2 --data hello)" = hello ]; }
check "programs at the local port reach each other" wait_for answered
check "both units reload" systemctl reload sluice-dataplane sluice-controlplane
ask config set rules.no-secrets.match 'secret\s*=' >"$work/out"
check "the control plane commits a change" ask config commit

# replaced TEXT
replaced() {
  local before
  before=$(get .dataplane.pid status)
  check "$1" ask dataplane replace
  check "by another process" test "$before" != "$(get .dataplane.pid status)"
  is "which systemd follows" "$(systemctl show --value -p MainPID sluice-dataplane)" "$(get .dataplane.pid status)"
}
replaced "the dataplane is replaced"
forward "messages flow on" h2 10.77.2.1 h1 10.77.1.1
check "also at the local port" wait_for answered
stop echo

# ---- The console, and who is logged.
secret=$(ask console --link | sed -n 's/.*#secret=//p')
page() { curl --silent --fail --noproxy '*' --header "Authorization: Bearer $secret" "http://127.0.0.1:9465$1"; }
is "the console's unit reaches the control plane" "$(page /api/status | jq -r .answer.router_name)" r
check "and serves its pages" page /
member() { in_systemd setpriv --reuid 4242 --regid sluice --clear-groups sluice "$@"; }
as_logged_in() { (echo 4243 >/proc/self/loginuid && member "$@"); }
check "a member gets no token" refused 'only root' as_logged_in agent token "$(agent bank)" --tenant 1
check "the confined control plane sees who asked" logged sluice-controlplane 'user=4242 login=4243 .*result=refused'

# ---- Drop-ins.
lacks() { doctor_of r '[.problems[].message | capture("the drop-in (?<name>[a-z-]+)").name] | join(" ")'; }
is "the doctor names the drop-in for TAP ports" "$(lacks)" tap
sed -i '/^  - {name: local/a\  - {name: p3, device: "net_af_xdp0,iface=eth3", addresses: [10.77.3.1/24]}' \
  /etc/sluice/sluice.yaml
check "an AF_XDP port is refused, with the remedy" refused 'sluice setup --drop-ins' ask config reload
chown 4242 /etc/sluice/sluice.yaml
is "the doctor names all that are missing" "$(lacks)" "af-xdp tap other-users"
check "the package's script installs them" in_systemd sh -s configure 0.2.0 \
  <"$source_root/config/deploy/debian/sluice.postinst"
check "then none is missing" prints '' lacks
check "the dataplane starts with them" systemctl restart sluice-dataplane sluice-controlplane
wait_ready r
forward "messages flow into the AF_XDP port" h3 10.77.3.1 h1 10.77.1.1
forward "and out of it" h1 10.77.1.1 h3 10.77.3.1

# ---- Backups, to a place that the control plane's unit hides, and a machine that has lost all.
in_systemd mount -t tmpfs tmpfs /root
in_systemd mkdir /root/saved
ask agent add "$(agent kept)" 10.77.1.2:9000 --tenant 1 >"$work/out"
check "the store is saved below /root" ask store backup /root/saved/store
check "and is whole" ask store verify --directory /root/saved/store
check "so is the router" ask backup /root/saved/r.backup
check "the units stop" systemctl stop sluice-console sluice-controlplane sluice-dataplane
is "none has failed or was restarted" \
  "$(systemctl show --value -p Result -p NRestarts sluice-{console,controlplane,dataplane} | xargs)" \
  "success 0 success 0 success 0"
check "the XDP program is gone" not mentions prog/xdp ip link show dev eth3
in_systemd sh -c 'rm -r /etc/sluice/* /var/lib/sluice /etc/systemd/system/sluice-dataplane.service.d'
systemctl daemon-reload
check "one command restores it" ask restore /root/saved/r.backup
check "and one starts it, with its drop-ins" ask setup
check "it has its agents" ask agent show "$(agent kept)"

# ---- The gateway, as its own user.
check "setup adds a gateway" ask setup --gateway
ask agent token "$(agent echo)" --tenant 1 --router /run/sluice/local/local --file "$work/again.agent" >"$work/out"
start echo "$sluice" answer echo --file "$work/again.agent"
pass=$(ask pass create e2e/test/web --tenant 1 --call echo)
by_http() { [ "$(curl -s --noproxy '*' -H "Authorization: Bearer $pass" -d hello 127.0.0.1:7680/any/echo)" = hello ]; }
check "its unit passes a request on" wait_for by_http
check "and reloads" systemctl reload sluice-gateway
check "and reports its state to the control plane" wait_for gets 3 '.gateways[0].limits | length' status

# ---- The probe of the agents' units.
unit_problems='[.problems[] | select(.name == "agent_unit_down") | .check] | join(" ")'
mkdir -p /etc/sluice/agents
touch /etc/sluice/agents/broken.env
printf '[Service]\nExecStart=/bin/false\n' >"$unit_folder/sluice-agent@.service"
systemctl start sluice-agent@broken
becomes "an agent whose unit has failed is a problem" sluice-agent@broken get "$unit_problems" status
systemctl reset-failed sluice-agent@broken
becomes "the problem ends when the unit is reset" "" get "$unit_problems" status
stop echo
systemctl stop sluice-gateway sluice-controlplane sluice-dataplane
stop_systemd
finish
