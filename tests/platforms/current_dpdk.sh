#!/usr/bin/env bash
# Unpacks the DPDK of Debian testing (25.11 or later) into PREFIX, for debian13.sh. It installs nothing.
# An existing prefix is kept; remove it to get a newer release.
#   current_dpdk.sh PREFIX
set -euo pipefail

prefix=$1
[ ! -e "$prefix/.complete" ] || exit 0
download=$(mktemp -d)
trap 'rm -rf "$download"' EXIT
cd "$download"

# APT verifies the signatures. It keeps its state in this folder, and leaves the system's sources alone.
apt=(-qq -o "Dir::Etc::SourceList=$download/sources.list" -o Dir::Etc::SourceParts=/dev/null
  -o "Dir::State::Lists=$download/lists" -o Dir::State::status=/dev/null -o "Dir::Cache=$download/cache"
  -o APT::Sandbox::User=root)
mkdir -p lists cache "$prefix"
echo "deb http://deb.debian.org/debian testing main" >sources.list
apt-get "${apt[@]}" update
# Hardware drivers are left out, because some of them need other libraries of Debian testing.
mapfile -t libraries < <(apt-cache "${apt[@]}" depends libdpdk-dev | awk '$2 ~ /^librte-/ {print $2}' |
  awk '!/^librte-(baseband|common|compress|crypto|dma|event|gpu|mempool|ml|net|power|raw|regex|vdpa|bus)-/ ||
    /^librte-(bus-(pci|vdev)|mempool-ring|net-(af-packet|bond|memif|null|ring|tap))[0-9]+$/')
apt-get "${apt[@]}" download libdpdk-dev "${libraries[@]}"
for package in *.deb; do dpkg-deb --extract "$package" "$prefix"; done
find "$prefix" -xtype l -delete

# The prefix has another path inside the root. Private dependencies matter only for static linking.
sed -i -e "s|^prefix=/usr|prefix=\${pcfiledir}/../../..|" -e '/^Requires.private:/d' \
  "$prefix"/usr/lib/*/pkgconfig/libdpdk*.pc
touch "$prefix/.complete"
