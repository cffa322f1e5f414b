#!/usr/bin/env bash
# A new user on a virtual machine with systemd, two Intel cards and the package: three commands lead to an answered
# request, the router forwards again after a reboot, and --undo gives the cards back. The cards are igb if QEMU has it
# (Debian 13), otherwise e1000e. Finally, the router boots with one NIC removed.
# Started by scripts/package --try-machine.
#   rebooted_router.sh FOLDER    which guest_disk.sh has filled
# shellcheck disable=SC2317,SC2016  # functions are called by name; the guest expands
# shellcheck source=tests/support/netns.sh
. "$(dirname "$0")/../support/netns.sh"
folder=$(realpath "$1")
# shellcheck source=tests/package/guest_machine.sh
. "$source_root/tests/package/guest_machine.sh"
model=e1000e
if [ "$architecture" = amd64 ] && qemu_has igb; then model=igb; fi
note "cards: $model"

cards=()  # an igb needs two slots for its virtual functions
for n in 1 2; do
  ip tuntap add dev "wire$n" mode tap
  cards+=(-netdev "tap,id=n$n,ifname=wire$n,script=no,downscript=no"
    -device "$model,addr=$((2 * n)),netdev=n$n,mac=02:77:00:00:01:0$n,romfile=")
done
power_on - "${cards[@]}"
wait_for_boot 1
for n in 1 2; do
  host "h$n"
  give_link "wire$n" "h$n" "10.0.$n.2/24"
done

drivers() { guest 'for n in 2 4; do basename $(readlink /sys/bus/pci/devices/0000:00:0$n.0/driver); done | xargs'; }
first=/etc/sluice/first

check "setup lists the cards by their names" says '^eth1 .* 1 Gbit/s .* free$' 'udevadm settle; sluice setup --list'
check "command 1: setup" says 'a first request was answered' \
  'sluice setup --port one=eth0,10.0.1.1/24 --port two=eth1,10.0.2.1/24'
check "command 2: an agent" guest "sluice answer echo --file $first/echo.agent >/tmp/echo.log 2>&1 &"
wait_for 60 guest 'grep -q answering /tmp/echo.log'
check "command 3: a request is answered" says '^hello' "sluice ask @echo --file $first/asker.agent --data hello"
is "DPDK has both cards" "$(drivers)" "vfio-pci vfio-pci"

# The hosts on the wires use the command of the same package.
on_host() { in_host "$1" chroot "$folder/root" sluice "${@:2}"; }
for port in one two; do guest "cat $first/behind-$port.agent" >"$folder/root/tmp/$port.agent"; done
start_in h2 far chroot "$folder/root" sluice answer far --file /tmp/two.agent
check "an agent behind the second card registers" wait_for 30 logged far answering
crosses() { [ "$(on_host h1 ask @far --file /tmp/one.agent --timeout 5 --data hello)" = hello ]; }
check "a request from one card to the other is answered" crosses
[ "$failures" = 0 ] || { guest 'sluice report -' 400 >"$work/report.log"; bail "at the first boot"; }

guest 'systemctl reboot' 5 || true
wait_for_boot 2
check "after a reboot, the router forwards by itself" wait_for 300 crosses
check "it has huge pages" says '"huge_pages": true' 'sluice --json status | grep huge_pages'
check "no unit has failed or was restarted" says '^0 0$' \
  'echo $(systemctl --failed --no-legend | grep -c sluice) $(systemctl show -P NRestarts sluice-dataplane)'
check "setup has nothing left to do" says '^nothing to change' 'sluice setup --dry-run'
check "the report has the cards and the journal" says event=started \
  'sluice report /tmp/report && grep -m 1 "^eth0 .*vfio-pci" /tmp/report && grep -m 1 event=started /tmp/report'
guest 'cat /tmp/report' >"$folder/report.txt"
stop far

check "--undo works" says "^give eth1 .* back to $model" 'sluice setup --undo'
is "the kernel has both cards" "$(drivers)" "$model $model"
is "and their names, and all huge pages" "$(guest 'echo $(ls /sys/class/net) $(cat /proc/sys/vm/nr_hugepages)')" \
  "eth0 eth1 lo 0"
is "the next boot starts no router" "$(guest 'systemctl is-enabled sluice-dataplane sluice-controlplane | xargs')" \
  "disabled disabled"

# ---- The first NIC is removed, so Linux gives its name to the second one.
check "setup starts the router again" says 'a first request was answered' 'sluice setup'
guest 'systemctl poweroff' 5 || true
wait_for 300 not alive guest
collect guest
collect guest-shell
power_on h2 "${cards[@]:4}"
wait_for_boot 1
check "without the first NIC, the router starts by itself" says . 'sluice status --wait 300'
start_in h2 survivor chroot "$folder/root" sluice answer survivor --file /tmp/two.agent
check "an agent behind the remaining NIC registers" wait_for logged survivor answering
check "its port forwards" says '^hello' "sluice ask @survivor --file $first/asker.agent --timeout 30 --data hello"
check "status names the missing NIC" says 'port one.*(eth0|0000:00:02\.0)' 'sluice status'
is "the dataplane has started only once" "$(guest 'systemctl show -P NRestarts sluice-dataplane')" 0
check "setup keeps everything for the NIC's return" says '^nothing to change' 'sluice setup --dry-run'
stop survivor
check "--undo works without the NIC" says "^give eth1 .* back to $model" 'sluice setup --undo'
stop guest
stop guest-shell
finish
