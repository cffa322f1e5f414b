# shellcheck shell=bash
# shellcheck disable=SC2154  # work, pid_of: of netns.sh
# Runs the image without an engine: bwrap, started by an ordinary user, gives it a read-only root, no capability and no
# TUN device, and makes its command process 1. Sourced by a scenario after netns.sh.
#
#   load_image ARCHIVE
#   run_container - router 4242 --tmpfs /tmp -- sluice dev     # a host, a name, a user id, options of bwrap
#   in_container router sluice status
#   stop_container router

storage=/run/storage
rootfs=/run/rootfs
buildah=(buildah --root "$storage/root" --runroot "$storage/run" --storage-driver vfs)
declare -A user_of=()

load_image() {
  mkdir "$storage" "$rootfs"
  mount -t tmpfs -o size=3g tmpfs "$storage"
  pigz -dc "$1" >"$storage/image.tar"  # Debian 12's buildah cannot read it compressed
  TMPDIR=$storage "${buildah[@]}" from --quiet --name sluice "docker-archive:$storage/image.tar" >"$work/out"
  mount --bind "$("${buildah[@]}" mount sluice)" "$rootfs"
  "${buildah[@]}" inspect sluice | query .Docker.config >"$work/image.json"
  mapfile -t image_environment < <(of_image '.Env[]')
  # shellcheck disable=SC2034  # for scenarios
  image_user=$(of_image '.User | split(":")[0]')
}
of_image() { query "$1" "$work/image.json"; }

# confine USER [BWRAP-OPTION...] -- COMMAND...: sets `confined` to the words that run it.
confine() {
  confined=(setpriv --reuid "$1" --regid "$1" --clear-groups env -i "${image_environment[@]}" "$(command -v bwrap)"
    --unshare-user --unshare-pid --unshare-ipc --unshare-uts --as-pid-1 --cap-drop ALL --chdir /
    --ro-bind "$rootfs" / --proc /proc --dev /dev --ro-bind /sys /sys "${@:2}")
}

# run_container HOST NAME USER [BWRAP-OPTION...] -- COMMAND...
run_container() {
  confine "${@:3}"
  user_of[$2]=$3
  start_in "$1" "$2" "${confined[@]}"
  wait_for 30 has_begun "$2"
}
first_of() { pgrep --parent "${pid_of[$1]}"; }
has_begun() { grep -vx bwrap "/proc/$(first_of "$1")/comm"; }

in_container() {
  nsenter --target "$(first_of "$1")" --mount --pid --net --setuid "${user_of[$1]}" --setgid "${user_of[$1]}" \
    env -i "${image_environment[@]}" "${@:2}" </dev/null
}

# stop_container NAME: as an engine does; succeeds if it ends with status 0 within 30 s.
stop_container() {
  kill -TERM "$(first_of "$1")"
  stop "$1" 0 30 && [ "$exit_status" = 0 ]
}

# variable_of NAME VARIABLE: of the router in that container.
variable_of() { in_container "$1" sluice --json dev --env | query ".$2"; }
