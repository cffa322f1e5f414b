#!/usr/bin/env bash
# Takes each line that installs or upgrades the packages from the manual, runs it in a bare root of this machine's
# release of Debian, and uses what it has installed, under systemd. Then removes and purges the packages.
# Needs root and a Debian mirror. Started by scripts/package --try.
#   bare_root.sh DIRECTORY-OF-PACKAGES [DIRECTORY-OF-EARLIER-ONES]    default: the same, as 0.3.0's set and version
# shellcheck disable=SC2317,SC2016  # functions are called by name; the machines expand
# shellcheck source=tests/package/machines.sh
. "$(dirname "$0")/machines.sh"
# shellcheck source=tests/package/user.sh
. "$source_root/tests/package/user.sh"
cp "$1"/*.deb "$source_root/tests/package/first_router.sh" "$roots/packages/"
version=$(dpkg-deb --field "$1"/sluice_*.deb Version)

# line_of PAGE [PATTERN]: its first line for apt that matches, without the comment.
line_of() { grep -m 1 -E "^apt install .*\./.*${2:-}" "$manual/$1" | sed 's/ *#.*//'; }

# machine_by NAME LINE: a new machine with systemd, on which the line has run. Each line runs only once.
declare -A made_by=()
machine_by() {
  local before
  copy "${made_by[$2]:-server}" "$1"
  power_on "$1"
  [ -z "${made_by[$2]:-}" ] || return 0
  before=$(installed "$1" | wc -l)
  check "$2" apt_on "$1" /packages "$2"
  note "it brings $(($(installed "$1" | wc -l) - before)) packages"
  made_by[$2]=after-${#made_by[@]}
  copy "$1" "${made_by[$2]}"
}
discard() { power_off "$1" && rm -rf "${roots:?}/$1"; }
ours() { installed "$1" | grep sluice | xargs; }
running() {
  on "$1" systemctl list-units --state=active,activating --plain --no-legend 'sluice*' |
    sed 's/ .*//; s/\.service$//' | xargs
}
by_http() {
  [ "$(curl -sS --noproxy '*' -H "Authorization: Bearer $(<"$roots/$1/etc/sluice/first/gateway.pass")" -d hello \
    "http://127.0.0.1:7680/any/${2:-echo}")" = hello ]
}
start_echo() {
  on "$1" systemd-run --quiet --unit echo -p Restart=on-failure sluice answer echo --file /etc/sluice/first/echo.agent
}

# ---- The command alone, on a machine without systemd.
power_on bare
apt_on bare / 'apt-get update' >"$work/apt.log" 2>&1
power_off bare
copy bare server
power_on bare
line=$(line_of appliance/install.md '# only the command')
check "$line" apt_on bare /packages "$line"
is "the command needs no router, driver or systemd" \
  "$(installed bare | grep -E '^(librte|dpdk|libhyperscan|systemd$|sluice)' | xargs)" sluice-cli
check "setup names the package that it lacks" \
  grep 'needs the package sluice' <(on bare sluice setup --local 2>&1 || true)
discard bare
alone=$line

power_on server
apt_on server / 'apt-get install --no-install-recommends systemd' >"$work/apt.log" 2>&1
power_off server

# ---- Everything, first for development.
everything=$(line_of appliance/install.md)
machine_by router "$everything"
is "it has all packages" "$(ours router)" "$(basename -a "$1"/*.deb | cut -d _ -f 1 | LC_ALL=C sort | xargs)"
check "nothing runs" prints '' running router
is "no router is enabled" "$(on router systemctl is-enabled sluice-{dataplane,controlplane,console} | xargs)" \
  "disabled disabled disabled"
for unit in sluice-{dataplane,controlplane,machine,console,gateway,jobs,agent@x,agent@mcp}.service \
  sluice-machine.timer; do
  # It only warns of a key that this systemd does not know.
  check "systemd knows all of $unit" prints '' on router sh -c "systemd-analyze verify --man=no '$unit' 2>&1"
done
is "an ordinary user gets a reply under sluice dev" \
  "$(on router setpriv --reuid nobody --regid nogroup --clear-groups env -C / HOME=/nonexistent PATH=/usr/bin:/bin \
    sluice dev -- sluice ask @dev/echo --data hello 2>"$work/dev.log")" hello

# ---- A router, with gateway and console.
check "setup makes a router" on router sluice setup --local --gateway
start_echo router
check "which answers by HTTP" wait_for 30 by_http router
pasted=$(block operate/monitoring.md 'enable --now')
check "the lines of operate/monitoring.md print a link" grep '#secret=' <(on router bash -ec "${pasted//sudo /}")

is "jobs are not enabled by their package" "$(on router systemctl is-enabled sluice-jobs)" disabled
check "setup adds jobs" on router sluice setup --jobs
job=$(on router sluice job submit @echo --data stored --file /etc/sluice/first/asker.agent)
job_result() { on router sluice job result "$job" --tenant 1 --timeout 60; }
is "which run under the hardened unit" "$(job_result)" stored

# ---- Hosts of agents, whose agents are services.
# service_on MACHINE NAME COMMAND PASS-OPTION...
service_on() {
  on router sluice pass create "acme/prod/$2" --tenant 1 --file "$2.agent" "${@:4}" >"$work/out"
  install -m 600 "$roots/router/root/$2.agent" "$roots/$1/etc/sluice/agents/"
  echo "COMMAND=$3" >"$roots/$1/etc/sluice/agents/$2.env"
  on "$1" systemctl enable --quiet --now "sluice-agent@$2"
}
check "the lines for an agent as a service" on router bash -ec "$(block appliance/install.md 'sluice-agent@')"
on router systemctl stop echo
check "give one that answers at the local port" wait_for 30 by_http router
agent=$(on router systemctl show --value -p MainPID sluice-agent@echo)
check "as a dynamic user without capabilities" on router awk '/^Uid/ { user = $2 } /^CapBnd/ { may = $2 }
  END { exit !(user >= 61184 && user <= 65519 && may ~ /^0+$/) }' "/proc/$agent/status"

machine_by host "$(line_of appliance/install.md '# agents')"
check "a host of agents has the library and the unit" \
  on host sh -c 'python3 -c "import sluice._native" && systemctl cat sluice-agent@x'
discard host
machine_by host "$(line_of gateway/a2a.md)"
check "the line of gateway/a2a.md gives its bridge" on host sluice-a2a --help
discard host

machine_by host "$(line_of appliance/install.md '# bridges')"
check "a host with only bridges has no router" not mentions '^(librte|sluice(-cli|-gateway)?$)' installed host
check "sluice-bridge --serve runs sluice-a2a" \
  grep '^usage: sluice-a2a ' <(on host sluice-bridge --serve http://127.0.0.1:9000 --help)
# Its server takes each call only when the file `go` is there.
cat >"$roots/host/usr/local/bin/slow-server" <<'SH'
#!/bin/sh
while read -r line; do
  case $line in *tools/call*) touch called; until [ -e go ]; do sleep 0.1; done ;; esac
  printf '%s\n' "$line"
done | /usr/share/sluice-bridge/example-mcp-server
SH
chmod 755 "$roots/host/usr/local/bin/slow-server"
service_on host tools 'sluice-bridge $AGENT_FILE --mcp demo -- slow-server' --offer 'mcp/*' --router ws://127.0.0.1:7680
check "its bridge serves, as a service" \
  wait_for 60 on host journalctl --unit sluice-agent@tools --grep 'serving mcp/demo'
shout http://127.0.0.1:7680 "$(<"$roots/router/etc/sluice/first/gateway.pass")" >"$work/shouted" &
call=$! state=$roots/host/var/lib/private/sluice-agent/tools
wait_for 30 test -e "$state/called"
is_member() { grep acme/prod/tools <(on router sluice agent resolve mcp/demo); }
check "it is a member of its capability" is_member
on host systemctl stop --no-block sluice-agent@tools
check "at a stop, it leaves that" wait_for 30 not is_member
touch "$state/go"
wait "$call" || true
is "and finishes its call" "$(<"$work/shouted")" HELLO
wait_for 40 on host sh -c '[ "$(systemctl is-active sluice-agent@tools)" = inactive ]'
on host systemctl start sluice-agent@tools
# The lines of gateway/mcp.md, with the pass from the router.
list_of() { echo "{\"mcpServers\": {\"$1\": {\"command\": \"/usr/share/sluice-bridge/example-mcp-server\"}}}"; }
list_of first >"$roots/host/root/mcp.json"
on router sluice pass create acme/prod/mcp --tenant 1 --file mcp.agent --offer 'mcp/*' --router ws://127.0.0.1:7680 \
  >"$work/out"
install -m 600 "$roots/router/root/mcp.agent" "$roots/host/etc/sluice/agents/"
check "the lines for a list of servers" \
  on host bash -ec "$(block gateway/mcp.md 'enable --now' | grep -v 'pass create')"
check "offer its server" wait_for 60 on router sluice agent resolve mcp/first
list_of second >"$roots/host/etc/sluice/agents/mcp.json"
check "and follow its changes" wait_for 60 on router sluice agent resolve mcp/second
check "the packages of that host are purged" apt_on host / "apt purge $(ours host)"
check "which stops the service" prints '' running host
check "and disables it" \
  not mentions '/(etc/systemd|usr/lib/python3)/' find "$roots"/host/{etc,usr/lib} -name 'sluice*'
discard host

# ---- A list of servers on the router's host. Like npx, its command puts a program into its home, and runs that.
cat >"$roots/router/root/mcp.json" <<'JSON'
{"mcpServers": {"demo": {"command": "sh", "args": ["-c", "cp $0 ~/server && exec ~/server", "${SERVER}"]}}}
JSON
echo SERVER=/usr/share/sluice-bridge/example-mcp-server >"$roots/router/etc/sluice/agents/mcp.env"
check "all lines for a list of servers" on router bash -ec "$(block gateway/mcp.md 'enable --now')"
check "give a tool that answers" \
  wait_for 60 shouts http://127.0.0.1:7680 "$(<"$roots/router/etc/sluice/first/gateway.pass")"
is_listed() { grep '^demo: serving' <(on router sluice-bridge --list); }
check "and that the operator sees" wait_for 30 is_listed
check "the bridge is removed" apt_on router / 'apt remove sluice-bridge'
is "which stops that list" "$(on router systemctl is-active sluice-agent@mcp)" inactive

# ---- A card that is missing at the boot is looked for until it is there.
looked_twice() { [ "$(on router journalctl --unit sluice-machine | grep -c 'is no longer at')" -ge 2 ]; }
echo 'card ffff:ff:1f.7 eth9 e1000e 8086:10d3 02:00:00:00:00:09' >"$roots/router/etc/sluice/taken"
check "a missing card fails its unit" refused 'sluice-machine.service failed' on router systemctl start sluice-machine
check "the timer tries again" wait_for 60 looked_twice
: >"$roots/router/etc/sluice/taken"
check "until nothing is missing" wait_for 60 on router systemctl is-active sluice-machine

# ---- Removing a package stops its units.
on router sluice backup /packages/router-a.backup >"$work/out"
cp -a "$roots/router/etc/sluice/first" "$work/"
machine="sluice-machine sluice-machine.timer"
is "all units run" "$(running router)" \
  "sluice-agent@echo sluice-console sluice-controlplane sluice-dataplane sluice-gateway sluice-jobs $machine"
check "sluice-jobs is removed" apt_on router / 'apt remove sluice-jobs'
check "its jobs stay" test -e "$roots/router/var/lib/sluice-jobs/jobs.db"
check "it is purged" apt_on router / 'apt purge sluice-jobs'
check "then its jobs are gone" not test -e "$roots/router/var/lib/sluice-jobs"
check "the gateway is removed" apt_on router / 'apt remove sluice-gateway'
is "and stopped" "$(running router)" \
  "sluice-agent@echo sluice-console sluice-controlplane sluice-dataplane $machine"
cp "$roots/router/etc/sluice/sluice.yaml" "$work/before"
check "the router is removed" apt_on router / 'apt remove sluice sluice-agent-service'
check "and nothing runs" prints '' running router
check "its data stay" test -d "$roots/router/var/lib/sluice/store"
check "it is purged" apt_on router / 'apt purge sluice'
check "then its data are gone" not test -e "$roots/router/var/lib/sluice"
check "but not what the administrator wrote" cmp "$roots/router/etc/sluice/sluice.yaml" "$work/before"
check "it is installed on that configuration" apt_on router /packages 'apt install ./sluice_*.deb'
is "and starts with it" "$(on router systemctl is-active sluice-{dataplane,controlplane} | xargs)" "active active"
discard router

# ---- A restore, and the first tool.
machine_by router "$(line_of operate/backup-and-store.md)"
check "the other lines of operate/backup-and-store.md restore the router" \
  enter router /packages /proc/self/ns/net bash -ec "$(block operate/backup-and-store.md 'apt install' | tail -n +2)"
power_off router
power_on router
cp -a "$work/first" "$roots/router/etc/sluice/"
start_echo router
check "which after a boot answers by HTTP, to the old credentials" wait_for 60 by_http router
is "and has the result of its job" "$(job_result)" stored
discard router

machine_by router "$(line_of gateway/mcp.md)"
# The example server and curl stand in for the programs of npm.
check "the other lines of gateway/mcp.md offer a server" on router bash -ec "$(block gateway/mcp.md 'apt install' |
  sed '1d; s#-- npx .* &#-- /usr/share/sluice-bridge/example-mcp-server >/tmp/log 2>\&1 \&#')"
check "whose tool answers" wait_for 60 shouts http://127.0.0.1:7680 "$(<"$roots/router/etc/sluice/first/gateway.pass")"
discard router

# ---- Upgrades.
mkdir "$roots/packages/earlier"
if [ $# -gt 1 ]; then
  cp "$2"/*.deb "$roots/packages/earlier/"
else
  for name in sluice{,-cli,-gateway,-a2a,-bridge} libsluice-{agent0,dev} python3-sluice; do
    dpkg-deb --raw-extract "$1/$name"_*.deb "$roots/old"
    sed -i "s/$version/0.3.0/g" "$roots/old/DEBIAN/control"
    dpkg-deb -Znone --build "$roots/old" "$roots/packages/earlier" >"$work/out"
    rm -r "$roots/old"
  done
fi
upgrade=$(line_of operate/upgrading.md)
machine_by router "$everything"
# earlier FILES: the machine has these packages of the earlier release, and no others of ours.
earlier() { apt_on router /packages/earlier "apt purge $(ours router); apt install $1" >"$work/apt.log" 2>&1; }
# upgraded TEXT [NEW-PACKAGE]
upgraded() {
  local before
  before=$(installed router)
  check "$1: $upgrade" apt_on router /packages "$upgrade"
  is "no package goes, and no other comes" "$(installed router | sort)" "$(printf '%s\n' "$before" "${@:2}" | sort)"
  # shellcheck disable=SC2046  # a word for each package
  is "all have the new version" "$(on router dpkg-query -W -f '${Version}\n' $(ours router) | sort -u)" "$version"
}

mkdir -p "$roots/old"/{DEBIAN,usr/bin}
printf '%s\n' 'Package: sluice' 'Version: 0.2.0' "Architecture: $(dpkg --print-architecture)" \
  'Maintainer: nobody <root@localhost>' \
  'Description: 0.2.0 had the command in this package' >"$roots/old/DEBIAN/control"
cp /bin/false "$roots/old/usr/bin/sluice"
dpkg-deb --build "$roots/old" "$roots/packages/earlier/0.2.0.old.deb" >"$work/out"
earlier ./0.2.0.old.deb
rm "$roots/packages/earlier/0.2.0.old.deb"
upgraded "from 0.2.0" sluice-cli
check "the command has moved" on router sluice version
earlier './*.deb'
upgraded "all packages"
check "which starts nothing" prints '' running router
check "nor does a second upgrade enable a router" apt_on router /packages 'systemctl disable sluice-{data,control}plane
  apt install --reinstall ./sluice_*.deb; ! systemctl is-enabled sluice-{data,control}plane'
earlier './sluice{,-cli,-gateway}_*.deb'
on router sluice setup --local --gateway >"$work/out"
on router systemctl enable --quiet --now sluice-console
start_echo router
wait_for 30 by_http router
processes() { on router systemctl show --value -p MainPID "$@"; }
units=$(running router) dataplane=$(processes sluice-dataplane)
others=$(processes sluice-{controlplane,gateway,console})
upgraded "a router in service"
is "the same units run" "$(running router)" "$units"
is "and are enabled" \
  "$(on router systemctl is-enabled sluice-{dataplane,controlplane,gateway,console} | sort -u)" enabled
is "the dataplane forwards on" "$(processes sluice-dataplane)" "$dataplane"
check "the others have restarted" \
  not mentions "^($(xargs <<<"$others" | tr ' ' '|'))\$" processes sluice-{controlplane,gateway,console}
check "the dataplane is replaced" on router sluice dataplane replace
check "the gateway answers" wait_for 30 by_http router
discard router

# ---- The first page of the manual, without systemd.
copy "${made_by[$everything]}" router
rm "$roots/router/lib/systemd/systemd"
power_on router
check "a first router forwards, on its host and to one behind it" \
  on router unshare --net --mount bash -c 'umount -R /proc/sys && exec bash /packages/first_router.sh'
check "the load test finds its files" apt_on router / '/usr/share/sluice/pktgen/pktgen install'
discard router

# ---- Any other line.
while read -r line; do
  [[ -z ${made_by[$line]:-} && $line != "$alone" && $line != "$upgrade" ]] || continue
  machine_by other "$line"
  discard other
done < <(sed -n '/^apt install .*\.deb/ {s/ *#.*//; s#build-package/##g; p}' "$source_root/README.md" \
  "$manual"/*/*.md)
finish
