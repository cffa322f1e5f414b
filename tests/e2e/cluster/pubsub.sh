#!/usr/bin/env bash
# Publish/subscribe across two routers and a gateway: see pubsub.py. With DELAY_MS, the link between them is slow.
# shellcheck source=tests/e2e/cluster/site.sh
. "$(dirname "$0")/site.sh"

site_leases+=', default-s: 900'
start_site 2
[ -z "${DELAY_MS:-}" ] || slow_trunk 2 "$DELAY_MS"
start_site_gateway 1
cd "$work"
for place in 1 2 g1; do
  site_file app $place
  (umask 077 && grep -v ^name: app.agent >$place.agent)
done
for case in subscriptions_take_effect many_values_and_subscribers slow_subscriber rolling_group bad_input \
  caches_leave_room_for_messages control_plane_stalls control_planes_down; do
  [[ -z ${DELAY_MS:-} || $case != caches_* ]] || continue # Its many lookups would take minutes.
  check "${case//_/ }" /usr/bin/python3 "$source_root/tests/e2e/cluster/pubsub.py" $case "${pid_of[r1-cp]}" \
    "${pid_of[r2-cp]}"
done
finish
