# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154  # variables are for scenarios, and from netns.sh
# For scenarios that do what a reader of the manual does: an empty project as the current folder, `sluice` in the
# path, and the manual's own blocks of code. Includes tests/support/netns.sh.

tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
# Before the scenario loses its network.
compiler_modules=$("$tree/scripts/npm-modules" "$tree/include/sdk/typescript")
sdk_modules=$("$tree/scripts/npm-modules" --sdk)
# shellcheck source=tests/support/netns.sh
. "$tree/tests/support/netns.sh"

unset SLUICE_PASS SLUICE_ROUTERS SLUICE_URL SLUICE_CONFIG SLUICE_AGENT_LIBRARY PYTHONPATH LD_LIBRARY_PATH
unset http_proxy HTTP_PROXY https_proxy HTTPS_PROXY
mkdir "$work/bin" "$work/project"
# A copy behaves like an installed command. From a build directory, `sluice dev` would supply the clone's SDKs.
cp "$(program sluice)" "$work/bin"
for name in dataplane controlplane rules gateway; do ln -s "$(program "sluice-$name")" "$work/bin"; done
ln -s "$build/controlplane/cli/console-pages" "$build"/dataplane/bridges/sluice-{bridge,a2a} "$work/bin"
ln -s /usr/bin/{python3,pytest} "$work/bin"  # Debian's, which have the modules
export PATH=$work/bin:$PATH XDG_STATE_HOME=$work/state TMPDIR=$work PYTHONDONTWRITEBYTECODE=1
cd "$work/project" || exit

# take_blocks PAGE [FILE]: sets `blocks` to the files NUMBER.LANGUAGE, which have the page's blocks of code.
take_blocks() {
  mkdir -p "$work/$1"
  awk -v folder="$work/$1" '/^```/ {file = file ? "" : sprintf("%s/%02d.%s", folder, ++n, substr($0, 4)); next}
    file {print > file}' "${2:-$source_root/config/manual/$1}"
  blocks=("$work/$1"/*)
}

# save BLOCK: writes it to the file that its first line names, and fails if that names none.
save() { [[ $(head -n 1 "$1") =~ ^(#|//)\ ([a-z_.]+\.[a-z]+)$ ]] && cp "$1" "${BASH_REMATCH[2]}"; }

# line_of PAGE PATTERN: the first line in the page's blocks of shell code that matches.
line_of() { grep -E -m 1 -- "$2" <(cat "$work/$1"/*.sh); }
