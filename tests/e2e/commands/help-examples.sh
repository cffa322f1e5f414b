#!/usr/bin/env bash
# Runs every example of `sluice help` that changes the configuration, as it is printed, on a router that `sluice setup`
# has made. Each must succeed, change something, and cause no warning about lost traffic. A new example is run unless
# all its commands are in $keeps_configuration; if it assumes something, add that to prepare().
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root tun

# These commands only read, or act on traffic, processes, credentials or stored data.
keeps_configuration='^(dev|run|status|doctor|console|report|backup|dataplane|pass|revoked?|node|store|stats|drops|dead|'
keeps_configuration+='trace|job|ask|answer|ping|send|listen|loadtest|completion|version|help|setup --list|'
keeps_configuration+='[a-z]+ (list|show|resolve|drain|token|explain|members|lookup|count|capture|limits|join-token|'
keeps_configuration+='check|keys list|events|test|affected|publish|diff|history|help))\b'

# The usual paths, but only this scenario sees what it writes to them.
for folder in etc var/lib var/log; do
  mkdir -p "/run/over/$folder"/{upper,work}
  mount -t overlay overlay -o "lowerdir=/$folder,upperdir=/run/over/$folder/upper,workdir=/run/over/$folder/work" \
    "/$folder"
done
rm -rf /etc/sluice /var/lib/sluice /var/lib/sluice-jobs
ln -s /var/log/sluice-{dataplane,controlplane}.log "$work/"
sed -i '/^sluice-\(gateway\|jobs\):/d' /etc/passwd /etc/group
printf '%s:x:%s:\n' sluice-jobs 60998 sluice-gateway 60999 >>/etc/group
printf '%s:x:%s:%s::/:/usr/sbin/nologin\n' sluice-jobs 60998 60998 sluice-gateway 60999 60999 >>/etc/passwd
host r1
veth - eth1 r1 wire
ip link set eth1 mtu 9000 arp off
in_host r1 ip link set wire arp off

