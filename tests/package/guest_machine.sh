# shellcheck shell=bash
# shellcheck disable=SC2154  # work and source_root come from netns.sh, and folder from the scenario
# Boots a copy of the disk that guest_disk.sh has left in $folder, with an IOMMU, on emulated x86-64 or arm64.
# A scenario sources this file after netns.sh.

# shellcheck source=tests/support/guest.sh
. "$source_root/tests/support/guest.sh"

architecture=$(cat "$folder/architecture")
if [ "$architecture" = arm64 ]; then
  # This is the core of Graviton 2 and Ampere Altra.
  machine=(qemu-system-aarch64 -cpu neoverse-n1 -machine 'virt,gic-version=3,iommu=smmuv3')
  kernel_options=console=ttyAMA0
else
  machine=(qemu-system-x86_64 -cpu max -machine 'q35,kernel-irqchip=off'
    -device 'intel-iommu,intremap=on,caching-mode=on')
  kernel_options='console=ttyS0 intel_iommu=on'
fi
cp --sparse=always "$folder/disk.img" "$folder/running.img"
mkfifo "$work/guest-shell.in"

# power_on HOST QEMU-ARGUMENT...: HOST has the TAP interfaces of the NICs.
power_on() {
  : >"$work/guest-console.log"
  start_in "$1" guest "${machine[@]}" -accel tcg,thread=multi -smp 2 -m 2048 -nodefaults -display none \
    -kernel "$folder/vmlinuz" -initrd "$folder/initrd.img" \
    -append "root=/dev/vda rw quiet net.ifnames=0 mitigations=off $kernel_options" \
    -drive "file=$folder/running.img,format=raw,if=none,id=disk,cache=unsafe" \
    -device virtio-blk-pci,addr=1d,drive=disk \
    -serial "file:$work/guest-console.log" -chardev "socket,id=shell,path=$work/guest.sock,server=on,wait=off" \
    -device virtio-serial-pci,addr=1e -device virtconsole,chardev=shell "${@:2}"
  wait_for 30 test -S "$work/guest.sock"
  : >"$work/guest-shell.out"
  start guest-shell /usr/bin/python3 "$guest_tool" relay "$work/guest.sock" "$work/guest-shell.in" \
    "$work/guest-shell.out"
}

has_booted() {
  alive guest || bail "QEMU has ended"
  [ "$(grep -c 'guest: up' "$work/guest-console.log")" -ge "$1" ] || { sleep 1; false; }
}
# wait_for_boot N: waits until the machine has booted N times since power_on.
wait_for_boot() { wait_for 600 has_booted "$1" && wait_for 60 guest true 20; }

# says PATTERN LINE: runs the line in the machine, and shows what the user sees.
says() {
  local status=0
  guest "$2" 400 >"$work/said" || status=$?
  note "\$ $2"$'\n'"$(cat "$work/said")" >&3
  [ "$status" = 0 ] && grep -qE -- "$1" "$work/said"
}
exec 3>&1
