# A router for development, an agent that answers, and an MCP server behind a bridge: docker compose up --wait
# The router puts its socket and the credentials file dev.agent on a volume, so the agents need no network.
name: sluice

x-confined: &confined
  image: sluice
  pull_policy: never
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  volumes: ["share:/share"]

x-agent: &agent
  <<: *confined
  depends_on:
    router: {condition: service_healthy}
  network_mode: none
  # The image's check asks a router.
  healthcheck: {disable: true}
  restart: on-failure
  # An agent takes up to 20 s to finish its work.
  stop_grace_period: 30s

services:
  router:
    <<: *confined
    command: [dev, --listen, "0.0.0.0:7680", --share, /share]
    ports: ["127.0.0.1:7680:7680"]

  echo:
    <<: *agent
    entrypoint: [python3, /usr/share/doc/libsluice-dev/examples/echo.py, /share/dev.agent]

  tools:
    <<: *agent
    entrypoint: [sluice-bridge, /share/dev.agent, --mcp, demo, --, /usr/share/sluice-bridge/example-mcp-server]

volumes:
  share:
