# shellcheck shell=bash
# shellcheck disable=SC2154  # source_root: of netns.sh
# What a user does in the trials of packages and image: copy lines from the manual, and call a tool.

manual=$source_root/config/manual

# block PAGE PATTERN: prints the first block of code that matches.
block() {
  awk -v pattern="$2" '/^```/ { if (inside && text ~ pattern) { printf "%s", text; found = 1; exit }
    inside = !inside; text = ""; next } inside { text = text $0 "\n" } END { exit !found }' "$manual/$1"
}

# shout URL PASS: prints what the tool of example-mcp-server, which a bridge offers as "demo", makes of "hello".
shout() {
  curl -sS --noproxy '*' -H "Authorization: Bearer $2" -H 'Accept: application/json, text/event-stream' \
    --json '{"jsonrpc": "2.0", "id": 1, "method": "tools/call",
             "params": {"name": "demo__shout", "arguments": {"text": "hello"}}}' "$1/mcp" |
    sed 's/^data: //; /^event:/d' | query '.result.content[0].text'
}
shouts() { [ "$(shout "$@")" = HELLO ]; }
