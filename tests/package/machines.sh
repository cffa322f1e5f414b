# shellcheck shell=bash
# shellcheck disable=SC2154  # work, source_root, pid_of: of netns.sh
# Machines for trying packages: copies of a bare Debian root in memory, each with processes of its own. They share the
# scenario's network, and only apt reaches the one outside. With systemd, the kernel's settings are read-only to a
# machine. Includes tests/support/netns.sh.
#
#   copy bare a; power_on a                     # with systemd as the first process, if the root has it
#   on a sluice version
#   apt_on a /packages 'apt install ./*.deb'    # a line of the shell, in that folder
#   power_off a

[ "$$" -eq 1 ] || exec 9</proc/self/ns/net
# shellcheck source=tests/support/netns.sh
. "$(dirname "${BASH_SOURCE[0]}")/../support/netns.sh"

roots=/run/roots
declare -A group_of=()
mkdir "$roots" /run/groups
mount -t tmpfs -o size=6g,mode=755 tmpfs "$roots"
mount -t cgroup2 cgroup2 /run/groups
# Shown to all machines: what apt has fetched, and as /packages what the scenario puts there.
mkdir -p "$roots"/{archives/partial,packages,bare/packages,bare/outside}
tar -xf "$(nsenter --net=/proc/self/fd/9 "$source_root/scripts/package-root")" -C "$roots/bare"
cp /etc/resolv.conf /etc/hosts "$roots/bare/etc/"
echo 'APT::Get::Assume-Yes "1"; Binary::apt::APT::Keep-Downloaded-Packages "1";' >"$roots/bare/etc/apt/apt.conf.d/trial"
for unit in systemd-{sysctl,binfmt}.service apt-daily{,-upgrade}.timer; do
  ln -s /dev/null "$roots/bare/etc/systemd/system/$unit"
done

copy() { cp -a "$roots/$1" "$roots/$2"; }

power_on() {
  local first=(bash -c 'while :; do sleep 1000 & wait; done') ready=(test -e /run/ready)
  if [ -e "$roots/$1/lib/systemd/systemd" ]; then
    first=(env -i container=test setpriv --bounding-set '-sys_module,-sys_time,-sys_boot' /lib/systemd/systemd)
    ready=(systemctl is-active multi-user.target)
  fi
  group_of[$1]=$(mktemp -d /run/groups/sluice-test-XXXXXX)
  # shellcheck disable=SC2016  # for the inner shells
  start "$1" bash -ec 'echo 0 >"$1/cgroup.procs"
    exec unshare --cgroup --pid --mount --uts --ipc --fork --kill-child bash -ec "${@:2}"' - "${group_of[$1]}" '
    mount --bind "$1" "$1"
    cd "$1"
    mount --bind ../packages packages
    mount --bind ../archives var/cache/apt/archives
    mount -t proc proc proc
    mount --bind -o ro proc/sys proc/sys
    mount --bind /proc/sys/net proc/sys/net
    mount -t sysfs sysfs sys
    mount -o remount,bind,ro sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    mount -t tmpfs -o mode=755 tmpfs run
    mount -t tmpfs -o mode=755 tmpfs dev
    cp -a --parents /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr,net/tun} .
    mkdir dev/pts
    mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    pivot_root . outside
    hash -r
    umount --lazy /outside
    mount --make-rshared /
    touch /run/ready
    exec "${@:2}"' - "$roots/$1" "${first[@]}"
  wait_for 30 on "$1" test -e /run/ready
  wait_for 120 on "$1" "${ready[@]}"
}

power_off() {
  stop "$1" KILL 2>/dev/null
  wait_for 30 find "${group_of[$1]}" -depth -type d -exec rmdir {} +
}

# enter MACHINE FOLDER NETWORK COMMAND...
enter() {
  local first
  first=$(pgrep --parent "${pid_of[$1]}") || return
  nsenter --target "$first" --pid --mount --cgroup --uts --ipc --net="$3" env -i -C "$2" HOME=/root LANG=C.UTF-8 \
    PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive "${@:4}" </dev/null
}
on() { enter "$1" /root /proc/self/ns/net "${@:2}"; }
apt_on() { enter "$1" "$2" /proc/self/fd/9 bash -ec "$3"; }

# shellcheck disable=SC2016  # for dpkg-query
installed() { on "$1" dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p'; }
