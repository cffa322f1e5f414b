# shellcheck shell=bash disable=SC2034,SC2154  # variables are shared with scripts/quickstart
# The network of scripts/quickstart on a restricted machine: `sluice dev` runs the same dataplane and control plane
# without privileges, and the agents attach to its local port. quickstart_hosts.sh explains the names.

# The path becomes part of the agents' options, which are split at spaces.
if [[ ${TMPDIR:-} =~ ^/[[:alnum:]/._-]+$ ]]; then private=$TMPDIR; else private=/tmp; fi
private+=/sluice-quickstart-$(id -u)
# Another user must not be able to prepare the files that say which processes to stop.
mkdir -m 700 "$private" 2>/dev/null || true
[[ -d $private && ! -L $private && -O $private ]] ||
  die "cannot create $private, or it belongs to another user; set TMPDIR to a writable directory"
run=$private/run
on_router=()
on_one=()
on_two=()
transports=('shared memory' 'shared memory')

dev_variable() { "$sluice" --json dev --env --dir "$run" --timeout 1 | jq -er ".$1"; }

start_router() {
  local port
  say "3/5 a router with a local port, started by 'sluice dev'"
  # With a command, it chooses free TCP ports, so it does not disturb another router on this machine.
  start router "$sluice" dev --dir "$run" -- sleep infinity
  wait_until 60 "the router" dev_variable SLUICE_ROUTERS
  port=$(dev_variable SLUICE_ROUTERS)
  socket=${port%/local/*}/api.sock
  one_sends_to=$port one_listens_at=$port two_sends_to=$port two_listens_at=$port
}

start_console() { console=$(dev_variable SLUICE_CONSOLE); }
start_gateway() { url=$(dev_variable SLUICE_URL) || die "$build contains no sluice-gateway"; }
stop_router() { end_processes router; }