# Two commands of the examples stand for what is outside of this machine: the other router, and the user.
mkdir "$work/bin" "$work/examples"
printf '#!/bin/sh\nshift 2\nexec sluice --socket /run/r1/api.sock "$@"\n' >"$work/bin/ssh"
# shellcheck disable=SC2016  # for the editor
printf '#!/bin/sh\necho "hold: {time-ms: 900}" >>"$1"\n' >"$work/bin/editor"
chmod +x "$work"/bin/*
export PATH=$work/bin:${sluice%/*}:$PATH EDITOR=$work/bin/editor VISUAL=$work/bin/editor COLUMNS=200
file=/etc/sluice/sluice.yaml

# ---- The examples, one file each, in the order of the help.
while read -r -a topic; do
  sluice help "${topic[@]}" | sed -n '/^\(Examples\|Related tasks\):$/,/^$/s/^  //p' |
    sed "s/^# /# ${topic[*]}: /"
done < <(sluice help --all | sed -n '/^Commands:$/,/^$/s/^  \([a-z][a-z-]*\( [a-z-]\+\)\?\)\(  .*\)\?$/\1/p' |
  awk '!seen[$1]++ && NF > 1 {print $1} {print}') |
  awk -v folder="$work/examples" '/^# / {close(name); name = sprintf("%s/%03d", folder, ++n)} {print >name}'
changes_configuration() {
  sed 1d "$1" | grep -oP '(?<![\w/-])sluice \K[a-z].*?(?=sluice |$)' | grep -vE "$keeps_configuration" >/dev/null
}

# ---- What the examples assume.
configure() { sluice config "$@" && sluice config commit; }
erase() {
  cd "$work"
  [ ! -e $file ] || sluice setup --undo
  rm -rf /etc/sluice /var/lib/sluice /var/lib/sluice-jobs
}
new_router() {
  erase
  sluice setup --port agents=eth1,10.0.0.1/24
  cp $file "$work/base.yaml"
  cd /etc/sluice
  sluice agent add acme/prod/billing/1 10.0.0.6:7601 --tenant 1
  printf 'name,tenant,endpoint\nacme/prod/ocr/1,1,10.0.0.7:7601\n' >agents.csv
  printf 'agent,field,value\nacme/prod/billing/1,order.city,Graz\n' >selectors.csv
  { cat $file && echo 'hold: {time-ms: 800}'; } >new.yaml
  echo 'gateway: {limits: {agents: 77}}' >new-gateway.yaml
  (umask 077 && openssl rand -hex 32 >lab.key)
}
start_r1() {
  place_of[r1]=r1
  write_router r1 <<<"ports:
  - {name: core, device: 'net_af_packet0,iface=wire', role: trunk, addresses: [10.0.0.2/24]}
${tenants/name: one/name: main}"
  start_router r1
  ask_of r1 cluster init
}
# The examples of one page build on each other. A page starts with the configuration that setup wrote.
start_page() {
  if [ "$needs_new_router" = yes ]; then new_router; fi
  needs_new_router=no
  sluice config confirm || true
  sluice config discard
  sluice config apply "$work/base.yaml"
}
# prepare TITLE
prepare() {
  case $1 in
  'setup: '*) erase ;;
  'restore: Check'*) sluice backup "$work/router.backup" && cd "$work" ;;
  'restore: '*) erase ;;
  'gateway add: Block'*) sluice gateway set sign-in.issuer=https://id.example.com sign-in.pass-file=users.pass ;;
  'port enable: '*) sluice port disable agents ;;
  'cluster join: '*) start_r1 ;;
  'cluster keys: '*) sluice cluster init --port agents ;;
  'config reload: '*) echo 'hold: {time-ms: 700}' >>$file ;;
  'config delete: Reset'*) configure set log.level debug ;;
  'config delete: '*) configure add routes.10.50.0.0/16 via=10.0.0.254 ;;
  'config move: '*)
    sluice config add rules.batch tenant=1 'from=acme/prod/batch/*' action=limit rate=100
    configure add rules.no-secrets tenant=1 match=password action=drop
    ;;
  'config merge: '*) sluice config set log.level debug && echo 'hold: {time-ms: 700}' >>$file ;;
  'config discard: '* | 'config commit: '*) sluice config set tenants.main.rate "$((++rate))" ;;
  'config confirm: '*) sluice config set log.level debug && sluice config commit --confirm 5m ;;
  'config rollback: Undo'*)
    rm -r $file.history
    for rate in 1001 1002 1003 1004; do configure set tenants.main.rate $rate; done
    ;;
  esac
}

state() {
  cat "$file" /etc/sluice/gateway.yaml 2>/dev/null || true
  case $1 in
  agent*) sluice --json agent list | query '.agents[].name' ;;
  peer*) sluice --json peer list | query '.peers[].name' ;;
  selector*) sluice selector list ;;
  capability*) sluice capability list ;;
  'cluster keys'*) sluice cluster keys list ;;
  'config reload'*) sluice config show hold ;;
  config*) sluice config diff ;;
  esac
}
# The help tells the reader to put fingerprints in place of NEW and OLD.
spare_key() { sluice --json cluster keys list | jq -r '.keys[] | select(.primary_here | not).fingerprint'; }
export -f spare_key
works() {
  local before
  before=$(state "$1")
  # shellcheck disable=SC2016  # for the inner shell
  bash -e -o pipefail -c "$(sed -E '1d; s/ (NEW|OLD)$/ "$(spare_key)"/' "$2")" </dev/null >"$work/said" 2>&1 ||
    { cat "$work/said" && return 1; }
  cat "$work/said"
  # A warning between two steps is in order, but not one about the result.
  ! { sed -n '/^revision /,$p' "$work/said" && sluice config diff; } |
    grep -E 'overlaps|time out|never applies|fix before' || return 1
  if grep -q -e --dry-run "$2"; then [ "$(state "$1")" = "$before" ]; else [ "$(state "$1")" != "$before" ]; fi
}
lab_calls_orders() {
  sluice pass create acme/prod/orders --tenant main --offer orders --router /run/sluice/local/local --file orders.agent
  sluice pass create acme/lab/caller --tenant lab --router /run/sluice/local/local --file caller.agent
  start orders "$sluice" answer orders --data ok --file orders.agent
  wait_for logged orders answering
  prints ok sluice ask @orders --data x --timeout 60 --file caller.agent
}

page='' needs_new_router=yes rate=1000 count=0
for example in "$work"/examples/*; do
  changes_configuration "$example" || continue
  title=$(sed -n '1s/^# //p' "$example")
  {
    case $title in "$page":* | setup:*) ;; *) start_page ;; esac
    prepare "$title"
  } >>"$work/prepare.log" 2>&1
  page=${title%%:*}
  check "$title" works "$title" "$example"
  count=$((count + 1))
  if grep -qE 'sluice (setup|restore|cluster)' "$example"; then needs_new_router=yes; fi
  if [[ $title == 'tenant: Let lab call'* ]]; then
    check "and lab can then call @orders" lab_calls_orders
    stop orders
  fi
done
check "the examples were found in the help" test "$count" -ge 50
erase >>"$work/prepare.log"
finish
