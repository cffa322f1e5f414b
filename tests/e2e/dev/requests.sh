#!/usr/bin/env bash
# A command for `sluice dev --`: asks @dev/echo in five ways, by the variables alone, and prints the replies.
#   requests.sh FOLDER      with the program ask-c, and a node_modules that has sluice-agent
set -euo pipefail
cd "$1"
post() { curl -fsS -m 60 --noproxy '*' -H "Authorization: Bearer $SLUICE_PASS" "$@"; }

printf C | ./ask-c
python3 -B -c 'import sluice
with sluice.sync.Agent() as agent:
    print(agent.request("@dev/echo", "Python", timeout=60).text)'
node --input-type=module --eval 'import {connect} from "sluice-agent";
  const agent = await connect();
  console.log((await agent.request("@dev/echo", "TypeScript")).text);
  await agent.close();'
post -w '\n' -d curl "$SLUICE_URL/any/dev/echo"
post -H 'Content-Type: application/json' -d '{"jsonrpc": "2.0", "id": 1, "method": "tools/call",
  "params": {"name": "ask", "arguments": {"to": "dev/echo", "text": "MCP"}}}' "$SLUICE_URL/mcp" |
  python3 -c 'import json, sys; print(json.load(sys.stdin)["result"]["content"][0]["text"])'
