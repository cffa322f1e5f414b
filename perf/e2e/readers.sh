#!/usr/bin/env bash
# Measures each reader of files: time and peak memory at a usual size and at ten times that, and the time until a file
# of 3 GiB is refused with 500 MB of address space. See perf/README.md. Prints TAP.
#
#   ROWS=100000      the usual number of agents, selectors and frames; YAML and records have a hundredth
#   SLUICE_BUILD     the build directory; default: build
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../../tests/e2e/router.sh"
# shellcheck source=perf/support/release_build.sh
. "$source_root/perf/support/release_build.sh"
rows=${ROWS:-100000}
umask 077
write_router r 'memory-mb: 512' "routes: $((12 * rows))" <<END
ports:
$(port 1)
tenants: [{id: 1, name: one, selectors: $((30 * rows))}]
store: {agents: $((12 * rows))}
END
start_router r 1
cd "$work"
command=("$sluice" --socket /run/r/api.sock)
least="dataplane: {workers: [0]}
ports: [{name: a, device: net_null0}]
store: {agents: $((12 * rows))}
$tenants"
printf '%s\nrules: [{name: r, tenant: 1, literal: password, action: drop}]\n' "$least" >rules.yaml
printf '%s\nagents-file: file\n' "$least" >fleet.yaml
ask loadtest pcap --agents 10 --count 1000 --from p1 --to p1 --output thousand.pcap >/dev/null

# measure TEXT COMMAND...: prints the figures and the last line of the command, which may fail.
measure() {
  python3 - "$@" <<'PYTHON'
import resource, subprocess, sys, time
begin = time.monotonic()
done = subprocess.run(sys.argv[2:], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
peak_mb = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024
print(f"# {sys.argv[1]:34} {time.monotonic() - begin:6.2f} s {peak_mb:4} MB  {done.stdout.splitlines()[-1][:80]}")
sys.exit(done.returncode not in (0, 1, 2))
PYTHON
}

# These write a file with so many rows.
lines() { seq "$1" | sed "s|.*|$2|"; }
agents() { lines "$1" "a/b/$1/& 1 10.77.1.9:7600"; }
table() { echo 'name;tenant;endpoint;capabilities'; lines "$1" "a/b/$1/&;1;10.77.1.9:7600;\"x,y\""; }
selectors() { echo agent,field,value; lines "$1" "a/b/$1/&,order,&"; }
list() { echo '['; lines "$1" "{\"agent\": \"a/b/$1/&\", \"field\": \"list\", \"value\": &},"; echo ']'; }
capture() { head -c 24 thousand.pcap; for _ in $(seq $(($1 / 1000))); do tail -c +25 thousand.pcap; done; }
packed() { capture "$1" | gzip -1; }
yaml() { echo "$least"; echo agents:; lines $(($1 / 100)) '- {name: a/b/c/&, tenant: 1, endpoint: "10.0.0.9:1"}'; }
record() { echo '{'; lines $(($1 / 100)) '"order": 1,'; echo '"a": 1}'; }
comments() { lines $(($1 / 100)) '# comment &'; }

# reader TEXT WRITER COMMAND...: the command reads the file "file".
reader() {
  local size good=yes
  for size in "$rows" $((10 * rows)); do
    "$2" "$size" >file
    measure "$1, $(du -k file | cut -f1) kB" "${@:3}" || good=no
  done
  # Once it begins as it should, and once it has only zeros.
  for size in "$rows" 0; do
    "$2" "$size" | head -c $((size * 100)) >file || true
    truncate -s 3G file
    measure "$1, 3 GiB" prlimit --as=512000000 "${@:3}" || good=no
  done
  verdict "$good" "$1"
}

reader "agents file" agents "$sluice" config check fleet.yaml
reader "agents file, CSV" table "$sluice" config check fleet.yaml
reader "agent add" agents "${command[@]}" agent add --from file
reader "selectors, CSV" selectors "${command[@]}" selector import file
reader "selectors, JSON" list "${command[@]}" selector import file
reader "rule test" capture "$sluice" rule test --pcap file rules.yaml
reader "rule test, gzip" packed "$sluice" rule test --pcap file rules.yaml
# The capture is read before the core is found to be missing.
reader "sluice-loadtest" capture "$(program sluice-loadtest)" file --in net_null0 --out net_null1 --core 1023
reader "configuration" yaml "$sluice" config check file
reader "record" record "${command[@]}" selector affected --record file
reader "agent's file" comments "$sluice" ask a/b/c/1 --file file --data x
finish
