# shellcheck shell=bash
# Functions for scenarios with the console and a browser; include tests/e2e/router.sh first. Debian's Chromium is driven
# through ChromeDriver. Both run on the host "desk", like the console: a browser aborts its requests when an interface
# of its own host changes, and from there it can reach nothing else.
#
#   start_console r
#   start_browser
#   visit "$link"
#   check "the page says so" shows h1 'All is well'
#   stop_browser
# shellcheck disable=SC2016,SC2034,SC2154  # JavaScript; variables are for scenarios, and from router.sh

host desk
link=
session=

# start_console ROUTER [OPTION...]: sets $link. The array console_program is how the command is started.
console_program=("$sluice")
start_console() {
  local router=$1
  shift
  : >"$work/console.log"
  start_in desk console "${console_program[@]}" --socket "/run/$router/api.sock" console "$@"
  wait_for logged console '^http'
  link=$(grep '^http' "$work/console.log")
}

# drive METHOD PATH [JSON]: a command of WebDriver for the session; prints its value, as JSON unless it is a text.
drive() {
  in_host desk curl --silent --show-error --noproxy '*' --max-time 100 --request "$1" ${3:+--data "$3"} \
    "http://127.0.0.1:9515/session$session$2" |
    jq -rc '.value | if type == "object" and has("error") then .message + "\n" | halt_error else . end'
}

# start_browser [OPTION OF CHROMIUM...]
# shellcheck disable=SC2120
start_browser() {
  local chromium options=(--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking
    --disable-component-update --disable-sync --no-proxy-server --disable-dev-shm-usage --hide-scrollbars
    '--window-size=1440,900' --user-data-dir=/run/browser/profile "$@")
  [ "$(id -u)" -ne 0 ] || options+=(--no-sandbox)
  chromium=$(command -v chromium) || bail "chromium is not on PATH; run scripts/install-deps test-all"
  mkdir -p /run/browser
  start_in desk driver env HOME=/run/browser TMPDIR=/run/browser chromedriver --port=9515
  wait_for logged driver 'started successfully'
  session=/$(drive POST '' "$(jq -nc --arg binary "$chromium" '{capabilities: {alwaysMatch: {
    "goog:chromeOptions": {binary: $binary, args: $ARGS.positional}, timeouts: {script: 90000},
    "goog:loggingPrefs": {browser: "ALL", performance: "ALL"}}}}' --args -- "${options[@]}")" | jq -r .sessionId)
}

stop_browser() {
  drive DELETE '' >/dev/null
  stop driver
}

visit() { drive POST /url "{\"url\": \"$1\"}" >/dev/null; }
view() { visit "${link%%#*}#/$1"; }

# in_page SCRIPT [TEXT...]: runs the body of a function with these arguments, and prints what it returns or promises.
in_page() { drive POST /execute/sync "$(jq -nc --arg script "$1" '{script: $script, args: $ARGS.positional}' \
  --args -- "${@:2}")"; }

# shows SELECTOR TEXT...: waits until one such element is visible and has all these texts. After a slow query, a view
# rests for up to 30 s.
shows() {
  in_page 'const [selector, ...texts] = arguments;
    const end = performance.now() + '"${patience_ms:-60000}"';
    const seen = () => [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility())
      .map((one) => one.textContent);
    return new Promise((resolve, reject) => (function look() {
      if (seen().some((all) => texts.every((text) => all.includes(text)))) resolve(true);
      else if (performance.now() < end) setTimeout(look, 25);
      else reject(new Error(`${selector} has only: ${seen().join(" | ")}`));
    })());' "$@"
}

# shows_afar SELECTOR TEXT...: for a view that asks the other routers only once. They have 100 ms for their answer, so
# this opens the view anew until they have been in time.
shows_afar() { wait_for shows_or_reopens "$@"; }
shows_or_reopens() { patience_ms=10000 shows "$@" || { in_page 'dispatchEvent(new Event("hashchange"))' && false; }; }

# press KEYS: on the keyboard, one character after the other; \t is Tab and \n is Enter.
press() {
  drive POST /actions "$(jq -nc --arg keys "$1" '{actions: [{type: "key", id: "keyboard", actions: [
    $keys | gsub("\\\\t"; "\ue004") | gsub("\\\\n"; "\ue007") | split("")[] |
    {type: "keyDown", value: .}, {type: "keyUp", value: .}]}]}')" >/dev/null
}

# screen WIDTH HEIGHT light|dark
screen() {
  drive POST /goog/cdp/execute '{"cmd": "Emulation.setDeviceMetricsOverride",
    "params": {"width": '"$1"', "height": '"$2"', "deviceScaleFactor": 1, "mobile": false}}' >/dev/null
  drive POST /goog/cdp/execute '{"cmd": "Emulation.setEmulatedMedia",
    "params": {"features": [{"name": "prefers-color-scheme", "value": "'"$3"'"}]}}' >/dev/null
}

# Both print what has happened since their last call.
browser_errors() { drive POST /se/log '{"type": "browser"}' | jq -r '.[] | select(.level == "SEVERE") | .message'; }
# The hosts that pages have sent requests to; the browser's own pages (chrome:, data:) have none.
hosts_asked() {
  drive POST /se/log '{"type": "performance"}' | jq -r '[.[].message | select(contains("\"Network.requestWillBeSent\""))
    | fromjson.message.params.request.url | select(test("^(http|ws)")) | split("/")[2]] | unique | join(" ")'
}
