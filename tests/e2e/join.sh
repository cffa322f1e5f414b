#!/usr/bin/env bash
# Three routers with the configuration of the quickstart and a port to a common switch become a cluster by one command
# each, without a restart; then an agent at the first sends to one at the third. A token whose keys were replaced is
# refused and changes nothing.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

host switch
ip -n switch link add trunks type bridge
ip -n switch link set dev trunks up
number=0
worker=$core
for name in a b c; do
  number=$((number + 1))
  place_of[$name]=at-$name
  host "at-$name"
  veth "at-$name" trunk switch "port-$name"
  ip -n switch link set dev "port-$name" master trunks
  # The kernel also sees the frames of an AF_PACKET port.
  in_host "at-$name" ip link set dev trunk arp off
  # On the third router, nothing says yet which port leads to the others.
  role=trunk
  [ "$name" != c ] || role=edge
  port="{name: core, device: \"net_af_packet0,iface=trunk\", role: $role, addresses: [192.0.2.$number/24]}"
  sed -e "s|name: quickstart|name: $name\n  run-dir: /run/$name\n  state-dir: /run/$name/state|" \
    -e "s|workers: \[1\].*|workers: [$worker]\n  memory-mb: 192\n  mbufs: 16384\n  routes: 16384|" \
    -e "s|^tenants:|  - $port\n\ntenants:|" "$source_root/config/deploy/examples/quickstart.yaml" >"$work/$name.yaml"
  # The larger time applies between two routers. The first two get their section from the commands.
  [ "$name" != c ] || printf 'cluster:\n  dead-after-ms: 3000\n' >>"$work/$name.yaml"
  cp "$work/$name.yaml" "$work/$name.before"
  start_dataplane "$name"
  start_controlplane "$name"
done
# plug_host HOST ROUTER: plugs a host into the router's first port.
plug_host() {
  host "$1"
  in_host "at-$2" ip link set dev sl-wire0 netns "$1"
  configure_link "$1" sl-wire0 10.77.1.2/24
}
plug_host ha a
plug_host hc c

# says TEXT COMMAND...: succeeds if the command does and its output, kept in $work/said, contains TEXT.
says() {
  local text=$1
  shift
  "$@" >"$work/said" 2>&1 || { cat "$work/said"; return 1; }
  cat "$work/said"
  grep -qE -- "$text" "$work/said"
}
join_command() { sed -n 's/^ *sluice cluster join //p' "$work/said"; }

# ---- The first router.
check "one command makes a cluster" says 'On each of the other routers, run:$' ask_of a cluster init
old=$(join_command)
check "it adds lines to the configuration and changes none" \
  cmp -n "$(stat -c %s "$work/a.before")" "$work/a.before" "$work/a.yaml"
check "repeated, it says that nothing is left to do" says 'already in a cluster' ask_of a cluster init
is "and prints the same command" "$(join_command)" "$old"

# ---- A token whose keys are gone.
first=$(get_of a '.keys[0].fingerprint' cluster keys list)
head -c 32 /dev/urandom | base64 | ask_of a cluster keys add - >"$work/out"
second=$(get_of a ".keys[] | select(.fingerprint != \"$first\") | .fingerprint" cluster keys list)
ask_of a cluster keys use "$second" >"$work/out"
ask_of a cluster keys remove "$first" >"$work/out"
check "a token with replaced keys is refused" refused '192.0.2.1:7946 rejects the token' ask_of b cluster join "$old"
check "the configuration is as before" cmp "$work/b.before" "$work/b.yaml"
check "no keys are left" test ! -e /run/b/state/cluster.keys

# ---- The other routers.
token=$(ask_of a cluster join-token)
check "one command joins the second router" says 'other routers: a$' \
  ask_of b cluster join --token-file - <<<"$token"
check "one command joins the third, with a token pasted in pieces, and says which port leads to the others" \
  says "'routers: true' for port core" ask_of c cluster join "${token:0:60}" "${token:60:50}" "${token:110}"
check "repeated, it says that nothing is left to do" \
  says 'already in this cluster; other routers: a, b$' ask_of c cluster join "$token"
check "a member of another cluster is refused" refused 'is a member of another cluster' ask_of c cluster join "$old"

# ---- A message from the first to the third.
options tom 10.77.1.1 1 c
run_as hc tom listen "${given[@]}" --count 10 --timeout 60
wait_for logged tom listening
options ann 10.77.1.1 1 a
knows() { [ "$(get_of a .kind route lookup "$(agent tom)")" = adjacency ]; }
check "the first router knows the agent of the third" wait_for knows
run_as ha ann send "$(agent tom)" "${given[@]}" --count 10 --wait-notices 0.2
collect ann
collect tom
is "messages reach it" "$(report tom .received)" 10
no_obstacle() { get_of a '.cluster | "\(.routers) \(.connected) \(.obstacles)"' status | grep -xF '2 2 []'; }
check "the first router reports no obstacle" wait_for no_obstacle

# ---- Tenants come with the token, but only if that was asked for.
(umask 077 && head -c 16 /dev/urandom | od -An -tx1 | tr -d ' ' >"$work/secret.key")
ask_of a config add tenants.research rate=1k token-key-file=secret.key >"$work/out"
ask_of a config commit >"$work/out"
plain_token() { ask_of a cluster join-token | cut -d. -f2 | base64 -d; }
check "a plain token has no tenants" not mentions ^tenants plain_token
take_tenants() { ask_of a cluster join-token --tenants | ask_of "$1" cluster join --token-file - "${@:2}"; }
token_at() { ask_of "$1" agent token "$(agent any)" --tenant research; }
ask_of c config add tenants.other token-key=ffeeddccbbaa99887766554433221100 >"$work/out"
ask_of c config commit >"$work/out"
cp "$work/c.yaml" "$work/c.before"
check "another tenant with the same number is not replaced unasked" refused 'Add --replace-tenants' take_tenants c
check "and stays as it is" cmp "$work/c.before" "$work/c.yaml"
take_tenants b >"$work/out" &
wait_for token_at b
check "with that option it is" says 'added tenant 2 .research., in place of 2 .other.' take_tenants c --replace-tenants
wait $!
is "all routers make the same tokens" "$(token_at b) $(token_at c)" "$(token_at a) $(token_at a)"
is "and have the tenant's limits" "$(get_of b '.tenants[1].rate' config show)" 1000
is "the key is in a private file" "$(stat -c %a "$work/research.key")" 600
check "and in no configuration, history or log" not grep -rf "$work/secret.key" "$work"/{b,c}.yaml* "$work"/*.log
ask_of b config set tenants.research.rate 2k >"$work/out"
ask_of b config commit >"$work/out"
echo 0f0e0d0c0b0a09080706050403020100 >"$work/secret.key"
ask_of a config reload >"$work/out"
take_tenants b --replace-tenants >"$work/out" &
take_tenants c --replace-tenants >"$work/out.c" || true
wait $! || true
is "a new key comes in the same way, and the router's own limits stay" \
  "$(token_at b) $(get_of b '.tenants[1].rate' config show)" "$(token_at a) 2000"

# ---- Other rules are named, but the join has succeeded.
ask_of b config add rules.own tenant=1 literal=abcdef action=count >"$work/out"
ask_of b config commit >"$work/out"
joins_with_note() { ask_of b cluster join "$token" >"$work/out" && grep "content rule 'own'" "$work/out"; }
check "rules that differ do not fail a join" wait_for joins_with_note
finish
