#!/usr/bin/env bash
# Runs typescript_test.mjs beside the package as `npm pack` and `npm install` leave it, and compiles programs with its
# types.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../../.." && pwd)
sdk=$("$root/scripts/npm-modules" --sdk)
others=$("$root/scripts/npm-modules" "$root/tests/support/npm")
telemetry=$("$root/scripts/npm-modules" "$root/tests/support/telemetry")
tools=$("$root/scripts/npm-modules" "$root/include/sdk/typescript")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

[ "$(ls "$sdk")" = sluice-agent ] || { echo "the package has dependencies"; exit 1; }
release=$(sed -n "s/^ *version: '\(.*\)',$/\1/p" "$root/meson.build" | head -n 1)
[ -e "$sdk/../sluice-agent-$release.tgz" ] || { echo "the package does not have the version $release"; exit 1; }

mkdir "$work/node_modules"
ln -s "$sdk/sluice-agent" "$others"/{ws,zod} "$telemetry/@opentelemetry" "$work/node_modules"
cp "$(dirname "$0")"/typescript_*.mjs "$work"
cp "$(dirname "$0")/typescript_types.ts" "$work/types.mts"
cp "$(dirname "$0")/typescript_app_types.ts" "$work/app.mts"
cd "$work"
echo "import {connect} from 'sluice-agent'; import 'sluice-agent/testing'; void connect();" >required.cts
"$tools/.bin/tsc" --strict --noEmit --module node16 --target es2022 --skipDefaultLibCheck types.mts required.cts
cp "$root/include/sdk/examples/replicas/caller.ts" caller.mts
"$tools/.bin/tsc" --strict --noEmit --module nodenext --target es2022 --skipLibCheck \
  --typeRoots "$tools/@types" caller.mts app.mts
node typescript_test.mjs "$root/tests/golden/gateway"
