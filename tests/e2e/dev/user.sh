# shellcheck shell=bash
# shellcheck disable=SC2034  # variables are for scenarios
# For scenarios of `sluice dev`: a machine without a TUN device, on which Sluice is installed in /run/usr, and the user
# nobody, who has no capability and one core. Includes tests/support/netns.sh.
#
#   "${as_user[@]}" sluice dev -- COMMAND

# shellcheck source=tests/support/netns.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../support/netns.sh"
needs root

prefix=/run/usr
home=/run/home
mkdir -p "$prefix"/{bin,sbin,lib,share/sluice} "$home/tmp"
cp "$(program sluice)" "$prefix/bin"
for name in dataplane controlplane rules gateway; do cp "$(program "sluice-$name")" "$prefix/sbin"; done
cp -r "$source_root/controlplane/cli/console/pages" "$prefix/share/sluice/console"
chmod -R a+rX "$prefix"
chown -R nobody "$home"
cd "$home"
[ ! -d /dev/net ] || mount -t tmpfs tmpfs /dev/net

as_user=(taskset -c "$(taskset -cp $$ | sed 's/.*[ ,-]//')" setpriv --reuid nobody --regid nogroup --clear-groups
  --bounding-set -all --no-new-privs env -i --default-signal "HOME=$home" "TMPDIR=$home/tmp"
  "PATH=$prefix/bin:$PATH")

# The memory of the user's processes in MB. Pages that several of them share count once.
memory_mb() {
  local pid
  for pid in $(pgrep -u nobody); do cat "/proc/$pid/smaps_rollup"; done | awk '/^Pss:/ {kb += $2} END {print kb / 1000}'
}
