"""Agent cards: the JSON in which an A2A agent describes itself, with the addresses at which it is reached."""

from typing import Any

from . import version

PATHS = ("/.well-known/agent-card.json", "/.well-known/agent.json")  # the second one until A2A 0.2


def _for_json_rpc(interfaces: object, binding: str) -> list[dict[str, Any]]:
    entries = interfaces if isinstance(interfaces, list) else []
    return [entry for entry in entries if isinstance(entry, dict) and entry.get(binding, "JSONRPC") == "JSONRPC"]


def endpoints(card: dict[str, Any], number: int) -> list[str]:
    """Returns the addresses for JSON-RPC, first those for this version of A2A."""
    interfaces = _for_json_rpc(card.get("supportedInterfaces"), "protocolBinding")
    interfaces += _for_json_rpc([card], "preferredTransport")
    interfaces += _for_json_rpc(card.get("additionalInterfaces"), "transport")
    interfaces.sort(key=lambda entry: version.number_of(str(entry.get("protocolVersion"))) != (number or version.V0_3))
    return [entry["url"] for entry in interfaces if isinstance(entry.get("url"), str)]


def with_address(card: dict[str, Any], address: str) -> dict[str, Any]:
    """Returns the card for clients of the bridge. It passes only JSON-RPC, so other transports are left out, and so are
    signatures, which would be wrong."""
    changed = {name: value for name, value in card.items() if name != "signatures"}
    if "supportedInterfaces" in card:  # since A2A 1.0
        changed["supportedInterfaces"] = [entry | {"url": address}
                                          for entry in _for_json_rpc(card["supportedInterfaces"], "protocolBinding")]
    if "url" in card or "supportedInterfaces" not in card:
        changed["url"] = address
    if "preferredTransport" in card:
        changed["preferredTransport"] = "JSONRPC"
    if "additionalInterfaces" in card:
        changed["additionalInterfaces"] = [{"url": address, "transport": "JSONRPC"}]
    return changed
