#!/usr/bin/env bash
# The image under bwrap and `buildah run`: requests of every kind, the manual's lines, and that it has no secret.
# Started by scripts/package --try-image.
#   image.sh ARCHIVE-OF-THE-IMAGE
# shellcheck disable=SC2317  # functions are called by name
modules=$("$(dirname "$0")/../../scripts/npm-modules" --sdk) || exit 1
# shellcheck source=tests/support/netns.sh
. "$(dirname "$0")/../support/netns.sh"
# shellcheck source=tests/package/containers.sh
. "$source_root/tests/package/containers.sh"
# shellcheck source=tests/package/user.sh
. "$source_root/tests/package/user.sh"
load_image "$1"

check "it has no pass" not grep -rlE 'sluice-pass1[._A-Za-z0-9-]{40}' "$rootfs"
check "no state" prints '' find "$rootfs" -regex "$rootfs/\(tmp\|share\|etc/sluice\|etc/ssl/private\)/.+"
check "no key and nothing setuid" prints '' find "$rootfs" -type f \( -name '*.key' -o -name '*.agent' -o -perm /6000 \)

# It has no compiler, Node.js or curl. These come from outside, with their libraries.
tools=/run/tools
mkdir -p "$tools"/{bin,lib}
cp -rL "$modules" "$source_root/tests/e2e/dev/requests.sh" "$tools/"
cc -o "$tools/ask-c" "$source_root/tests/e2e/dev/ask.c" -I "$source_root/include" \
  "$rootfs"/usr/lib/*/libsluice-agent.so.0
for name in node curl; do
  cp "$(command -v $name)" "$tools/lib/"
  ldd "$tools/lib/$name" | awk '$3 ~ /^\// {print $3}' | xargs cp -n -t "$tools/lib"
  printf '#!/bin/sh\nLD_LIBRARY_PATH=/mnt/lib exec /mnt/lib/%s "$@"\n' $name >"$tools/bin/$name"
done
chmod -R a+rX "$tools" && chmod a+x "$tools"/bin/*
requests=(sluice dev -- env PATH=/mnt/bin:/usr/bin bash /mnt/requests.sh /mnt)
replies="C Python TypeScript curl MCP"
confine 4242 --tmpfs /tmp --ro-bind "$tools" /mnt -- "${requests[@]}"
is "requests pass under bwrap" "$("${confined[@]}" 2>>"$work/bwrap.log" | xargs)" "$replies"
install -d -m 1777 /run/scratch
is "and under buildah run" "$("${buildah[@]}" run --isolation chroot --cap-drop ALL --user 4243:4243 \
  --volume /run/scratch:/tmp --volume "$tools:/mnt:ro" sluice -- "${requests[@]}" 2>>"$work/buildah.log" | xargs)" \
  "$replies"
# shellcheck disable=SC2016  # the inner shell expands
confine 4242 --tmpfs /tmp -- sluice dev -- sh -c 'sluice job result "$(sluice job submit @dev/echo --data stored)"'
is "a job runs" "$("${confined[@]}" 2>>"$work/bwrap.log")" stored

# As much of docker as the manual's lines use.
docker() {
  local words name detach=no
  [ "$1" = run ] || { in_container "${@:2}"; return; }
  while [ "$1" != sluice ]; do
    case $1 in -d) detach=yes ;; --name) name=$2 && shift ;; esac
    shift
  done
  shift
  mapfile -t words < <(of_image '.Entrypoint[]'; [ $# -gt 0 ] || of_image '.Cmd[]')
  if [ "$detach" = yes ]; then
    run_container - "$name" "$image_user" --tmpfs /tmp -- "${words[@]}" "$@"
  else
    confine "$image_user" --tmpfs /tmp -- "${words[@]}" "$@"
    "${confined[@]}"
  fi
}
is "one command of the manual gives a reply" "$(eval "$(block start/containers.md 'docker run --rm')")" hello
passes=()
for start in first second; do
  eval "$(block start/containers.md 'docker run -d')" >"$work/reply"
  is "three call a tool, at the $start start" "$(query '.result.content[0].text' "$work/reply")" hello
  passes+=("$(in_container router cat /tmp/sluice/dev/dev.key)" "$SLUICE_PASS")
  check "SIGTERM ends it" stop_container router
done
is "two starts have different keys and passes" "$(printf '%s\n' "${passes[@]}" | sort -u | grep -c .)" 4
check "the log has none" not grep -Ff <(printf '%s\n' "${passes[@]}") "$work/router.log"
finish
