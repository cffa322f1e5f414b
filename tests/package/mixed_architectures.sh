#!/usr/bin/env bash
# A router from the arm64 packages runs in a virtual machine, with a content rule, the gateway, jobs and the README's
# agent. It forms a cluster with an x86-64 router from the build directory, and the two exchange a store, a route image
# and a backup. Finally, the machine runs the arm64 container image.
#   mixed_architectures.sh DIRECTORY    in which scripts/package --arm64-router --image --try-machine has run
# shellcheck disable=SC2317,SC2016  # functions are called by name; the guest expands
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../e2e/router.sh"
folder=$(realpath "$1/guest")
# shellcheck source=tests/package/guest_machine.sh
. "$source_root/tests/package/guest_machine.sh"
# shellcheck source=tests/package/user.sh
. "$source_root/tests/package/user.sh"
patience_s=300

share=/run/share # Both machines see this directory.
mkdir -p "$share/image"
block ../../README.md '# greet.py' >"$share/greet.py"
tar -xf "$1/sluice-image.tar.gz" -C "$share/image"
ip tuntap add dev cable mode tap
power_on - -netdev tap,id=n,ifname=cable,script=no,downscript=no -device e1000e,addr=2,netdev=n,romfile= \
  -virtfs "local,path=$share,mount_tag=share,security_model=none"
wait_for_boot 1
guest "mkdir $share && mount -t 9p -o trans=virtio,msize=512000 share $share"
is "the machine is arm64" "$(guest 'uname -m')" aarch64

# ---- One router.
first=/etc/sluice/first
asker="--file $first/asker.agent --timeout 60"
check "setup starts a router with the gateway and jobs" says 'a first request was answered' \
  'udevadm settle; sluice setup --port core=eth0,192.0.2.2/24,role=trunk --gateway --jobs'
guest "cd $share && { sluice run greet:app --file $first/echo.agent >/tmp/greet.log 2>&1 & cd /; }"
check "the README's agent answers" says '^Hello, Ada' "sluice ask @greet $asker --data Ada --wait 300"
check "the gateway reaches it" says '^Hello, curl' \
  "curl -sS -H \"Authorization: Bearer \$(cat $first/gateway.pass)\" -d curl http://127.0.0.1:7680/any/greet"
check "it runs a job" says '^Hello, job' \
  "sluice job result \$(sluice job submit @greet --file $first/asker.agent --data job) --file $first/asker.agent"

# ---- A cluster with an x86-64 router.
ip link add switch up type bridge
veth - trunk - trunk-peer
for link in cable trunk-peer; do ip link set dev "$link" master switch up; done
host x86
place_of[r]=x86
ip link set dev trunk netns x86
ip -n x86 link set dev trunk arp off up # The kernel also sees the frames of an AF_PACKET port.
write_router r <<YAML
ports:
$(port 1)
  - {name: core, device: "net_af_packet0,iface=trunk", role: trunk, addresses: [192.0.2.1/24]}
YAML
start_dataplane r
plug 1
start_controlplane r
guest "sluice cluster init && sluice cluster join-token --tenants >$share/token" 300 >"$work/out"
check "the x86-64 router joins" ask cluster join --token-file "$share/token"
check "the routers agree" wait_for ask cluster check
ask pass create e2e/test/far --tenant 1 --offer far --router 10.77.1.1 --file "$work/far.agent" >"$work/out"
start_in h1 far "$sluice" answer far --file "$work/far.agent"
greet() { in_host h1 "$sluice" ask @greet --file "$work/far.agent" --timeout "$1" --wait 60 --data "$2"; }
is "a call from x86-64 reaches arm64" "$(greet 60 x86)" "Hello, x86"
check "a call from arm64 reaches x86-64" says '^arm64' "sluice ask @far $asker --wait 60 --data arm64"

# ---- A content rule, which Vectorscan matches. The router measures its cost, which emulation multiplies.
guest 'sluice config set limits.rule-cycles 100000' >"$work/out"
ask config set tenants.main.seal-readable true >"$work/out"
ask config commit >"$work/out"
check "a content rule is committed" says 'is in effect' "sluice config set tenants.main.seal-readable true &&
  sluice config add rules.no-secrets tenant=1 'match=(?i)password\s*[=:]' action=drop && sluice config commit"
check "it drops a matching call" \
  wait_for not guest "sluice ask @far --file $first/asker.agent --timeout 10 --data 'PassWord: 1'"
