#!/usr/bin/env bash
# See bare_root.sh, which starts this in the new root.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
quietly() { "$@" >/tmp/log 2>&1 || { tail -n 20 /tmp/log; exit 1; }; }

installed() { dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p'; }

quietly apt-get update
before=$(installed | wc -l)
quietly apt-get install -y /packages/sluice-cli_*.deb
echo "the command alone brings $(($(installed | wc -l) - before)) packages"
if installed | grep -E '^(librte|dpdk|libhyperscan|sluice$)'; then echo "the command needs these"; exit 1; fi
if dpkg -L sluice-cli | grep -E 'systemd|/sbin'; then echo "the command's package has these"; exit 1; fi
quietly sluice version
said=$(sluice setup --local 2>&1) || true
[[ $said == *'needs the package sluice'* ]] || { echo "setup without daemons says: $said"; exit 1; }
quietly apt-get purge -y --autoremove sluice-cli

begin=$SECONDS
quietly apt-get install -y --no-install-recommends iproute2 /packages/*.deb
echo "installed after $((SECONDS - begin)) s"
unshare --net --mount bash -c 'mount -t sysfs sysfs /sys && exec bash /packages/first_router.sh'
echo "first answer after $((SECONDS - begin)) s"

quietly apt-get install -y --no-install-recommends systemd
getent passwd sluice-gateway >/dev/null || { echo "the gateway has no user"; exit 1; }
for unit in sluice-dataplane.service sluice-controlplane.service sluice-gateway.service; do
  [ "$(systemctl is-enabled "$unit")" = enabled ] || { echo "$unit is not enabled"; exit 1; }
  # It only warns of a key that this systemd does not know.
  said=$(systemd-analyze verify --man=no "$unit" 2>&1) || { echo "$said"; exit 1; }
  if grep sluice <<<"$said"; then exit 1; fi
done

quietly sluice-gateway --version
quietly apt-get purge -y sluice-gateway

cp /etc/sluice/sluice.yaml /tmp/before
quietly apt-get install -y --reinstall /packages/sluice_*.deb
quietly apt-get remove -y sluice
cmp /etc/sluice/sluice.yaml /tmp/before
[ -d /var/lib/sluice/store ] || { echo "removing the package has removed the router's data"; exit 1; }
quietly apt-get purge -y sluice
[ ! -e /var/lib/sluice ] || { echo "data is left after a purge"; exit 1; }
[ -e /etc/sluice/sluice.yaml ] || { echo "a purge has removed what the administrator wrote"; exit 1; }
quietly sluice version

# Earlier releases had the command in the router's package.
quietly apt-get purge -y sluice-cli
mkdir -p /tmp/old/DEBIAN /tmp/old/usr/bin
printf '%s\n' 'Package: sluice' 'Version: 0.2.0' 'Architecture: amd64' 'Maintainer: nobody <root@localhost>' \
  'Description: an earlier release' >/tmp/old/DEBIAN/control
cp /bin/false /tmp/old/usr/bin/sluice
quietly dpkg-deb --build /tmp/old /tmp/old.deb
quietly dpkg -i /tmp/old.deb
quietly apt-get install -y --no-install-recommends /packages/sluice_*.deb /packages/sluice-cli_*.deb
[ "$(dpkg -S /usr/bin/sluice)" = 'sluice-cli: /usr/bin/sluice' ] || { echo "the command has not moved"; exit 1; }
quietly sluice version
quietly /usr/share/sluice/pktgen/pktgen install
quietly apt-get purge -y sluice

python3 -c 'import sluice._native'
quietly sluice-bridge --help
[[ $(sluice-bridge --serve http://127.0.0.1:9000 --help) == 'usage: sluice-a2a '* ]] ||
  { echo "sluice-bridge --serve does not run sluice-a2a"; exit 1; }
quietly apt-get purge -y sluice-bridge sluice-a2a python3-sluice
if compgen -G '/usr/lib/python3/dist-packages/sluice*'; then echo "these are left after a purge"; exit 1; fi
echo "installed again, upgraded, removed and purged"
