#!/usr/bin/env bash
# The install lines and first examples of README.md, config/manual/services/python.md and services/typescript.md, as
# they are written, under `sluice dev` and without the C library.
# shellcheck disable=SC2317  # functions are called by name
modules=$("$(dirname "$0")/../../../scripts/npm-modules" "$(dirname "$0")/../../support/npm") || exit 1
# shellcheck source=tests/e2e/sdk/user.sh
. "$(dirname "$0")/user.sh"

for page in services/python.md services/typescript.md; do
  take_blocks "$page"
  for block in "${blocks[@]}"; do save "$block" || true; done
done

# The packages as they are in this tree, committed or not.
export CLONE=$work/clone REPOSITORY=file://$work/clone
mkdir "$CLONE"
(cd "$source_root" && cp -r --parents include/sdk/python include/sdk/typescript/{*.json,src} "$CLONE")
git -C "$CLONE" init --quiet
git -C "$CLONE" add .
git -C "$CLONE" -c user.name=test -c user.email=test@example.com commit --quiet --no-gpg-sign --message test

# In place of the registries: Debian's wheels and modules, and the pinned compiler.
cp -a "$compiler_modules" "$CLONE/include/sdk/typescript"
export PIP_NO_INDEX=1 PIP_FIND_LINKS=/usr/share/python-wheels PIP_NO_CACHE_DIR=1 npm_config_offline=true
python3 -m venv --system-site-packages --without-pip "$work/venv"
export PATH=$work/venv/bin:$PATH
pip() { python3 -m pip "$@"; }

check "the line for pip installs the package" eval "$(line_of services/python.md '^pip install')"
check "in the virtual environment" grep "^$work/venv/" <(python3 -c 'import sluice; print(sluice.__file__)')
echo '{"private": true}' >package.json
check "the line for npm installs the package" eval "$(line_of services/typescript.md '^npm install')"
rm -rf "$CLONE"

start dev bash -c "exec $(line_of services/python.md '^sluice dev$')"
sluice dev --env --timeout 60 >/dev/null
eval "$(line_of services/python.md '^eval ')"
is "both pages take the variables in the same way" \
  "$(line_of services/typescript.md '^eval ')" "$(line_of services/python.md '^eval ')"

eval "$(line_of services/python.md '^python3 translate')" >"$work/translate.log" 2>&1
pid_of[translate]=$!
wait_for sluice agent resolve translate/en-fr
is "the command asks the agent in Python" "$(eval "$(line_of services/python.md '^sluice ask')")" Bonjour
is "and so does Python" "$(python3 ask.py)" Bonjour
start shout python3 shout.py
is "also without asyncio" "$(sluice ask @shout --data 'Good morning' --wait 60)" BONJOUR
start llm python3 -m sluice run llm:app
wait_for sluice agent resolve llm/chat/completions
is "a request like that of an OpenAI client receives events" \
  "$(curl -sSH "Authorization: Bearer $SLUICE_PASS" --json '{"messages": [], "stream": true}' \
    "$SLUICE_URL/any/llm/chat/completions" | sed -n 's/^data: {/{/p' | jq -j '.choices[0].delta.content')" 'Hello there'
stop llm

ln -s "$modules"/{zod,@modelcontextprotocol} node_modules
start shop node shop.mjs
wait_for sluice agent resolve orders/price
price=$(line_of services/typescript.md '^curl')
is "a typed function in Node.js answers curl" "$(eval "$price")" '{"total":6}'
check "and names an invalid field" grep -z 'count: .*400$' <(eval "${price/2/0} -w '%{http_code}'")
stop shop
cp "$source_root/tests/e2e/sdk/typed_tools.mjs" .
check "typed tools work with the official MCP clients, and drain on SIGTERM" timeout 200 node typed_tools.mjs

start upper node upper.mjs
check "the agent in Node.js asks" wait_for logged upper '^Good morning$'
is "and answers" "$(sluice ask @web/upper --data hello)" HELLO
stop upper
is "and ends after SIGTERM" "$exit_status" 0

take_blocks README.md "$source_root/README.md"
save "$work"/README.md/*.python
start greet bash -c "exec $(line_of README.md '^sluice run ' | sed 's/&.*//')"
wait_for sluice agent resolve greet
is "the README's agent answers the command" "$(eval "$(line_of README.md '^sluice ask')")" 'Hello, Ada'
finish
