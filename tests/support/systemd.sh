# shellcheck shell=bash
# shellcheck disable=SC2154  # work, source_root, build: of netns.sh
# A real systemd with the units of this tree, and no others. Sourced by a scenario after netns.sh. It is the first
# process of a namespace of its own, and shares the scenario's network and /run. /etc and /var are copies, the kernel's
# settings are read-only to it, and it gets a control group of its own, so it changes nothing on the machine.
#
#   start_systemd                                   # the programs are in /run/prefix then
#   in_systemd systemctl start sluice-dataplane     # the unit's output is in $work/sluice-dataplane.log
#   stop_systemd

unit_folder=/run/units
optional_daemons=(sluice-gateway) # A scenario may name others before it starts systemd.

install_units() {
  local name unit
  mkdir -p /run/prefix/{bin,sbin,share/sluice} "$unit_folder"
  for name in bin/sluice sbin/sluice-{dataplane,controlplane,rules} "${optional_daemons[@]/#/sbin/}"; do
    touch "/run/prefix/$name"
    mount --bind "$(program "${name#*/}")" "/run/prefix/$name"
  done
  cp -r "$source_root/controlplane/cli/console/pages" /run/prefix/share/sluice/console
  chmod -R a+rX /run/prefix/share
  for unit in sluice-{dataplane,controlplane,machine,console} "${optional_daemons[@]}"; do
    sed 's#@\(s\?bin\)dir@#/run/prefix/\1#; s/@namespaces@/yes/' "$source_root/config/deploy/systemd/$unit.service" \
      >"$unit_folder/$unit.service"
    mkdir "$unit_folder/$unit.service.d"
    printf '[Service]\nStandardOutput=append:%s\nStandardError=inherit\n' "$work/$unit.log" \
      >"$unit_folder/$unit.service.d/log.conf"
  done
  for unit in sysinit basic multi-user; do
    printf '[Unit]\nDefaultDependencies=no\n' >"$unit_folder/$unit.target"
  done
}

start_systemd() {
  install_units
  mkdir -p /run/copies/{etc,work} /run/no-generators /run/groups
  mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/copies/etc,workdir=/run/copies/work /etc
  mkdir -p /etc/sluice /etc/systemd/system
  mount -t tmpfs tmpfs /etc/sluice
  mount -t tmpfs tmpfs /etc/systemd/system
  systemd-sysusers "$source_root/config/deploy/systemd/"*.sysusers 2>/dev/null
  mount -t cgroup2 cgroup2 /run/groups
  # Those of runs that were killed.
  find /run/groups/sluice-test-* -depth -type d -mmin +60 -delete 2>/dev/null || true
  systemd_group=$(mktemp -d /run/groups/sluice-test-XXXXXX)
  # shellcheck disable=SC2016  # for the inner shells
  start systemd bash -ec 'echo 0 >"$1/cgroup.procs"
    exec unshare --cgroup --pid --mount --fork --kill-child --mount-proc bash -ec "$2" - "$3" "$4"' - "$systemd_group" '
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mount -t bpf bpf /sys/fs/bpf
    mount -o remount,bind,ro /sys
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
    for folder in /var/lib /var/log /var/tmp /tmp; do mount -t tmpfs tmpfs $folder; done
    [ ! -e /dev/console ] || mount --bind "$2" /dev/console
    mount --make-rshared /
    export container=test SYSTEMD_UNIT_PATH=/etc/systemd/system:$1
    export SYSTEMD_GENERATOR_PATH=/run/no-generators SYSTEMD_ENVIRONMENT_GENERATOR_PATH=/run/no-generators
    exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot /lib/systemd/systemd --system --unit=basic.target \
      --log-target=console' "$unit_folder" "$work/systemd.log"
  wait_for in_systemd systemctl is-active basic.target
}

in_systemd() {
  nsenter --target "$(pgrep --parent "${pid_of[systemd]}")" --pid --mount --cgroup \
    env "PATH=/run/prefix/bin:/run/prefix/sbin:$PATH" "$@"
}

stop_systemd() {
  stop systemd KILL
  wait_for find "$systemd_group" -depth -type d -exec rmdir {} +
}
