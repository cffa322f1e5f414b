#!/usr/bin/env bash
# Files as people save them give the same result in every program, and files that are far too large are refused.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
loadtest=$(program sluice-loadtest)
umask 077
write_router r <<END
ports:
$(port 1)
$(port 2)
  - {name: local, device: local, mtu: 1500, addresses: [169.254.1.1/28]}
$tenants
END
start_router r 1 2
cd "$work"

# says PATTERN COMMAND...: succeeds if the command prints this, and does not crash.
says() {
  local said status=0
  said=$("${@:2}" 2>&1) || status=$?
  echo "$said"
  [ "$status" -le 2 ] && grep -qE -- "$1" <<<"$said"
}
as_windows() { sed 's/$/\r/' | iconv -t UTF-16; }
as_old_mac() { sed '1i # ours' | tr '\n' '\r'; }

# ---- Tables.
printf 'Fleet;;;\nTenant;Name;Endpoint;Capabilities\none;a/b/c/1;10.77.1.9:1;"ocr, en"\n' | as_windows >fleet
check "agents come from a spreadsheet, through a pipe" says '^added 1 agent' ask agent add --from - <fleet
is "with all columns" "$(get '"\(.tenant) \(.capabilities | sort | join("+"))"' agent show a/b/c/1)" "1 en+ocr"
printf 'a/b/c/2 2 10.77.1.9:2\na/b/c/3 4294967297 10.77.1.9:3\n' | as_old_mac >fleet
is "lines may end with CR, and no tenant is cut to 32 bits" \
  "$(get '"\(.added) \(.refused[0].line)"' agent add --from fleet || true)" "1 3"
is "a line that ends the reading loses nothing before it" "$({ echo 'a/b/c/5 1 10.77.1.9:5'; yes | tr -d '\n'; } |
  get '"\(.added) \(.stopped)"' agent add --from - || true)" \
  "1 standard input: line 2 is longer than 1 MiB; the rest was not read"
printf 'agent,field,value\na/b/c/1,a,x\xc2\x9b2J\n' | ask selector import - >/dev/null
check "a control character is not printed" says ',a,x\?2J$' ask selector list --csv
check "a file in Windows-1252 gets its remedy" says 'line 2: .*save the file as UTF-8' \
  ask selector import - < <(printf 'agent,field,value\na/b/c/1,city,Z\xfcrich\n')
check "a number with a comma and an exponent gets a note" says '^1 value is a number.* line 3' \
  ask selector import - < <(printf 'agent;field;value\na/b/c/1;a;4,e\na/b/c/1;a;4,71E+11\n')

# ---- An agent's file.
mkdir own
ask agent token a/b/c/4 --tenant 1 --router /run/r/local/local --file plain.agent >/dev/null
# lint: allow limit: nobody answers
asks() { "$sluice" ask a/b/c/nobody --file "$1" --data x --timeout 0.1; }
{ sed 's/$/  # ours/' plain.agent; echo 'payload-keys: keys'; } | as_windows >own/agent
printf '1: %064d  # old\n1: %064d\n' 1 2 | as_old_mac >own/keys
check "payload keys are found beside it, and a number given twice is named" says 'own/keys:3: the number 1 is' \
  asks own/agent
check "revoke reads the same file" says 'revoked .*a/b/c/4' ask revoke --file own/agent

# ---- YAML.
cat >shared.yaml <<END
dataplane: {workers: [0]}
ports: [{name: a, device: net_null0}]
tenants:
  - {id: 1, name: a, rate: &rate 1000}
  - {id: 2, name: b, rate: *rate}
rules:
  - {name: all, tenant: 1, match: '\\x00{3}', action: drop}
  - {name: odd, tenant: 2, literal: "x\\u009b2J", action: drop}
END
edits() { "$sluice" --config "$work/shared.yaml" config "$@"; }
check "a change of an anchor names its other users" says 'also sets tenants.b.rate' edits set tenants.a.rate 2000
edits commit >/dev/null
is "and the alias stays" "$(grep -c 'rate: &rate 2000\|rate: \*rate' shared.yaml)" 2

# ---- Captures.
ask loadtest pcap --agents 10 --count 1000 --size 400 --output plain.pcap >/dev/null
tested() { "$sluice" --json rule test --pcap "$1" shared.yaml | jq -r "$2"; }
many() { cat plain.pcap; for _ in {1..249}; do tail -c +25 plain.pcap; done; }
is "rule test counts more than sluice-rules takes at a time" \
  "$(many | gzip -1 | tested - '"\(.messages) \(.rules[0].matched)"')" "250000 250000"
editcap -s 128 plain.pcap cut.pcapng
is "frames that are left out have a reason" "$(tested cut.pcapng '.left_out[] | "\(.frames) \(.reason)"')" "1000 cut"
editcap -s 380 plain.pcap long.pcapng
is "a frame counts if it has all that rules see" "$(tested long.pcapng .messages)" 1000
mergecap -a -w - cut.pcapng plain.pcap | gzip >mixed.gz
loads=("$loadtest" --in net_null0 --out net_null1 --core 1023)
check "the load test reads the same forms" says 'left out 1000 of 2000 frames: truncated' "${loads[@]}" mixed.gz

# ---- Limits. A sanitizer needs more address space than this.
limited() { (
  [[ $(ldd "$sluice") == *san.so* ]] || grep -q __asan_init "$sluice" || ulimit -v 500000
  exec "$@"
); }
truncate -s 3G huge
too_big() { check "3 GiB are refused: ${*:2}" says "$1" limited "$sluice" --socket /run/r/api.sock "${@:2}"; }
too_big 'limit is 2 GiB' agent add --from huge
too_big 'limit is 2 GiB' selector import huge
too_big 'limit is 16 MiB' config apply - <huge
too_big 'limit is 16 MiB' ask a/b/c/1 --file plain.agent --data @huge
too_big 'limit is 1 MiB' ask a/b/c/1 --file huge --data x
too_big 'not a capture' rule test --pcap huge shared.yaml
echo 'agents-file: huge' >>shared.yaml
too_big 'line 1 has a zero byte' config check shared.yaml
check "and by the load test" says 'not a capture' limited "${loads[@]}" huge
check "a pipe without an end is given up" says 'is not a table of agents; line 1' ask agent add --from - < <(yes)
finish
