#!/usr/bin/env bash
# Measures a router between two vhost ports with `sluice loadtest run --overload`: the no drop rate (NDR), and the
# goodput and the loss per class at 1.5 and 3 times that rate. Prints one JSON object per result, for scripts/bench.
# Needs root and two idle cores; runs in namespaces of its own.
#
#   --smoke         a quick run; its figures are meaningless
#   --rules A,B     off: no content rules; on: rules that make the router slower than the generator; default: off,on
#   --runs N        searches for each setting; default: 3
#   --seconds S     duration of a trial; default: 1
#   --size BYTES    of the frames; default: 106 without rules, and 512 with them
#   --router DIR    take the router's daemons from this build directory, for example that of another version
#   --no-discard    leave ports[].early-discard off, as a router before 0.7.0 requires
#   --pages DIR     keep the page and the JSON report of each run there
#
# "offered" is the rate that was sent, as a multiple of the NDR. If it is below the load, the generator was too slow.
settings=off,on runs=3 seconds=1 size='' other='' pages='' more=() discard=', early-discard: on'
read_options() {
  while [ $# -gt 0 ]; do
    case $1 in
      --smoke) runs=1 seconds=0.1 more=(--most 10k) ;;
      --rules) settings=$2 && shift ;;
      --runs) runs=$2 && shift ;;
      --seconds) seconds=$2 && shift ;;
      --size) size=$2 && shift ;;
      --router) other=$(realpath "$2") && shift ;;
      --no-discard) discard= ;;
      --pages) pages=$(realpath -m "$2") && shift ;;
      --help) sed -n '2,/^settings=/s/^# \{0,1\}//p' "$0" && exit ;;
      *) echo "unknown option $1; see --help" >&2 && exit 2 ;;
    esac
    shift
  done
  [[ $settings =~ ^(on|off)(,(on|off))?$ ]] || { echo "--rules: must be on, off, or both with a comma" >&2 && exit 2; }
}
read_options "$@"
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../../tests/e2e/router.sh"
exec 3>&1 1>&2
if [ -n "$other" ]; then
  dataplane=$(build=$other program sluice-dataplane)
  controlplane=$(build=$other program sluice-controlplane)
fi
pages=${pages:-$work}
mkdir -p "$pages"
first_core=$(taskset -cp $$ | sed 's/.*: //; s/[,-].*//')

# The payloads are zeros. These patterns never match them, but the scanner cannot skip any of their bytes.
print_rules() {
  local i
  echo 'limits: {rule-cycles: 100000}'
  echo 'rules:'
  for i in {3..10}; do
    printf '%s\n' "  - {name: r$i, tenant: 1, match: '[\\x00-\\x1f]{$i}[a-z]{2}[0-9]', bytes: 256, action: drop}"
  done
}

# report_runs RULES BYTES FILE...: prints the results of all runs of one setting.
report_runs() {
  jq -sc --arg rules "$1" --argjson bytes "$2" '
    [.[] | {name: "ndr", unit: "messages/s", value: .rates[-1].rate},
      (.rates[-1].rate as $ndr | .overload[] | {load: .factor} as $load |
        {name: "offered", params: $load, unit: "times the NDR", value: (.offered / $ndr)},
        {name: "goodput", params: $load, unit: "messages/s", value: .goodput},
        {name: "goodput_of_ndr", params: $load, unit: "times the NDR", value: .goodput_of_ndr},
        (.classes[] | {name: "loss", params: ($load + {class}), unit: "%", value: (.loss * 100)}))]
    | group_by([.params.load, .name, .params.class])[] | (map(.value) | sort) as $values
    | .[0] | {name, params: ({rules: $rules, frame_bytes: $bytes} + .params), unit, min: $values[0],
        median: $values[$values | length / 2 | floor], max: $values[-1], runs: ($values | length)}' "${@:3}" >&3
}

for rules in ${settings//,/ }; do
  bytes=${size:-$([ "$rules" = on ] && echo 512 || echo 106)}
  write_router r 'idle: poll' "manager-core: $first_core" 'memory-mb: 512' 'mbufs: 32768' <<YAML
ports:
  - {name: in, device: "net_vhost0,iface=$work/in-$rules.sock", addresses: [10.78.1.1/24]$discard}
  - {name: out, device: "net_vhost1,iface=$work/out-$rules.sock", addresses: [10.78.2.1/24]}
tenants: [{id: 1, name: one}]
$([ "$rules" = off ] || print_rules)
YAML
  start_router r
  [ "$rules" = off ] || wait_for mentions 'in use' ask rule list
  reports=()
  for ((run = 1; run <= runs; ++run)); do
    reports+=("$pages/rules-$rules-$run.json")
    ask --json loadtest run --overload --sizes "$bytes" --seconds "$seconds" --core "$first_core" "${more[@]}" \
      --page "$pages/rules-$rules-$run.html" >"${reports[-1]}" || bail "the load test has failed"
    note "$(query .verdict "${reports[-1]}")"
  done
  note "drops: $(all_drops)"
  report_runs "$rules" "$bytes" "${reports[@]}"
  check "the router still runs" alive r-dp
  stop r-cp
  stop r-dp
  rm -rf /run/r
done
finish
