# shellcheck shell=bash
# shellcheck disable=SC2034  # variables are for scenarios
# Functions for scenarios with a gateway; includes tests/e2e/router.sh.
#
#   . "$(dirname "$0")/gateway.sh"
#   start_dev 8443 tls                        # or "plain": router r and gateway g; ${url_of[g]} is its address
#   pass=$(make_pass web --offer 'web/**')    # of the service e2e/test/web
#   pass_file echo --offer echo               # $work/echo.agent, for a program at the port "local"
#   curl -H "Authorization: Bearer $pass" -d hello "${url_of[g]}/any/echo"
#
# A scenario that stops or kills one of the programs starts them itself:
#
#   start_gateway_router                      # router r with the ports "local" and "gateway"
#   start_gateway g 8443 tls

# shellcheck source=tests/e2e/router.sh
declare -F write_router >/dev/null || . "$(dirname "${BASH_SOURCE[0]}")/../router.sh"

gateway=${SLUICE_GATEWAY:-$(program sluice-gateway)}
# The lines of both ports, for a scenario that writes its routers itself.
gateway_ports='  - {name: local, device: local, addresses: [169.254.1.1/28]}
  - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}'
declare -A url_of=()     # by gateway
declare -A metrics_of=() # by gateway: the URL of its metrics
declare -A router_of=()  # by gateway: its router, unless that is r

# start_gateway_router [YAML]: the text is added to the configuration.
# shellcheck disable=SC2120
start_gateway_router() {
  local sealing=$tenants # as with a new router, and with start_dev
  [[ $tenants == *seal:* ]] || sealing=${tenants//token-key/seal: offered, token-key}
  write_router r <<<"ports:
$gateway_ports
$sealing
${1:-}"
  start_router r
}

# Makes $work/gateway.crt and .key for 127.0.0.1, ::1 and localhost, and lets curl, Node.js and Python trust it.
make_certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost \
    -addext 'subjectAltName=DNS:localhost,IP:127.0.0.1,IP:::1' \
    -keyout "$work/gateway.key" -out "$work/gateway.crt" 2>/dev/null
  export CURL_CA_BUNDLE=$work/gateway.crt NODE_EXTRA_CA_CERTS=$work/gateway.crt SSL_CERT_FILE=$work/gateway.crt
}
# expired_certificate CERTIFICATE KEY: prints a self-signed copy that expired yesterday. The scenario needs clock_shift.
expired_certificate() {
  echo $((-2 * 86400)) >"$work/two-days-ago"
  LD_PRELOAD=$build/tests/support/libclock_shift.so SLUICE_CLOCK_SHIFT=$work/two-days-ago \
    openssl x509 -in "$1" -signkey "$2" -days 1
}
# Requests of a scenario stay in its namespaces.
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY

# write_gateway NAME PORT tls|plain [LINE OF gateway]...: writes $work/NAME.yaml. The metrics are at PORT + 1000.
write_gateway() {
  local name=$1 tcp_port=$2 scheme=http line
  [ "$3" != tls ] || scheme=https
  shift 3
  [ $scheme = http ] || [ -e "$work/gateway.crt" ] || make_certificate
  url_of[$name]=$scheme://127.0.0.1:$tcp_port
  metrics_of[$name]=http://127.0.0.1:$((tcp_port + 1000))/metrics
  {
    echo "gateway:"
    echo "  listen: 127.0.0.1:$tcp_port"
    echo "  metrics-listen: 127.0.0.1:$((tcp_port + 1000))"
    echo "  router: /run/${router_of[$name]:-r}/local/gateway"
    [ $scheme = http ] || printf '  certificate: gateway.crt\n  key: gateway.key\n'
    for line in "$@"; do echo "  $line"; done
  } >"$work/$name.yaml"
}

gateway_place() { echo "${place_of[${router_of[$1]:-r}]:--}"; }
# lint: allow limit: one try of a poll
is_healthy() { in_host "$(gateway_place "$1")" curl -fsS -m 2 "${url_of[$1]}/healthz"; }

# run_gateway NAME: starts it on the host of its router, also again, and waits until it is attached.
run_gateway() {
  start_in "$(gateway_place "$1")" "$1" "$gateway" --config "$work/$1.yaml"
  wait_for is_healthy "$1"
}

# start_gateway NAME PORT tls|plain [LINE OF gateway]...
start_gateway() {
  write_gateway "$@"
  run_gateway "$1"
}

# start_dev PORT tls|plain [LINE OF gateway]...: router r and gateway g, by `sluice dev` with $work as its folder.
start_dev() {
  write_gateway g "$@"
  mv "$work/g.yaml" "$work/gateway.yaml"
  ln -s gateway.log "$work/g.log"
  ln -s "$work/dev.run" /run/r
  start_in "$(gateway_place g)" dev "$sluice" dev --dir "$work" --listen "$1" ${SLUICE_SEALED:+--seal=required}
  "$sluice" dev --dir "$work" --env --timeout 60 >/dev/null
}

# make_pass SHORT [OPTION...]: prints a pass of tenant 1 for the service e2e/test/SHORT.
make_pass() {
  local short=$1
  shift
  ask pass create "e2e/test/$short" --tenant 1 "$@"
}
# pass_file SHORT [OPTION...]: writes $work/SHORT.agent for a program at the port "local" of router r.
pass_file() { make_pass "$@" --router /run/r/local/local --file "$work/$1.agent" >/dev/null; }

# gateway_metric NAME SERIES: prints the value, such as that of 'sluice_gateway_agents'.
gateway_metric() {
  in_host "$(gateway_place "$1")" curl -fsS -m 60 "${metrics_of[$1]}" | awk -v series="$2" '$1 == series { print $2 }'
}
# refusals NAME REASON
refusals() { gateway_metric "$1" "sluice_gateway_refused_total{reason=\"$2\"}"; }

raw_client=(/usr/bin/python3 -B "$source_root/tests/e2e/gateway/raw_client.py")
# serve_at GATEWAY NAME: starts the agent of raw_client.py, which offers NAME/words and others, as process NAME.
serve_at() {
  start "$2" "${raw_client[@]}" "${url_of[$1]}" "$(make_pass "$2" --offer "$2/*")" serve "$2"
  wait_for logged "$2" '^serving'
}
# start_echo: an agent with the library that offers "echo", as process echo.
start_echo() {
  pass_file echo --offer echo
  start echo "$sluice" answer echo --file "$work/echo.agent"
  wait_for logged echo answering
}
