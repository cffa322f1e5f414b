#!/usr/bin/env bash
# One program has three failing tools. One waits for a failing service, one has only submitted jobs to that service, and
# one calls nothing. Only the first is affected, so the other two keep their alerts.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"

SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1 SLUICE_AGENT_LIBRARY
start dev "$sluice" dev --dir "$work/dev"
eval "$("$sluice" dev --dir "$work/dev" --env --timeout 60)"
cd "$work"
cat >orders.py <<'PYTHON'
import sluice
app = sluice.App()
@app.serve("orders/show", tool=True)
async def show() -> str: raise ConnectionError("the database is down")
@app.serve("orders/refund", tool=True)
async def refund() -> str:
    await app.agent.submit("@pay", "7")
    raise ConnectionError("the database is down")
@app.serve("shop/buy", tool=True)
async def buy() -> str: return (await app.agent.request("@pay", "7")).text
PYTHON
cat >pay.py <<'PYTHON'
import sluice
app = sluice.App()
@app.serve("pay")
async def pay(order: str) -> str: raise RuntimeError("the card processor is down")
PYTHON
for app in orders pay; do
  pass=$("$sluice" dev --dir "$work/dev" --env --json --name "acme/prod/$app" | query .SLUICE_PASS)
  start "$app" env "SLUICE_PASS=$pass" /usr/bin/python3 -m sluice run "$app:app"
done
for capability in mcp/orders mcp/shop pay; do wait_for "$sluice" agent resolve "$capability"; done

# Calls each tool, and then prints the cause of each service with ten errors.
verdicts() {
  local tool
  for tool in orders/show orders/refund shop/buy; do
    curl -sS -m 60 -o /dev/null -H "Authorization: Bearer $SLUICE_PASS" "$SLUICE_URL/mcp/${tool%/*}" \
      --json "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"tools/call\", \"params\": {\"name\": \"${tool#*/}\"}}"
  done
  "$sluice" status >/dev/null # This query finds the causes.
  "$sluice" --json service list |
    query '[.services[] | select(.health == "failing" and .recent.errors >= 10) | "\(.name):\(.affected_by)"] |
      sort | join(" ")'
}
becomes "only the tool that waits, and its server, are affected" \
  'mcp/orders: mcp/shop:pay orders/refund: orders/show: pay: shop/buy:pay' verdicts
finish
