// The table of the top-level help: one row for each noun of commands.cpp, grouped by task. A row
// must fit a line of 80 columns.
#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {
namespace {

constexpr Topic kTopics[] = {
    {"Set up", "setup", "set up this machine as a router: NICs, cores, memory"},
    {"Set up", "dev", "run a development router, without root or a NIC"},
    {"Set up", "config", "show, change, commit and roll back the configuration"},
    {"Set up", "gateway", "configure the HTTP, WebSocket and MCP gateway"},
    {"Monitor", "status", "show the router's health and state"},
    {"Monitor", "console", "serve the read-only web console"},
    {"Monitor", "service", "show call rates, errors and latency per service"},
    {"Monitor", "stats", "show port and worker counters"},
    {"Debug", "doctor", "check the host and the router, and suggest fixes"},
    {"Debug", "drops", "show how many messages were dropped, and why"},
    {"Debug", "dead", "inspect and replay dead letters (undelivered messages)"},
    {"Debug", "trace", "trace messages through the routers"},
    {"Debug", "report", "write a diagnostic report for support"},
    {"Agents", "run", "serve a Python application"},
    {"Agents", "agent", "list, add, drain and delete agents"},
    {"Agents", "capability", "inspect and configure load balancing across replicas"},
    {"Agents", "selector", "manage content-based subscriptions, and publish"},
    {"Agents", "job", "submit, inspect, retry and cancel durable jobs"},
    {"Security", "pass", "create, renew and inspect passes (service credentials)"},
    {"Security", "revoke", "revoke passes or tokens on all routers"},
    {"Security", "revoked", "list revoked credentials"},
    {"Security", "tenant", "show tenants with their encryption, limits and usage"},
    {"Security", "rule", "list, check and test payload filtering rules"},
    {"Network", "port", "show, disable and enable ports, and capture packets"},
    {"Network", "route", "look up and count the routes to agents"},
    {"Network", "adjacency", "list next hops"},
    {"Network", "neighbor", "list ARP and IPv6 neighbour entries"},
    {"Cluster", "cluster", "create, join and check a cluster, and rotate its keys"},
    {"Cluster", "node", "list, drain and remove cluster nodes"},
    {"Cluster", "peer", "manage statically configured peer routers"},
    {"Test", "ask", "send a request to an agent and print the reply"},
    {"Test", "answer", "run an agent that replies to every request"},
    {"Test", "ping", "measure the round-trip time to an agent"},
    {"Test", "send", "send messages at a fixed rate"},
    {"Test", "listen", "receive messages, and report loss and latency"},
    {"Test", "loadtest", "measure the router's throughput and latency"},
    {"Maintain", "backup", "back up the router to one file"},
    {"Maintain", "restore", "restore the router from a backup"},
    {"Maintain", "store", "inspect, repair and export the persistent store"},
    {"Maintain", "dataplane", "replace the running dataplane after an upgrade"},
    {"Other", "completion", "print the shell completion script"},
    {"Other", "version", "print the version"},
    {"Other", "help", "show help for a command; --all lists every command"},
};

}  // namespace

std::span<const Topic> topics() noexcept {
  return kTopics;
}

}  // namespace sluice::cli
