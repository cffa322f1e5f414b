#!/usr/bin/env bash
# An agent leaves a draining router and returns later. It must lose or repeat none of the posts and records that it
# sends and receives meanwhile. The other agent is behind a slow link, whose round-trip time is DELAY_MS.
# shellcheck source=tests/e2e/cluster/site.sh
. "$(dirname "$0")/site.sh"

site_leases+=', min-s: 1, default-s: 9'
start_site 3
[ "${DELAY_MS:=100}" = 0 ] || slow_trunk 3 "$DELAY_MS"
cd "$work"
site_file mover 1 2
site_file steady 3
start mover /usr/bin/python3 "$source_root/tests/e2e/cluster/numbered_traffic.py" mover steady
start steady /usr/bin/python3 "$source_root/tests/e2e/cluster/numbered_traffic.py" steady mover
for name in mover steady; do wait_for logged $name sending; done

check "the router leaves no agent behind" prints '' get_of r1 '.names | join(" ")' node leave
stop r1-cp
start_controlplane r1
check "the subscriber returns" wait_for prints mover agents_at 1
wait_for prints '' agents_at 2
touch stop
for name in mover steady; do
  collect $name
  is "'$name' has received everything once" "$(tail -n 1 $name.log)" "lost [], repeated []"
  check "'$name' was not warned of a gap" not logged $name 'may have been lost'
done
finish
