# shellcheck shell=bash
# shellcheck disable=SC2154  # work, source_root: of netns.sh
# A virtual machine (QEMU, software emulation) as the router's machine, with network cards that DPDK drives through
# vfio-pci behind a virtual IOMMU: what no software port can show. Sourced by a scenario after netns.sh; the wires
# of the cards are interfaces of the scenario's hosts. Proves function, not speed.
#
#   make_guest CONFIG "$program"...                # modules, libraries, programs, CONFIG as /etc/CONFIG: initramfs.gz;
#                                                  # what lies in $work/guest-files is copied there, too
#   start_guest "${cards[@]}"                      # -device and -netdev arguments of QEMU
#   guest 'sluice status --json'                   # runs a shell line in it; prints its output, returns its status
#
# Needs qemu-system-x86, busybox-static, cpio and Debian's kernel image (scripts/install-deps --guest).

guest_tool=$source_root/tests/support/guest.py
guest_kernel_folder=/var/cache/sluice/kernel
guest_kernel=$(find "$guest_kernel_folder" -name 'vmlinuz-*' 2>/dev/null | sort | tail -n 1) || true
# A scenario may add to both lists before make_guest.
guest_drivers=(bus_pci bus_vdev mempool_ring net_e1000 net_virtio net_tap net_null)
guest_modules=(vfio_iommu_type1 vfio-pci tun virtio_pci virtio_console)

# qemu_has DEVICE: igb, for example, is in the QEMU of Debian 13, but not in that of Debian 12.
qemu_has() { [[ $(qemu-system-x86_64 -device "$1,help" 2>&1) == *"$1 options:"* ]]; }
qemu_release() { qemu-system-x86_64 --version | sed -n '1s/.*emulator version \([0-9]*\).*/\1/p'; }

# copy_library FILE ROOT: its names stay links to one file, because a driver of DPDK aborts if it is loaded twice.
copy_library() {
  local real
  real=$(readlink -f "$1")
  [ -e "$2$real" ] || install -D -m 755 "$real" "$2$real"
  mkdir -p "$(dirname "$2$1")"
  [ -e "$2$1" ] || ln -sfr "$2$real" "$2$1"
}

# copy_libraries FILE ROOT: every library that it loads.
copy_libraries() {
  local library
  ldd "$1" | awk '/=> \// {print $3} $1 ~ /^\// {print $1}' | while read -r library; do
    [ -e "$2$library" ] || copy_library "$library" "$2"
  done
}

# copy_program FILE ROOT
copy_program() {
  install -D -m 755 "$1" "$2/usr/bin/$(basename "$1")"
  copy_libraries "$1" "$2"
}

# copy_module NAME ROOT: unpacked, and loaded after those that it needs. Nothing, if it is built into the kernel.
copy_module() {
  local name=${1//-/_} to=$2/lib/modules file needed
  [ ! -e "$to/$name.ko" ] || return 0
  file=$(find "$guest_kernel_folder" -name "${name//_/[-_]}.ko*" -print -quit)
  if [ -z "$file" ]; then
    grep -rqE --include=modules.builtin "/${name//_/[-_]}\.ko$" "$guest_kernel_folder" ||
      bail "no module $1 in $guest_kernel_folder"
    return 0
  fi
  xzcat --force "$file" >"$to/$name.ko"
  for needed in $(grep -azoP '^depends=\K.*' "$to/$name.ko" | tr ',\0' '  '); do copy_module "$needed" "$2"; done
  echo "$name" >>"$to/order"
}

make_guest() {
  local root=$work/initramfs drivers name file
  [ -n "$guest_kernel" ] || bail "there is no kernel for the virtual machine; run scripts/install-deps --guest"
  mkdir -p "$root"/{bin,dev,proc,sys,run,tmp,etc,lib/modules,dev/hugepages}
  cp "$(command -v busybox)" "$root/bin/"
  cp "$1" "$root/etc/"
  shift
  [ ! -d "$work/guest-files" ] || cp -r "$work/guest-files/." "$root/"
  for name in "$@"; do copy_program "$name" "$root"; done
  # Drivers are loaded by name at start, with the libraries they pull in.
  drivers=$(sed -n 's/^#define RTE_EAL_PMD_PATH "\(.*\)"/\1/p' /usr/include/*/dpdk/rte_build_config.h)
  for name in "${guest_drivers[@]}"; do
    for file in "$drivers/librte_$name".so.*; do
      copy_library "$file" "$root"
      copy_libraries "$file" "$root"
    done
  done
  for name in "${guest_modules[@]}"; do copy_module "$name" "$root"; done
  echo allow_unsafe_interrupts=1 >"$root/lib/modules/vfio_iommu_type1.options"
  cp "$source_root/tests/support/guest-init" "$root/init"
  chmod 755 "$root/init"
  (cd "$root" && find . | cpio --quiet -o -H newc) | gzip -1 >"$work/initramfs.gz"
  rm -rf "$root"
}

# start_guest QEMU-ARGUMENT...: waits for its shell. A boot of emulation hangs now and then: one more try, and a note.
start_guest() {
  local attempt
  mkfifo "$work/guest-shell.in"
  for attempt in 1 2; do
    : >"$work/guest-console.log"
    rm -f "$work/guest.sock" # that of a killed machine refuses the relay
    start guest qemu-system-x86_64 -accel tcg,thread=multi -cpu max -smp 2 -m 1536 \
      -nodefaults -no-reboot -display none \
      -machine q35,kernel-irqchip=off -device intel-iommu,intremap=off,caching-mode=on,device-iotlb=on \
      -kernel "$guest_kernel" -initrd "$work/initramfs.gz" \
      -append 'console=ttyS0 quiet intel_iommu=on panic=-1' \
      -serial "file:$work/guest-console.log" -chardev "socket,id=shell,path=$work/guest.sock,server=on,wait=off" \
      -device virtio-serial-pci,addr=1e -device virtconsole,chardev=shell \
      "$@"
    wait_for test -S "$work/guest.sock"
    : >"$work/guest-shell.out"
    start guest-shell /usr/bin/python3 "$guest_tool" relay "$work/guest.sock" "$work/guest-shell.in" \
      "$work/guest-shell.out"
    # lint: allow limit: a machine that hangs is started again
    if wait_for 60 logged guest-console 'guest: up' && wait_for 20 guest true 5; then return 0; fi
    note "attempt $attempt: the virtual machine gave no shell within 60 s"
    stop guest KILL || true
    stop guest-shell KILL || true
  done
  bail "the virtual machine does not start"
}

# guest LINE [SECONDS]
guest() { /usr/bin/python3 "$guest_tool" run "$work/guest-shell.in" "$work/guest-shell.out" "$1" "${2:-60}"; }
stop_guest() {
  guest 'poweroff -f' 2 || true
  wait_for not alive guest
  collect guest
  collect guest-shell
}
