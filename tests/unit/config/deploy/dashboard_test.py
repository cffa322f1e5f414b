"""The stacked panels of grafana-services.json count each tool call once: dashboard_test.py SOURCE PROMTOOL."""

import json
import pathlib
import subprocess
import sys
import tempfile

SOURCE, PROMTOOL = pathlib.Path(sys.argv[1]), sys.argv[2]
PANELS = json.loads((SOURCE / "config/deploy/monitoring/grafana-services.json").read_text(encoding="utf-8"))["panels"]

# Tenant, service, calls per second, those of each tool, and the rate that the panel should show.
ROWS = [
    (1, "shop/price", 12, {}, 12),  # It also has two direct calls.
    (1, "shop/cart/item/add", 4, {}, 4),
    (1, "shop/cart_item/add", 3, {}, 3),  # It is not a tool, but would have the same name.
    (1, "shop", 2, {}, 2),
    (1, "deep/a/b/c/d/e/f/g", 2, {}, 2),
    (1, "mcp/deep", 3, {"a_b_c_d_e_f_g": 2}, 1),
    (1, "mcp/shop", 17, {"price": 10, "cart_item_add": 4, "shop": 2}, 1),  # One request is not a tool call.
    (2, "mcp/shop", 5, {"price": 5}, 5),  # This is a bridge in another tenant.
    (1, "files/index", 7, {}, 7),
    (1, "mcp/files", 6, {"read": 6}, 6),  # This bridge is not related to files/index.
    (1, "desk/ask", 1, {}, 1),
    (1, "mcp/desk", 9, {"ask": 9}, 8),  # Most of its calls did not go to the function.
]


def case(title, metric, label):
    """Returns a test for promtool. `label` is the further label that the panel shows, if any."""
    def series(name, tenant, service, rate, tool=""):
        return {"series": f'sluice_service_{name}{{job="r", kind="capability", tenant="{tenant}", '
                          f'service="{service}", {tool}{label}}}', "values": f"0+{rate * 64}x4"}

    given = [series(metric, tenant, service, rate) for tenant, service, rate, _, _ in ROWS]
    given += [series("tool_" + metric, tenant, service, rate, f'tool="{tool}", ')
              for tenant, service, _, tools, _ in ROWS for tool, rate in tools.items()]
    query = next(panel for panel in PANELS if panel["title"] == title)["targets"][0]["expr"]
    query = query.replace("$__rate_interval", "128s")
    for variable in ("$job", "$tenant", "$service"):
        query = query.replace(variable, ".*")
    expected = [{"labels": f'{{tenant="{tenant}", service="{service}", {label}}}', "value": shown}
                for tenant, service, _, _, shown in ROWS]
    return {"interval": "64s", "input_series": given,
            "promql_expr_test": [{"expr": query, "eval_time": "256s", "exp_samples": expected}]}


with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
    json.dump({"tests": [case("Calls", "calls_total", ""),
                         case("Failures, by reason", "failed_calls_total", 'reason="tool_error"')]}, file)
    file.flush()
    sys.exit(subprocess.run([PROMTOOL, "test", "rules", file.name], check=False).returncode)
