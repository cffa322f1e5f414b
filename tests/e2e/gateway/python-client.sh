#!/usr/bin/env bash
# An agent in Python, installed by pip and without the C library, asks and serves one in C through a gateway with TLS.
# shellcheck source=tests/e2e/gateway/clients.sh
. "$(dirname "$0")/clients.sh"

cp -r "$source_root/include/sdk/python" "$work/source"
export PYTHONPATH=$work/installed
check "pip installs the package" /usr/bin/python3 -m pip install --no-index --no-build-isolation --no-deps \
  --no-cache-dir --disable-pip-version-check --target "$PYTHONPATH" "$work/source"
check "as one for every system" grep -q '^Tag: py3-none-any' "$PYTHONPATH"/sluice_agent-*.dist-info/WHEEL

start_dev 8443 tls
start_peer
client_file python g
both_ways python "${python_agent[@]}"

start proxy "${python_agent[@]}" proxy 8443
wait_for logged proxy listening
asks() { env "$@" /usr/bin/python3 -m sluice "$work/python.agent" @c/echo hello; }
is "it leaves the proxy alone for a host in NO_PROXY" \
  "$(asks HTTPS_PROXY=http://127.0.0.1:3128 NO_PROXY=127.0.0.1) $(grep -c CONNECT "$work/proxy.log")" 'hello 0'
is "otherwise it goes through HTTPS_PROXY" "$(asks HTTPS_PROXY=http://127.0.0.1:3128)" hello
check "which is asked for a tunnel" logged proxy '^CONNECT 127.0.0.1:8443 '
check "a gateway whose certificate is not trusted is not used" grep -E 'certificate verify failed|in time' \
  <(SSL_CERT_FILE=/dev/null /usr/bin/python3 -c 'import sluice, sys
sluice.sync.Agent(sys.argv[1], open_timeout_ms=1000)' "$work/python.agent" 2>&1)
finish
