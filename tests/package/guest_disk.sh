#!/usr/bin/env bash
# Makes the disk of a virtual machine with Debian, systemd and udev, on which the router's package is installed and
# nothing is configured. Leaves root/, disk.img, vmlinuz and initrd.img in FOLDER, and uses root/ again the next time.
# Needs root, debootstrap and a Debian mirror. Started by scripts/package --try-machine.
#   guest_disk.sh DIRECTORY-OF-PACKAGES FOLDER [RELEASE]    the packages' release; default: that of this machine
set -euo pipefail
packages=$(realpath "$1") folder=$(realpath -m "$2")
release=${3:-$(. /etc/os-release && echo "$VERSION_CODENAME")}
architecture=$(dpkg-deb --field "$packages"/sluice_*.deb Architecture)
root=$folder/root
export DEBIAN_FRONTEND=noninteractive
mkdir -p "$folder"
quietly() { "$@" >"$folder/log" 2>&1 || { tail -n 20 "$folder/log"; exit 1; }; }
in_root() {
  # shellcheck disable=SC2016
  quietly unshare --mount --pid --fork bash -c 'mount -t proc proc "$0/proc" && chroot "$0" "$@"' "$root" "$@"
}

make_root() {
  rm -rf "$root"
  quietly debootstrap --arch="$architecture" --variant=minbase "$release" "$root"
  cp /etc/resolv.conf "$root/etc/"
  echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/guest"
  mkdir -p "$root/etc/initramfs-tools/conf.d"
  printf 'MODULES=list\nCOMPRESS=gzip\n' >"$root/etc/initramfs-tools/conf.d/guest"
  in_root apt-get install -y --no-install-recommends systemd-sysv udev iproute2 initramfs-tools
  printf '%s\n' virtio_pci virtio_blk virtio_console ext4 crc32c_generic >>"$root/etc/initramfs-tools/modules"
  in_root apt-get install -y --no-install-recommends "linux-image-$architecture"
  echo guest >"$root/etc/hostname"
  # The shell that tests/support/guest.py talks to; see tests/support/guest-init.
  cat >"$root/usr/local/sbin/test-shell" <<'SHELL'
#!/bin/sh
exec 3<>/dev/hvc0
stty raw -echo clocal <&3
echo "guest: up" >/dev/console
cat <&3 | sh 2>&1 | cat >&3
SHELL
  chmod 755 "$root/usr/local/sbin/test-shell"
  printf '%s\n' '[Service]' 'ExecStart=/usr/local/sbin/test-shell' 'TimeoutStopSec=2' '[Install]' \
    'WantedBy=multi-user.target' >"$root/etc/systemd/system/test-shell.service"
  in_root systemctl enable test-shell.service
  in_root systemctl mask serial-getty@hvc0.service getty.target apt-daily.timer apt-daily-upgrade.timer
  echo "$release" >"$folder/release"
}

[ "$(cat "$folder/release" 2>/dev/null)" = "$release" ] || make_root
echo "$architecture" >"$folder/architecture"
files=("$packages"/sluice{,-cli}_*.deb)
others=()
if [ "$architecture" = arm64 ]; then  # for mixed_architectures.sh
  files+=("$packages"/{sluice-gateway,sluice-jobs,python3-sluice,libsluice-agent0,libsluice-dev}_*.deb)
  others=(curl)
fi
cp "${files[@]}" "$root/tmp/"
files=("${files[@]/#"$packages"//tmp}")
in_root apt-get update
in_root apt-get install -y --no-install-recommends --reinstall --allow-downgrades "${files[@]}" "${others[@]}"
in_root apt-get clean
cp -L "$root/vmlinuz" "$root/initrd.img" "$folder/"
rm -f "$root"/tmp/*.deb "$folder/disk.img"
quietly mkfs.ext4 -q -d "$root" "$folder/disk.img" 4G
