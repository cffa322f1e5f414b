#!/usr/bin/env bash
# Runs the steps of the README's section "Run the appliance" in order and as written, and compares their output with the
# README's. The built programs stand in for the packages, whose installation tests/package covers.
# shellcheck disable=SC2317  # functions are called by name
unset SLUICE_WORKERS
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"
needs root tun

# Only this scenario sees what it writes to the usual paths.
for folder in etc var/lib var/log; do
  mkdir -p "/run/over/$folder"/{upper,work}
  mount -t overlay overlay -o "lowerdir=/$folder,upperdir=/run/over/$folder/upper,workdir=/run/over/$folder/work" \
    "/$folder"
done
rm -rf /etc/sluice /var/lib/sluice
ln -s /var/log/sluice-{dataplane,controlplane}.log "$work/"
host h1
veth - eth1 h1 wire
PATH=$(dirname "$sluice"):$PATH
cd "$work" || exit

# shellcheck disable=SC2016  # the backticks are Markdown
mapfile -t lines < <(sed -n '/^## Run the appliance/,/^## /p' "$source_root/README.md" |
  sed -n '/^```console/,/^```$/ {/^```/!p}' | sed -e ':join' -e '/\\$/ {N; s/\\\n//; b join}')
runs() { bash -c "$1" </dev/null 2>&1 | tee said; }
# The rates and their limits depend on the machine, and the widths of the columns depend on them.
comparable() { sed -E 's/ +/ /g; s/^ //; s/( NDR 0 %) .*/\1/; s/ bytes, .* s: (passed|failed).*/ bytes, \1/'; }
has_printed() { cat said && grep -qF -- "$(comparable <<<"$1")" <(comparable <said); }
for line in "${lines[@]}"; do
  case $line in
    '$ scripts/package '*) ;;
    '$ '*) check "${line:2}" runs "${line:2}" ;;
    *) check "it prints: $line" has_printed "$line" ;;
  esac
done
check "the load test has written its page" grep -q NDR result.html
check "and the router has forwarded its messages" \
  test "$(sluice --json stats | query '.ports[] | select(.port == "in").counters.forwarded')" -gt 0
is "the port of the first step is still up" \
  "$(sluice --json port list | query '.ports[] | select(.name == "agents").link_up')" true
finish
