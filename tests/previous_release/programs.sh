# shellcheck shell=bash
# shellcheck disable=SC2034  # variables are for scenarios
# Builds the programs of release 0.6.0 once, from the git history, for scenarios that mix them with the current ones.
# Source this file before tests/support/netns.sh. The variable $previous then names that release's source tree.

previous_commit=ccc592a8
repository=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
previous=$repository/build-previous-release/programs-$previous_commit

if [ ! -e "$previous/.built" ]; then
  mkdir -p "$previous"
  git -C "$repository" archive "$previous_commit" | tar -x -C "$previous" || exit 1
  # shellcheck disable=SC2016  # The inner shell expands the array.
  (cd "$previous" && bash -ec '. scripts/lib.sh; setup_quick programs
    build_targets build "${router_programs[@]}" dataplane/gateway/sluice-gateway controlplane/jobs/sluice-jobs \
      include/sdk/core/libsluice-agent.so.0') >&2 || exit 1
  touch "$previous/.built"
fi

# sdk TREE BUILD SCRIPT: prints the command that runs a script of this directory with that release's SDK.
sdk() {
  printf '%s\n' env "PYTHONPATH=$1/include/sdk/python" "SLUICE_AGENT_LIBRARY=$2/include/sdk/core/libsluice-agent.so.0" \
    /usr/bin/python3 -B "$repository/tests/previous_release/$3"
}
