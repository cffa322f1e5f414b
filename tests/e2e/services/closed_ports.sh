# shellcheck shell=bash
# shellcheck disable=SC2154  # variables of tests/e2e/router.sh
# Functions that observe the notices about closed ports. Include tests/e2e/router.sh first.

# watch_for_notice ROUTER PORT: starts a capture that ends with the first such notice over IPv4.
watch_for_notice() {
  : >"$work/notice.log"
  start notice "$sluice" --socket "/run/$1/api.sock" port capture "$2" 'udp[9] = 6 and udp[14:2] = 28' --count 1 \
    --write "$work/notice.pcapng"
  wait_for logged notice capturing
}

# notice_arrives TEXT: checks that the capture has seen its notice.
notice_arrives() {
  poll "$patience_s" not alive notice || kill -KILL "${pid_of[notice]}"
  collect notice
  is "$1" "$exit_status" 0
}
