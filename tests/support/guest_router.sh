# shellcheck shell=bash
# shellcheck disable=SC2154  # work, source_root: of netns.sh
# A router in the virtual machine of guest.sh. Sourced after tests/e2e/router.sh, whose commands for router r then run
# in the guest's shell.

# shellcheck source=tests/support/guest.sh
. "$source_root/tests/support/guest.sh"

# What a virtio card needs to be behind the virtual IOMMU.
# shellcheck disable=SC2034  # for scenarios
virtual_iommu=iommu_platform=on,ats=on,disable-legacy=on

ask_of() {
  shift
  guest "sluice --socket /run/r/api.sock $(printf '%q ' "$@")" 40
}
guest_logged() { guest "grep -qE '$2' /run/$1.log" 20; }
# start_program SHORT PROGRAM LINE-OF-LOG
start_program() {
  guest "setsid $2 --config /etc/r.yaml >>/run/$1.log 2>&1 & echo \$! >/run/$1.pid" >"$work/$1.start"
  wait_for guest_logged "$1" "$3" && return
  note "$(guest "tail -n 40 /run/$1.log")"
  return 1
}

# calls_in NAME...: prints the system calls that these names and groups of systemd stand for.
calls_in() {
  local name
  for name in "$@"; do
    # shellcheck disable=SC2046  # names
    case $name in
      @*) calls_in $(SYSTEMD_COLORS=0 systemd-analyze syscall-filter "$name" | sed '1d; /#/d') ;;
      *) echo "$name" ;;
    esac
  done
}
# numbers_of PREFIX NAME...: prints the kernel's numbers for them, with commas between; leaves unknown names out.
numbers_of() {
  printf '%s\n' '#include <linux/capability.h>' '#include <sys/syscall.h>' | c++ -E -dM -x c++ - |
    awk -v prefix="$1" -v names=" ${*:2} " \
      'index($2, prefix) == 1 && index(names, " " substr($2, length(prefix) + 1) " ") {print $3}' | paste -sd,
}
# like_unit NAME [DROP-IN...]: gives the guest a command of this name, which runs a program with the capabilities and
# system calls of the dataplane's unit. Call it before make_guest.
like_unit() {
  local files=("$source_root/config/deploy/systemd/sluice-dataplane.service" "${@:2}") capabilities calls
  # shellcheck disable=SC2046  # names
  capabilities=$(numbers_of CAP_ $(sed -n '/^CapabilityBoundingSet=/{s/.*=//; s/CAP_//g; p}' "${files[@]}"))
  # shellcheck disable=SC2046  # names
  calls=$(numbers_of __NR_ $(calls_in $(sed -n 's/^SystemCallFilter=//p' "${files[@]}")))
  copy_program "$(program confined)" "$work/guest-files"
  printf '#!/bin/sh\nexec confined %s %s "$@"\n' "$capabilities" "$calls" >"$work/guest-files/usr/bin/$1"
  chmod +x "$work/guest-files/usr/bin/$1"
}
