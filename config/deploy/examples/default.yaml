# Configuration of a Sluice router. See sluice.yaml(5) for the meaning of each key.
# Check it with:  sluice config check /etc/sluice/sluice.yaml
# Keys that are left out have their default; `sluice config show` prints all of them.

router:
  # name: router-a                # default: the host's name
  message-port: 7600

dataplane:
  # Each core runs one worker. Choose cores on the NUMA node of the NICs, and keep all other
  # programs off them (isolcpus, nohz_full).
  workers: [2, 3]
  # manager-core: 1
  idle: poll                      # poll: lowest delay; adaptive: shares the machine
  huge-pages: on                  # `sluice setup` reserves them
  memory-mb: auto                 # on each NUMA node
  mbufs: auto                     # on each NUMA node
  routes: 1048576
  # eal-args: [--log-level=pmd:info]

ports:
  # A device is a card's PCI address or its Linux name. `sluice setup` takes these cards and the huge pages.
  - name: agents
    device: 0000:3b:00.0
    role: edge                    # agents attach here: source guard and tenants apply
    descriptors: 2048
    # vlan: 100
    addresses: [10.0.0.1/24, "fd00::1/64"]
  - name: core
    device: 0000:3b:00.1
    role: trunk                   # other routers attach here
    descriptors: 2048
    addresses: [192.0.2.1/24]

hold:
  total: 32768                    # messages that may wait for agents not yet known

# Tenants decide which agents may send to each other. Agents register with tokens made from their tenant's key.
tenants: []
#  - id: 1
#    name: research
#    token-key-file: research.key   # from: openssl rand -hex 32
#    allow: [{tenant: 2, capabilities: ['translate/**']}]   # may address agents of tenant 2
#    rate: 1000000                  # messages/s
#  - id: 2
#    name: tools
#    token-key-file: tools.key

# Agents that do not register themselves. For a very large number of them, use agents-file.
agents: []
#  - name: example/prod/translator/1
#    tenant: 2
#    endpoint: 10.0.0.20:7600
#    capabilities: [translate/en/fr]

# Routers outside the cluster, and the agents behind them.
peers: []
#  - name: router-b
#    address: 192.0.2.2
#    agents-file: router-b.agents

registration:
  require-token: true

# Data that survives a restart: registered agents with their leases, agents and peers added with commands.
store:
  fsync: each                     # each: before the agent gets its reply; interval; never
  # directory: /var/lib/sluice/store
  # agents: 50000000              # may exceed dataplane.routes: the rest is in route images

# Routers that find one another and share their agents. Written by: sluice cluster init, sluice cluster join.
# cluster:
#   bind: 0.0.0.0                 # ports 7946 (UDP and TCP) and 7601 (TCP)
#   join: [router-b, 192.0.2.2]   # or one name that stands for all
#   keys-file: /var/lib/sluice/cluster.keys   # from: sluice cluster init

# api:
#   group: sluice                 # its members may use the sluice command
#   secrets-need-root: true       # but get no tokens, keys or payloads

metrics:
  listen: 127.0.0.1:9464

log:
  level: info