check "it counts the match" wait_for guest "sluice rule list | grep -E '^no-secrets +1 +drop +[1-9]'"
check "it passes other calls" says '^passport' "sluice ask @far $asker --data passport"
check "no unit has failed" says '^0$' 'echo $(systemctl --failed --no-legend | grep -c sluice)'
stop far
stop r-cp
stop r-dp
guest 'kill $(jobs -p); sluice setup --undo' 300 >"$work/out"

# ---- A router moves from one architecture to the other, and back.
moved=/run/moved
config=$moved/sluice.yaml
on_x86() { PATH=${sluice%/*}:${dataplane%/*}:${controlplane%/*}:$PATH sh -c "$1"; }
on_arm64() { guest "$1" 300; }
# start_moved SIDE and stop_moved SIDE: the daemons run without systemd, which would need the installed configuration.
start_moved() {
  "on_$1" "for daemon in dataplane controlplane; do
    sluice-\$daemon --config $config >$share/\$daemon.log 2>&1 & echo \$! >/run/moved-\$daemon.pid; done"
  wait_for "on_$1" "sluice --config $config status --wait 10"
}
stop_moved() {
  "on_$1" 'kill $(cat /run/moved-*.pid)'
  wait_for not "on_$1" "grep -sl '(sluice-[a-z]*) [^Z]' \$(sed 's|.*|/proc/&/stat|' /run/moved-*.pid) | grep ."
}
status_at() { "on_$1" "sluice --config $config --json status" | query "$2"; }
contents_at() { "on_$1" "sluice --config $config store export --tenant 1" | grep -F moved/ | sort | md5sum; }
# add_agents SIDE FIRST LAST: waits for a route image, which may lack up to base-delta-max of the last agents.
add_agents() {
  seq "$2" "$3" | awk '{print "moved/test/agent/" $1, 1, "10.77.1.2:" 7000 + $1, "c" $1 % 50}' >"$share/agents"
  "on_$1" "sluice --config $config agent add --from $share/agents" >"$work/out"
  wait_for prints true status_at "$1" ".base.entries >= $3 - 1000 and .base.uncovered <= 1000"
}
# move FROM TO AGENTS: first copies the files of the stopped router, and then restores its backup in their place.
move() {
  local contents image
  contents=$(contents_at "$1")
  "on_$1" "sluice --config $config backup $share/$1.backup" >"$work/out"
  stop_moved "$1"
  image=$(grep -o 'event=base_committed segment=[0-9a-f]*' "$share/dataplane.log" | tail -n 1)
  "on_$1" "tar -cf $share/$1.tar -C / ${config#/} ${moved#/}/state && rm -r $moved"
  "on_$2" "tar -xf $share/$1.tar -C /"
  start_moved "$2"
  is "$2 opens the store of $1" "$(status_at "$2" .registry.agents) $(contents_at "$2")" "$3 $contents"
  check "$2 uses the route image of $1" wait_for grep -F "$image" "$share/dataplane.log"
  is "the dataplane has a route" \
    "$("on_$2" "sluice --config $config --json route lookup moved/test/agent/$(($3 - 2000))" | query .kind)" adjacency
  stop_moved "$2"
  "on_$2" "rm -r $moved && sluice restore $share/$1.backup" >"$work/out"
  start_moved "$2"
  is "$2 restores the backup of $1" "$(status_at "$2" .registry.agents) $(contents_at "$2")" "$3 $contents"
}
write_router moved 'workers: [1]' <<YAML
ports: [{name: p1, device: "net_null1,no-rx=1", addresses: [10.77.1.1/24]}]
$tenants
store: {agents: 100000, base-delta-max: 1000, base-interval-s: 0}
YAML
install -D -m 600 "$work/moved.yaml" "$config"
start_moved x86
add_agents x86 1 3000
move x86 arm64 3000
add_agents arm64 3001 6000
move arm64 x86 6000
stop_moved x86

# ---- The container image, as its unprivileged user.
layer=$(query '.[0].Layers[0]' "$share/image/manifest.json")
is "the image is for arm64" \
  "$(query .architecture "$share/image/$(query '.[0].Config' "$share/image/manifest.json")")" arm64
guest "mkdir /image && tar -xf $share/image/$layer -C /image &&
  for path in dev proc sys; do mount --rbind /\$path /image/\$path; done" 600
check "sluice dev runs in the image" says '^hello' \
  'unshare --root /image --setuid 65532 --setgid 65532 env HOME=/tmp sluice dev -- sluice ask @dev/echo --data hello'
stop guest
stop guest-shell
finish
