# shellcheck shell=bash disable=SC2154  # the variables come from tests/support/netns.sh
# For measurements that are run by hand, because their default directory usually contains a quick build.
if [ "$("$(program sluice)" --json version | query .quick_build)" = true ]; then
  note "warning: $build is a quick build, so these figures are too slow. Set SLUICE_BUILD to a release build" >&2
fi
