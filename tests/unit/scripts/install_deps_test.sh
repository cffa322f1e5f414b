#!/usr/bin/env bash
# scripts/install-deps on several systems, with made-up package tools.
# shellcheck source=tests/support/netns.sh disable=SC2016  # for the made-up tools
. "$(dirname "$0")/../../support/netns.sh"

mkdir "$work/bin"
tool() { install -m 755 <(printf '#!/bin/bash\n%s\n' "$2") "$work/bin/$1"; }
tool dpkg-query "cat $work/installed"
tool dpkg 'case $1 in --print-architecture) echo amd64 ;; --compare-versions) exec /usr/bin/dpkg "$@" ;;
  *) echo "$*" >>'"$work"'/calls ;; esac'
tool apt-get '[[ " $* " != *" satisfy "* ]] || exec test "$(head -n 1 /etc/os-release)" != ID=outdated
  [[ " $* " == *" install "* ]] || exit 0
  for word in "$@"; do [[ $word == *:arm64 ]] || word+=:amd64; echo "installed ${word%:*} ${word##*:} 99"
  done >>'"$work"'/installed'
touch "$work/os-release" "$work/calls"
mount --bind "$work/os-release" /etc/os-release

install_deps() { PATH=$work/bin:$PATH "$source_root/scripts/install-deps" "$@" 2>&1 || echo "status $?"; }
# on ID VERSION GROUP...: prints what it says on a machine without packages.
on() {
  printf 'ID=%s\nVERSION_ID="%s"\n' "$1" "$2" >"$work/os-release"
  : >"$work/installed"
  install_deps "${@:3}" | grep -E 'warning|error|status|everything'
}
done_line='install-deps: everything is installed'
is "Debian 12" "$(on debian 12 run build)" "$done_line"
is "Debian 13" "$(on debian 13 run build)" "$done_line"
said=$(on ubuntu 24.04 run build)
check "Ubuntu is said to be untested" grep -q 'this is ubuntu 24.04, which is untested' <<<"$said"
is "and is tried" "${said##*$'\n'}" "$done_line"
for system in 'debian 11' 'ubuntu 22.04' 'outdated 1'; do
  check "$system is rejected" grep "$system is not supported" <<<"$(on "${system% *}" "${system#* }" run build)"
  check "before anything is installed" prints '' cat "$work/installed"
done
check "no architecture was added" not grep add-architecture "$work/calls"
is "packages for arm64" "$(on debian 13 arm64)" "$done_line"
check "need their architecture" grep -qx -- '--add-architecture arm64' "$work/calls"
said=$(install_deps --check build)
check "and do not count for this machine's" grep -q ' libssl-dev ' <<<"$said"
check "this machine needs Hyperscan" grep -q ' libhyperscan-dev ' <<<"$said"
tool dpkg 'echo arm64'
: >"$work/installed"
is "an arm64 machine needs Vectorscan instead" "$(install_deps --check build | grep -o 'lib[a-z]*scan-dev')" \
  libvectorscan-dev
finish
