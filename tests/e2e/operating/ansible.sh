#!/usr/bin/env bash
# The example playbook configures a running router and its gateway: check mode predicts the changes, the first run makes
# them, and the second makes none.
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../gateway/gateway.sh"

command -v ansible-playbook >/dev/null || bail "ansible-playbook is not on PATH; run scripts/install-deps test-all"
example=$source_root/config/deploy/examples/ansible
(umask 077 && openssl rand -hex 32 >"$work/main.key")
write_router r <<<"ports:
$gateway_ports
tenants: [{id: 1, name: main, token-key-file: main.key, seal: offered}]"
start_router r
write_gateway g 7680 plain
mv "$work/g.yaml" "$work/gateway.yaml"
ln -s gateway.yaml "$work/g.yaml"
run_gateway g

# Only the connection and the machine's own settings differ from the example's inventory.
/usr/bin/python3 - "$work" >"$work/machine.json" <<'PYTHON'
import json, sys, yaml
router, gateway = (yaml.load(open(f"{sys.argv[1]}/{name}.yaml"), yaml.BaseLoader) for name in ("r", "gateway"))
del router["tenants"]
print(json.dumps({"sluice_machine": router, "sluice_gateway": gateway["gateway"], "ansible_connection": "local",
                  "pending": f"{sys.argv[1]}/pending",
                  "ansible_become": False, "ansible_python_interpreter": "/usr/bin/python3"}))
PYTHON
mkdir "$work/bin"
ln -s "$sluice" "$work/bin/sluice"
cat >"$work/bin/systemctl" <<SCRIPT
#!/bin/sh
[ ! -e "$work/systemctl.fails" ] || exit 1
echo "\$*" >>"$work/systemctl.calls"
[ "\$1" != reload ] || kill -HUP ${pid_of[g]}
SCRIPT
chmod +x "$work/bin/systemctl"
touch "$work/systemctl.calls"

# play [OPTION...]: prints the numbers of changed and failed tasks.
play() {
  PATH=$work/bin:$PATH SLUICE_CONFIG=$work/r.yaml LC_ALL=C.UTF-8 ANSIBLE_HOME=$work/ansible ANSIBLE_NOCOLOR=1 \
    ANSIBLE_REMOTE_TEMP=$work/ansible/tmp ANSIBLE_PIPELINING=1 \
    ansible-playbook -i "$example/inventory.yml" -e "@$work/machine.json" "$example/playbook.yml" "$@" \
    </dev/null 2>&1 | cat >"$work/play.log" || true
  grep -oE '(changed|failed)=[0-9]+' "$work/play.log" | xargs
}
changed_keys() { grep -oE '"key": "[^"]+"' "$work/play.log" | cut -d'"' -f4 | sort | xargs; }
files() { cat "$work/r.yaml" "$work/gateway.yaml" "$work/systemctl.calls" | sha256sum; }
allowed_origin() {
  curl -si -X OPTIONS -H 'Origin: https://app.example.com' -H 'Access-Control-Request-Method: POST' \
    "${url_of[g]}/any/echo"
}
keys='limits.agents origins tenants.main.rate'

before=$(files)
is "check mode predicts a change of the router and of the gateway" "$(play --check)" 'changed=2 failed=0'
is "and names the keys" "$(changed_keys)" "$keys"
is "but changes nothing" "$(files) $(ask config show tenants.main.rate)" "$before 0"

is "the first run changes both, and reloads the gateway" "$(play)" 'changed=3 failed=0'
is "it changes the predicted keys" "$(changed_keys)" "$keys"
is "the router uses its new setting" "$(ask config show tenants.main.rate)" 2000000
is "the gateway is reloaded" "$(cat "$work/systemctl.calls")" 'reload sluice-gateway'
check "and uses its new setting" wait_for mentions 'Allow-Origin: https://app.example.com' allowed_origin

before=$(files)
is "the second run changes nothing" "$(play)" 'changed=0 failed=0'
is "the files are the same" "$(files)" "$before"
origins='{"sluice_origins": ["https://other.example.com"]}'
touch "$work/systemctl.fails"
is "a failed reload fails the run" "$(play -e "$origins")" 'changed=1 failed=1'
rm "$work/systemctl.fails"
is "the next run repeats only the reload" "$(play -e "$origins") $(grep -c reload "$work/systemctl.calls")" \
  'changed=1 failed=0 2'
check "which is no longer pending" test ! -e "$work/pending.reload"
is "check mode rejects a wrong value" "$(play --check -e sluice_rate=fast)" 'changed=0 failed=1'
check "and names its key" grep -F 'tenants[0].rate' "$work/play.log"
finish
