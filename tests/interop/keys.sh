# shellcheck shell=bash
# shellcheck disable=SC2154  # work is cluster.sh's
# Keys of an encrypted cluster, for the scenarios of this directory; sourced after cluster.sh.

keys_of() { grep -v '^#' "$work/$1/state/cluster.keys"; }
# fingerprints ROUTER FILTER: prints the keys in its list for which the jq filter holds.
fingerprints() { on "$1" cluster keys list --json | query ".keys[] | select($2) | .fingerprint"; }
# key_known ROUTER FINGERPRINT COUNT: whether it reports this many routers that have the key; key_used: that use it.
key_known() { key_counts "$1" "$2" routers "$3"; }
key_used() { key_counts "$1" "$2" primary "$3"; }
key_counts() {
  [ "$(on "$1" cluster keys list --json | query ".keys[] | select(.fingerprint == \"$2\") | .$3")" = "$4" ]
}
# key_gone FINGERPRINT ROUTER...
key_gone() {
  local fingerprint=$1 router
  shift
  for router in "$@"; do
    prints '' fingerprints "$router" "$(printf '.fingerprint == "%s"' "$fingerprint")" || return 1
  done
}
# ordered STEP FINGERPRINT CONDITION...: gives the order once, to the first router that has the key, which repeats it to
# routers that gossip missed.
ordered() {
  local step=$1 fingerprint=$2 router
  shift 2
  for router in r2 r1 r3; do
    ! on "$router" cluster keys "$step" "$fingerprint" --others-done >/dev/null || break
  done
  poll "$@"
}
# serf_key STEP KEY SERF...: runs "serf keys" on each agent. serf reports an error, because the routers do not answer
# its query, but changes the key anyway.
serf_key() {
  local step=$1 key=$2 name
  shift 2
  for name in "$@"; do on_serf "$name" keys "-$step=$key" >/dev/null || true; done
}
