#!/usr/bin/env bash
# The build step of scripts/quickstart, on a tiny project whose optional programs depend on installed packages.
# shellcheck source=tests/support/netns.sh disable=SC2016  # for inner shells
. "$(dirname "$0")/../../support/netns.sh"

mkdir -p "$work"/clone/{scripts,installed}
cd "$work/clone"
cp "$source_root"/scripts/{lib.sh,quickstart} scripts
cp "$source_root/meson_options.txt" .
echo 'router_programs=()' >>scripts/lib.sh
printf '#!/bin/sh\ncd installed && touch "$@"\n' >scripts/install-deps
chmod +x scripts/install-deps
# This is the first function that the quickstart calls after the build.
echo 'be_alone() { exit 0; }' | tee scripts/quickstart_dev.sh >scripts/quickstart_hosts.sh
echo "project('tiny')" >meson.build

# add_target GROUP PATH: the target exists only if the group's packages were installed when Meson ran.
add_target() {
  mkdir -p "${2%/*}"
  echo "custom_target(output: '${2##*/}', command: ['touch', '@OUTPUT@'])" >"${2%/*}/meson.build"
  printf "if import('fs').exists('installed/%s')\n  subdir('%s')\nendif\n" "$1" "${2%/*}" >>meson.build
}
add_target build include/sdk/core/libsluice-agent.so.0
add_target gateway dataplane/gateway/sluice-gateway
add_target jobs controlplane/jobs/sluice-jobs
optional_programs() { find build -name 'sluice-*' -printf '%f\n' | sort | xargs; }

check "the plain quickstart builds" scripts/quickstart
check "it omits the optional programs" prints '' optional_programs
check "--all builds in the same directory" scripts/quickstart --all
is "it adds both programs" "$(optional_programs)" 'sluice-gateway sluice-jobs'
finish
