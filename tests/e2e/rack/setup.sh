#!/usr/bin/env bash
# sluice setup on a machine without systemd and without a free card: a local router, then a port on an interface by its
# Linux name; what config check says about devices; the report; and --undo.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun

# The usual paths, but only this scenario sees what it writes to them.
for folder in etc var/lib var/log; do
  mkdir -p "/run/over/$folder"/{upper,work}
  mount -t overlay overlay -o "lowerdir=/$folder,upperdir=/run/over/$folder/upper,workdir=/run/over/$folder/work" \
    "/$folder"
done
rm -rf /etc/sluice /var/lib/sluice
ln -s /var/log/sluice-{dataplane,controlplane}.log "$work/"
# says STATUS PATTERN ARGUMENT...
says() {
  local status=0
  "$sluice" "${@:3}" >"$work/said" 2>&1 </dev/null || status=$?
  cat "$work/said"
  [ "$status" = "$1" ] && grep -qE -- "$2" "$work/said"
}
ask_of() { "$sluice" "${@:2}"; }
first=/etc/sluice/first

check "doctor shows how to begin" says 1 '^ +sluice setup$' doctor
check "a dry run shows the configuration" says 0 '^ +device: local$' setup --dry-run
check "and writes nothing" not test -e /etc/sluice
# Nobody reads this log yet, so the start cannot end before the signal has come.
mkfifo /var/log/sluice-dataplane.log
start setup "$sluice" setup
wait_for logged setup '^start the router'
kill -INT "${pid_of[setup]}"
mv /var/log/sluice-dataplane.log /var/log/unread
exec 5<>/var/log/unread
collect setup
check "Ctrl-C takes the changes back" logged setup 'were rolled back'
check "so that there is no configuration" not test -e /etc/sluice/sluice.yaml
check "and no router" refused 'cannot reach the control plane' ask tenant list
check "not even a daemon that was still starting" not pgrep -af '^sluice-[a-z]+ --config'
check "without a free card, setup starts a local router" says 0 'a first request was answered' setup
start echo "$sluice" answer echo --file $first/echo.agent
wait_for logged echo answering
is "the two commands that it prints work" "$(ask ask @echo --file $first/asker.agent --data hello)" hello
pid=$(get .dataplane.pid status)
check "a second run changes nothing" says 0 '^nothing to change' setup
is "and restarts nothing" "$(get .dataplane.pid status)" "$pid"

# ---- Interfaces by their names.
host h1
veth - eth1 h1 wire
veth - eth2 h1 other
configure_link h1 wire 10.0.0.2/24
ip link set eth1 down
ip route add default dev eth2
is "the list has both interfaces" "$(get '[.cards[] | select(.pci_address == "") | .name + " " + .link] | join(", ")' \
  setup --list)" "eth1 off, eth2 up"
check "one with the default route is refused" says 1 'eth2 carries the default route' \
  setup --replace --port agents=eth2,10.0.0.1/24
check "other ports need --replace" says 1 'add --replace' setup --port agents=eth1,10.0.0.1/24
veth - sl-agents h1 in-the-way
check "a router that cannot start is taken back" \
  says 1 'were rolled back' setup --replace --port agents=eth1,10.0.0.1/24
ip link delete sl-agents
check "and the old one runs again" gets local '[.ports[].name] | join(" ")' port list
check "setup replaces the ports" says 0 'a first request was answered' setup --replace --port agents=eth1,10.0.0.1/24
# lint: allow limit: one try of a poll
answers() { [ "$(in_host h1 "$sluice" ask @echo --file "$first/behind-agents.agent" --timeout 5 --data x)" = x ]; }
check "a host behind the port gets an answer" wait_for answers
ip route delete default
ask config add ports.more device=eth2 addresses=10.0.1.1/24 >"$work/add.log"
check "a commit adds a port by its name" says 0 . config commit
check "at once, and the first port waits for no restart" \
  wait_for logged sluice-dataplane 'ports_changed added=1 .*needs_restart=""'

with_device() { sed "s/device: eth2/device: $1/" /etc/sluice/sluice.yaml >/etc/sluice/try.yaml; }
with_device eth9
check "config check refuses a name that the machine lacks" says 1 "no interface or NIC 'eth9'" \
  config check /etc/sluice/try.yaml
with_device net_bonding0
check "and a device that no machine has" says 1 'try.yaml:[0-9]+:[0-9]+: ports\[2\].device' \
  config check /etc/sluice/try.yaml

# ---- The report, and the way back.
has_no_secret() {
  not grep -F -e "$(cat /etc/sluice/main.key)" -e "$(sed -n 's/^pass: //p' "$first/echo.agent")" "$1"
}
has_all() {
  local part
  for part in "${@:2}"; do grep -q -- "$part" "$1" || { echo "no $part"; return 1; }; done
}
cat /etc/sluice/main.key $first/echo.agent >>/var/log/sluice-controlplane.log
check "report writes its file" says 0 '^wrote' report "$work/report.txt"
check "with cards, configuration, counters and logs" has_all "$work/report.txt" '^eth1 ' 'device: "\?eth1' \
  '==== sluice port show agents' FRAMES event=started
check "and without a secret, although a log has some" has_no_secret "$work/report.txt"
stop echo
export SSH_CONNECTION='10.0.0.2 50000 10.0.0.1 22'
check "--undo does not cut the caller off" says 1 'your ssh session .* --force agents' setup --undo
check "told twice, it stops the router" says 0 '^stop the router' setup --undo --force agents
check "its interfaces are gone" not test -e /sys/class/net/sl-agents
check "the report also works then" says 0 'it does not answer' report -

# ---- The way back after a crash.
unset SSH_CONNECTION
check "setup starts the router again" says 0 '^start the router' setup
# shellcheck disable=SC2046  # two process IDs
kill $(get '.control_plane.pid, .dataplane.pid' status)
for lock in /run/sluice/{dataplane.lock,controlplane.pid}; do wait_for flock -n "$lock" true; done
ip link delete eth2
check "also after one of its NICs has gone" says 0 'port more stays down' setup
pid=$(get .dataplane.pid status)
kill -KILL "$pid"
wait_for flock -n /run/sluice/dataplane.lock true
check "a killed dataplane leaves its interface" test -e /sys/class/net/sl-agents
check "--undo cleans up after it" says 0 '^remove what the dataplane has left' setup --undo
check "the interface is gone" not test -e /sys/class/net/sl-agents
check "and so is the filter that kept frames from the kernel" prints '' tc filter show dev eth1 ingress
finish
