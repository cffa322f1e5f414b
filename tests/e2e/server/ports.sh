# shellcheck shell=bash
# Functions for scenarios that change and inspect the ports of router r; includes tests/e2e/router.sh.
# shellcheck source=tests/e2e/router.sh
. "$(dirname "${BASH_SOURCE[0]}")/../router.sh"

# shown PORT JQ-FILTER: prints a part of the port's description.
shown() { get ".ports[0] | $2" port show "$1"; }
# commit CONFIG-COMMAND...: makes one change to the configuration, and commits it.
commit() { ask config "$@" >"$work/out" && ask config commit; }
# rejects TEXT CONFIG-COMMAND...: succeeds if the change is rejected with this text, and discards it.
rejects() { refused "$1" commit "${@:2}" && ask config discard; }
