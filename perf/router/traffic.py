"""The kinds of traffic that router_bench.py measures: how the router is set up for each, and which messages it gets."""
import contextlib
import dataclasses
import ipaddress
import math
import pathlib
from typing import Any, TextIO

import captures
import content_rules

IPV4 = ("10.1.0.1/16",), ("10.2.0.1/16",)
IPV6 = ("fd00:1::1/64",), ("fd00:2::1/64",)
SECOND_ADDRESS = "10.9.0.1"
ROUTERS = 8  # behind a trunk
AGENTS_PER_HOST = 64_000  # as in 'sluice loadtest'
CAPABILITIES = 1000
MANY_AGENTS = 1_000_000  # more are routed by a route image
MOST_OF_FLEET = 131_072  # messages, each of which needs a buffer


@dataclasses.dataclass(frozen=True)
class Traffic:
    """Each pair is for the port on which messages arrive, and the one through which they leave."""

    name: str
    help: str
    addresses: tuple[tuple[str, ...], tuple[str, ...]] = IPV4
    vlans: tuple[int, int] = (0, 0)
    trunk: str = ""  # "from" or "to": the senders or the agents are behind other routers
    rate: int = 0  # of the tenant
    both_families: bool = False
    capabilities: bool = False
    uplinks: bool = False
    messages: tuple[str, ...] = ()  # options of 'sluice loadtest pcap'
    to_everybody: bool = False
    calls: bool = False
    rules: int | None = None  # The tenant has this many content rules, and the messages have payloads.

    def senders(self, agents: int, wanted: int) -> int:
        return max(wanted, min(agents, MOST_OF_FLEET) // 2) if self.to_everybody else wanted

    def count(self, agents: int, senders: int) -> int:
        """Returns the number of different messages: at least one for each sender, and more for more agents."""
        if self.to_everybody:
            return max(min(agents, MOST_OF_FLEET), senders)
        return max(4096 if agents <= MANY_AGENTS else 65536, 1 << (senders - 1).bit_length())

    def frames(self, capture: pathlib.Path, listed: pathlib.Path) -> list[bytes]:
        """Returns the frames for the router, from what 'sluice loadtest' has written."""
        frames = captures.read(capture)
        if self.calls:
            return list(captures.calls(frames, captures.members(listed)))
        if self.rules is not None:
            return content_rules.with_payloads(frames, self.rules)
        return captures.shuffled(frames) if self.to_everybody else frames

    def compared_with(self) -> str:
        """Returns the name of the traffic whose frames dpdk-testpmd gets for the comparison."""
        return self.name if self.to_everybody or self.calls else REFERENCE.name

    def fleet(self, agents: int, senders: int) -> list[str]:
        """Returns the options for all commands of 'sluice loadtest'."""
        words = ["--agents", str(agents), "--senders", str(max(senders, 2) if self.both_families else senders)]
        if self.both_families:
            words += ["--family", "both"]
        if self.capabilities:
            words += ["--capabilities", str(min(CAPABILITIES, agents))]
        if self.trunk == "from":
            words += ["--sender-hosts", str(ROUTERS)]
        if self.trunk == "to":
            words += ["--hosts", str(max(ROUTERS, math.ceil(agents / AGENTS_PER_HOST)))]
        return words

    def port(self, side: int, guard: bool) -> dict[str, object]:
        """Returns the keys of a port's configuration that depend on the traffic. Trunks have no source guard."""
        trunk = self.trunk == ("from", "to")[side]
        return {"addresses": self.addresses[side], "vlan": self.vlans[side], "role": "trunk" if trunk else "edge",
                "source-guard": guard and not trunk}

    def routed(self, config: dict[str, Any]) -> dict[str, Any]:
        """Returns the configuration of the router. With uplinks, the subnets for which 'sluice loadtest' has planned
        move behind gateways, and the address to which the messages go leaves its port."""
        if not self.uplinks:
            return config
        ports = [*config["ports"], config["ports"][1] | {"name": "out2", "device": "net_null1,no-rx=1"}]
        gateways = [f"10.200.{number}.0" for number in range(len(ports))]
        ports = [port | {"addresses": [f"10.200.{number}.1/31"],
                         "neighbors": [{"hosts": f"{gateways[number]}/32", "mac": f"02:00:00:00:01:0{number}"}]}
                 for number, port in enumerate(ports)]
        routes = [{"to": str(ipaddress.ip_interface(IPV4[side][0]).network), "via": gateways[side:side + 2]}
                  for side in (0, 1)]
        return config | {"router": config["router"] | {"service-addresses": [SECOND_ADDRESS]}, "ports": ports,
                         "routes": routes}

    def agents(self, listed: pathlib.Path, folder: pathlib.Path) -> dict[str, object]:
        """Returns the keys of the configuration for the agents that 'sluice loadtest agents' has listed.

        Each host behind a trunk becomes a peer, with a file of its agents in `folder`.
        """
        if not self.trunk:
            return {"agents-file": str(listed)}
        network = self.addresses[self.trunk == "to"][0].rsplit(".", 2)[0] + "."
        files: dict[str, TextIO] = {}
        with contextlib.ExitStack() as stack, listed.open(encoding="utf-8") as lines:
            own = stack.enter_context((folder / "own").open("w", encoding="utf-8"))
            for line in lines:
                agent, tenant, endpoint = line.split()
                host = endpoint.partition(":")[0]
                if not host.startswith(network):
                    own.write(line)
                    continue
                if host not in files:
                    files[host] = stack.enter_context((folder / host).open("w", encoding="utf-8"))
                files[host].write(f"{agent} {tenant}\n")
        peers = [{"name": f"router-{number}", "address": host, "agents-file": file.name}
                 for number, (host, file) in enumerate(files.items())]
        return {"agents-file": own.name, "peers": peers}


REFERENCE = Traffic("ipv4", "untagged IPv4 without UDP checksums, to the port's first address")
KINDS = (
    REFERENCE,
    Traffic("vlan", "a VLAN on both ports", vlans=(10, 20)),
    Traffic("ipv6", "IPv6 on both ports", addresses=IPV6),
    Traffic("ipv6-vlan", "IPv6 and a VLAN on both ports", addresses=IPV6, vlans=(10, 20)),
    Traffic("second-address", "to the port's second address", addresses=((*IPV4[0], f"{SECOND_ADDRESS}/24"), IPV4[1]),
            messages=("--address", SECOND_ADDRESS)),
    Traffic("uplinks", "service address and two uplinks: equal routes to senders and agents", uplinks=True,
            addresses=((*IPV4[0], f"{SECOND_ADDRESS}/24"), IPV4[1]), messages=("--address", SECOND_ADDRESS)),
    Traffic("rate", "the tenant has a rate, which it does not reach", rate=1_000_000_000),
    Traffic("mixed", "half IPv4 and half IPv6 at random, and 2 % ARP requests and heartbeats",
            addresses=(IPV4[0] + IPV6[0], IPV4[1] + IPV6[1]), both_families=True, messages=("--other", "2")),
    Traffic("convert", "tagged IPv4 with UDP checksums to untagged IPv6", addresses=(IPV4[0], IPV6[1]), vlans=(10, 0),
            messages=("--checksums",)),
    Traffic("trunk", f"direction=from: from {ROUTERS} other routers on a trunk to agents", trunk="from"),
    Traffic("trunk", f"direction=to: from agents to {ROUTERS} other routers on a trunk", trunk="to"),
    Traffic("capability", f"to {CAPABILITIES} capabilities, whose members take turns", capabilities=True),
    Traffic("general", "echo requests between agents, which take the general path", messages=("--type", "echo")),
    Traffic("library", "data as the agents' library sends it", messages=("--type", "library")),
    Traffic("fleet", f"to each agent (at most {MOST_OF_FLEET}), from half as many senders: look-ups miss the caches",
            to_everybody=True),
    Traffic("calls", "the datagrams of calls by name and to capabilities, and heartbeats", capabilities=True,
            calls=True, messages=("--type", "library")),
    *(Traffic("rules", f"rules={count}: {content_rules.PAYLOAD_BYTES} bytes of payload, and {count} content rules",
              rules=count) for count in (0, 100, 1000)),
)


def kinds_named(names: str) -> list[Traffic]:
    """Returns the kinds in a list such as "vlan,trunk", and the reference. Raises ValueError for an unknown name."""
    known = list(dict.fromkeys(kind.name for kind in KINDS))
    wanted = names.split(",")
    for name in wanted:
        if name not in known:
            raise ValueError(f"there is no traffic '{name}'; the kinds are {', '.join(known)}")
    return [kind for kind in KINDS if kind is REFERENCE or kind.name in wanted]
