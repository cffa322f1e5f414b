#!/bin/sh
# Becomes a bridge's command in a build directory: the bridge of the source tree, with the library that was built.
export SLUICE_AGENT_LIBRARY="${SLUICE_AGENT_LIBRARY:-@build@/include/sdk/core/libsluice-agent.so.0}"
exec /usr/bin/python3 -B "@source@/dataplane/bridges/@command@" "$@"
