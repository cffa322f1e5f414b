#!/usr/bin/env bash
# Reports of calls reach the control plane over IPv4, IPv6 and a port without source guard, also from a program that
# ends at once, and after a crash of the control plane. A call can ask for the routers' records.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

write_router r <<YAML
ports:
$(port 1)
$(port 2 'source-guard: false')
$tenants
YAML
start_router r 1 2
file_for r echo 10.77.1.1
start_in h1 echo "$sluice" answer echo --file "$work/echo.agent"
wait_for gets 1 '.members | length' agent resolve echo
call() { # HOST SHORT ROUTER [OPTION]...
  file_for r "$2" "$3"
  in_host "$1" "$sluice" ask @echo --data x --file "$work/$2.agent" "${@:4}" >"$work/out"
}
call h1 four 10.77.1.1 --traceparent 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
call h1 six fd77:1::1 --traceparent 'not valid'
call h2 unguarded 10.77.2.1 --trace
callers='[.service.callers[] | "\(.name | split("/")[2])=\(.calls)"] | sort | join(" ")'
check "each short program is counted once" wait_for gets 'four=1 six=1 unguarded=1' "$callers" service show echo
check "only the call that has asked for it is recorded, with its offer and its piece" \
  gets '1 2' '[([.messages[].source], [.messages[].destination]) | unique | length] | join(" ")' trace --recent

# Its call lasts while the control plane is away, and its report goes to the next one.
file_for r patient 10.77.1.1
start_in h1 patient "$sluice" ask @late --wait 60 --data x --file "$work/patient.agent"
wait_for ask agent show "$(agent patient)"
kill9 r-cp
start_controlplane r
file_for r late 10.77.1.1
start_in h1 late "$sluice" answer late --file "$work/late.agent"
collect patient
check "a ticket outlasts the control plane" wait_for gets patient=1 "$callers" service show late
is "no report was dropped" "$(dropped source_denied) $(dropped report_limited) $(dropped no_control_plane)" '0 0 0'
finish
