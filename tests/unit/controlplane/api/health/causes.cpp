#include "tests/unit/controlplane/api/health/causes.hpp"

#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::health {
namespace toy {
namespace {

constexpr std::uint64_t kDayS = 86'400;
constexpr std::uint64_t kNowS = 20'000 * kDayS;

void fill_dataplane(api::DataplaneStatus& dataplane) {
  dataplane.add_workers()->set_core(1);
  auto& tables = *dataplane.mutable_tables();
  tables.set_routes(79);
  tables.set_routes_capacity(100);
  tables.set_mbufs(1000);
  for (const char* name : {"agents", "uplink"}) {
    auto& port = *dataplane.add_ports();
    port.set_name(name);
    port.set_link_up(true);
    port.set_host_interface(std::string("sl-") + name);
    port.set_host_ifindex(7);
  }
  for (const auto& [device, state] :
       {std::pair{"card0", "active"}, std::pair{"card1", "standby"}}) {
    auto& member = *dataplane.mutable_ports(1)->mutable_bond()->add_members();
    member.set_device(device);
    member.set_state(state);
  }
}

api::ServiceRow& add_service(ToyRouter& router, api::ServiceHealth health, const char* problem) {
  api::ServiceRow& service = *router.facts.troubled_services.add_services();
  service.set_tenant(1);
  service.set_name("orders/price");
  service.set_health(health);
  service.set_problem(problem);
  service.add_callers()->set_name("a/b/shop");
  service.mutable_callers(0)->set_failed(9);
  return service;
}

}  // namespace
}  // namespace toy

// Everything is just below its limit.
void ToyRouter::heal() {
  Trends recent = std::move(facts.recent);
  facts = {};
  facts.recent = std::move(recent);
  api::StatusReply& status = facts.status;
  status.set_now_ns(toy::kNowS * kNsPerSecond);
  status.mutable_link()->set_state(api::LINK_READY);
  status.mutable_link()->set_state_since_ns(60 * kNsPerSecond);
  toy::fill_dataplane(dataplane());
  status.add_disks()->set_use("store");
  status.mutable_disks(0)->set_total_bytes(std::uint64_t{100} << 30);
  status.mutable_disks(0)->set_free_bytes(std::uint64_t{1} << 30);
  status.mutable_registry()->set_agents(79);
  status.mutable_registry()->set_agents_limit(100);
  status.mutable_cluster()->set_routers(1);
  facts.disk_waits = {{"store", "/var/lib/sluice", 4 * kNsPerSecond}};
  facts.disks = {{{}, 1000, 1'000'000}};
  facts.logs = {{"dataplane", 4 * kNsPerSecond}};
  facts.local_ports = {{"local", 63, 64}};
  facts.drop_kinds = {{"too_big", "too large", "send smaller messages"}};
  facts.gateway_ports = {{"gateway", 1}};
  facts.gateways.emplace_back().port = "gateway";
  facts.gateways[0].is_attached = true;
  facts.gateways[0].certificate_ends_s = toy::kNowS + 2 * toy::kDayS;
  facts.gateways[0].certificate_lasts_s = 6 * toy::kDayS;
  facts.gateways[0].users_pass_ends_s = toy::kNowS + 15 * toy::kDayS;
  facts.gateways[0].users_pass_lasts_s = 90 * toy::kDayS;
  facts.gateways[0].limits = {{"agents", 89, 100}};
  facts.agent_units = {{"sluice-agent@files", true, "running", 9, 60 * kNsPerSecond},
                       {"sluice-agent@spare", false, "dead", 0, 0}};
  rates = {{"messages", 1000},   {"dropped/too_big", 10}, {"frames/agents", 1000},
           {"missed/agents", 1}, {"loops/1", 5000},       {"waited_ns/1", 50 * kNsPerMs}};
  conditions.clear();
}

void ToyRouter::pass(unsigned seconds) {
  for (unsigned second = 0; second < seconds; ++second) {
    for (const auto& [key, rate] : rates)
      counters_[key] += rate;
    Trends::Sample sample = conditions;
    sample.insert(counters_.begin(), counters_.end());
    facts.recent.add(sample);
  }
}

// NOLINTNEXTLINE(readability-function-size): a table
const std::vector<Cause>& all_causes() {
  using R = ToyRouter;
  using toy::kDayS;
  using toy::kNowS;
  static const std::vector<Cause> kCauses = {
      // The machine.
      {"store_failing", "No space",
       [](R& r) { r.facts.status.mutable_store()->set_error("No space"); }},
      {"store_incomplete", "2 agents",
       [](R& r) { r.facts.status.mutable_store()->set_not_restored(2); }},
      {"disk_hangs", "store has not answered for 5.00 s",
       [](R& r) { r.facts.disk_waits[0].waits_ns = 5 * kNsPerSecond; }},
      {"disk_slow", "writes take 400 ms", [](R& r) { r.facts.store_delay_ns = 400 * kNsPerMs; }},
      {"controlplane_slow", "pausing for 400 ms",
       [](R& r) { r.facts.control_delay_ns = r.facts.store_delay_ns = 400 * kNsPerMs; }},
      {"disk_full", "is full: 63.0 MiB",
       [](R& r) { r.facts.status.mutable_disks(0)->set_free_bytes(63 << 20); }},
      {"disk_nearly_full", "nearly full: 900 MiB",
       [](R& r) { r.facts.status.mutable_disks(0)->set_free_bytes(900 << 20); }},
      {"few_inodes", "999 more files", [](R& r) { r.facts.disks[0].free_inodes = 999; }},
      {"log_lines_lost", "dataplane cannot be written",
       [](R& r) { r.rates["log_lost/dataplane"] = 1; }},
      {"log_lines_lost", "blocked for 5.00 s",
       [](R& r) { r.facts.logs[0].waits_ns = 5 * kNsPerSecond; }},
      {"clock_stepped", "jumped 2 h ahead",
       [](R& r) {
         r.rates["wrong_times"] = r.rates["ended_passes"] = 1;
         r.facts.refusing_step_ns = 7200 * kNsPerSecond - 5;
         r.facts.agents_ahead_ns = -7'190'000'000'000;
       }},
      {"clocks_differ", "is 1 min behind",
       [](R& r) {
         r.rates["wrong_times"] = 1;
         r.facts.agents_ahead_ns = -60'000'000'000;
       }},
      {"configuration_invalid", "line 3", [](R& r) { r.facts.file_error = "line 3"; }},
      {"trial_overdue", "revision 7", [](R& r) { r.facts.overdue_trial = 7; }},
      {"old_program", "reinstalled", [](R& r) { r.facts.outdated = {"dataplane"}; }},
      // The network.
      {"interface_down", "sl-agents is down",
       [](R& r) {
         r.conditions["interface_down"] = 1;
         r.facts.interfaces_down = {{"agents", "sl-agents", ""}};
       }},
      {"interface_missing", "sl-agents", [](R& r) { r.port().set_host_ifindex(0); }},
      {"port_down", "no link",
       [](R& r) {
         r.port().set_link_up(false);
         r.facts.dead_next_hops = {{"agents", "", "10.0.0.254"}};
       }},
      {"member_unusable", "card1 has no link", [](R& r) { r.member().set_state("down"); }},
      {"member_flaps", "card1 keeps failing", [](R& r) { r.rates["failures/card1"] = 1; }},
      {"member_unusable", "card1 is not used", [](R& r) { r.member().set_state("stalled"); }},
      {"member_congested", "card0 is congested",
       [](R& r) {
         r.conditions["transmitter/uplink/0"] = 1;
         r.rates["unsent/uplink/0"] = 500;
       }},
      {"frames_missed", "card1 loses more than 0.1 % of its frames: they arrive damaged",
       [](R& r) { r.conditions["member_damaged/card1"] = 8; }},
      {"port_stuck", "on 1 of its 16 transmit queues, because the transmitter hangs",
       [](R& r) {
         r.port().set_tx_queues(16);
         r.conditions["transmitter/agents/0"] = 2;
         r.conditions["stalled_queues/agents/0"] = 1;
       }},
      {"port_stuck", "member card1 is stuck: it has a link, but sends nothing, because the link",
       [](R& r) { r.conditions["transmitter/uplink/1"] = 3; }},
      {"frames_missed", "0.2 %", [](R& r) { r.rates["missed/agents"] = 2; }},
      {"frames_missed", "0.2 % of its frames arrive damaged",
       [](R& r) { r.rates["missed/agents"] = r.rates["damaged/agents"] = 2; }},
      {"port_stuck", "sends nothing",
       [](R& r) {
         r.rates["sent/agents"] = 0;
         r.rates["queued/agents"] = r.rates["dropped/egress_full"] = 500;
         r.facts.drop_kinds = {{"egress_full", "full", "send less"}};
       }},
      {"port_stuck", "core 1",
       [](R& r) {
         r.rates["sent/agents/1"] = 0;
         r.rates["sent/agents"] = r.rates["queued/agents"] = r.rates["queued/agents/1"] = 500;
       }},
      {"nic_unresponsive", "not responding",
       [](R& r) { r.port().add_nics()->set_counters_age_ns(10 * kNsPerSecond); }},
      {"link_setting_refused", "fec: rs",
       [](R& r) { r.port().add_nics()->set_refused("fec: rs"); }},
      {"kernel_flooded", "700 frames", [](R& r) { r.rates["to_host_dropped/agents"] = 100; }},
      {"local_port_full", "64 programs", [](R& r) { r.facts.local_ports[0].used = 64; }},
      {"address_missing", "10.0.0.1/24",
       [](R& r) {
         r.conditions["address_missing"] = 1;
         r.facts.missing_addresses = {{"agents", "sl-agents", "10.0.0.1/24"}};
       }},
      {"next_hop_down", "10.0.0.254 at port uplink",
       [](R& r) { r.facts.dead_next_hops = {{"uplink", "", "10.0.0.254"}}; }},
      {"agents_without_route", "3 agents",
       [](R& r) {
         r.conditions["no_route"] = 1;
         r.facts.agents_without_route = 3;
       }},
      {"router_unreachable", "r2: it is dead",
       [](R& r) {
         r.facts.status.mutable_cluster()->add_unreachable("r2");
         r.facts.status.mutable_cluster()->add_obstacles("r2: it is dead");
         r.facts.silent_links = 1;
       }},
      {"cluster_obstacle", "its clock",
       [](R& r) { r.facts.status.mutable_cluster()->add_obstacles("r2: its clock is ahead"); }},
      {"link_silent", "1 link", [](R& r) { r.facts.silent_links = 1; }},
      // The programs beside the router.
      {"gateway_down", "no gateway is running on port gateway",
       [](R& r) {
         r.facts.gateway_ports[0].attached = 0;
         r.facts.gateways.clear();
       }},
      {"gateway_down", "is not attached",
       [](R& r) {
         r.facts.gateway_ports[0].attached = 0;
         r.facts.gateways[0].is_attached = false;
       }},
      {"gateway_hangs", "does not answer", [](R& r) { r.facts.gateways[0].is_silent = true; }},
      {"gateway_slow", "pausing for 400 ms",
       [](R& r) { r.facts.gateways[0].delay_ns = 400 * kNsPerMs; }},
      {"gateway_nearly_full", "90 % of limits.agents",
       [](R& r) { r.facts.gateways[0].limits[0].used = 90; }},
      {"gateway_files_bad", "line 2", [](R& r) { r.facts.gateway_file.error = "line 2"; }},
      {"gateway_files_bad", "no key", [](R& r) { r.facts.gateways[0].restart_error = "no key"; }},
      {"gateway_files_bad", "the old ones", [](R& r) { r.facts.gateways[0].reload_failed = true; }},
      {"users_pass_refused", "nobody can sign in",
       [](R& r) { r.facts.gateways[0].users_pass_is_refused = true; }},
      {"span_receiver_away", "calls are not affected",
       [](R& r) { r.facts.gateways[0].span_receiver_is_away = true; }},
      {"users_pass_expires", "pass for users expires in",
       [](R& r) { r.facts.gateways[0].users_pass_ends_s = kNowS + 13 * kDayS; }},
      {"gateway_pass_expired", "clients of 2 services",
       [](R& r) { r.facts.gateways[0].expired_pass_services = 2; }},
      {"issuer_keys_unusable", "no usable signing key",
       [](R& r) { r.facts.gateways[0].issuer_keys_are_unusable = true; }},
      {"issuer_away", "nobody can sign in",
       [](R& r) { r.facts.gateways[0].issuer_is_away = true; }},
      {"issuer_away", "for a day",
       [](R& r) {
         r.facts.gateways[0].issuer_is_away = true;
         r.facts.gateways[0].issuer_keys = 2;
       }},
      {"certificate_ended", "expired 1 d ago",
       [](R& r) { r.facts.gateways[0].certificate_ends_s = kNowS - kDayS; }},
      {"certificate_refused", "not for the host",
       [](R& r) { r.facts.gateways[0].certificate_is_foreign = true; }},
      {"certificate_refused", "valid only in 1 d",
       [](R& r) { r.facts.gateways[0].certificate_ends_s = kNowS + 7 * kDayS; }},
      {"certificate_ends", "expires in 1 d",
       [](R& r) { r.facts.gateways[0].certificate_ends_s = kNowS + kDayS; }},
      {"agent_unit_down", "keeps exiting", [](R& r) { r.facts.agent_units[0].runs_ns = 1; }},
      {"agent_unit_down", "is not running", [](R& r) { r.facts.agent_units[1].is_enabled = true; }},
      // Agents.
      {"agents_full", "limit of 100",
       [](R& r) { r.facts.status.mutable_registry()->set_agents(100); }},
      {"near_limit", "95 of 100", [](R& r) { r.facts.status.mutable_registry()->set_agents(95); }},
      {"near_capacity", "tenant acme is at 80",
       [](R& r) { r.facts.capacities = {{"addresses", "raise it", 1, "acme", 80, 100}}; }},
      {"near_capacity", "the router is at 80",
       [](R& r) { r.facts.status.mutable_registry()->set_agents(80); }},
      {"near_capacity", "94 of 100",
       [](R& r) { r.facts.status.mutable_registry()->set_agents(94); }},
      {"near_capacity", "80 of 100", [](R& r) { r.dataplane().mutable_tables()->set_routes(80); }},
      {"near_capacity", "89 of 100", [](R& r) { r.facts.members = {"members", 89, 100}; }},
      {"drain_inherited", "a/b/c/1 has restarted",
       [](R& r) { r.facts.inherited_drains = {"a/b/c/1"}; }},
      {"overload", "3 requests", [](R& r) { r.facts.status.mutable_renewals()->set_dropped(3); }},
      {"pass_ends", "of a/b/c ends",
       [](R& r) { r.facts.ending_passes.add_passes()->set_service("a/b/c"); }},
      {"unused_pass_expires", "last used 40 d",
       [](R& r) { r.facts.ending_passes.add_passes()->set_idle_s(40 * 86'400); }},
      {"payloads_readable", "tenant acme: its payloads are authenticated but not encrypted",
       [](R& r) { r.facts.readable_for_rules = {"acme"}; }},
      {"pass_ended", "has expired", [](R& r) { r.rates["ended_passes"] = 1; }},
      {"seal_needed", "cannot seal", [](R& r) { r.rates["unsealed"] = 1; }},
      {"calls_in_clear", "tenant acme: 2 agents cannot seal",
       [](R& r) {
         api::Tenant& tenant = *r.facts.tenants.add_tenants();
         tenant.set_name("acme");
         tenant.set_has_key(true);
         tenant.set_seal("offered");
         tenant.set_cannot_seal(2);
       }},
      {"calls_in_clear", "tenant acme: its payloads are authenticated but not encrypted",
       [](R& r) {
         api::Tenant& tenant = *r.facts.tenants.add_tenants();
         tenant.set_name("acme");
         tenant.set_has_key(true);
         tenant.set_seal("required");
         tenant.set_seal_readable(true);
         tenant.set_can_seal(1);
       }},
      // Calls.
      {"service_missing", "has no member; called by a/b/shop (tenant 1)",
       [](R& r) {
         toy::add_service(r, api::HEALTH_MISSING, "has no member");
         r.facts.troubled_services.mutable_services(0)->mutable_callers(0)->set_failed(0);  // posts
       }},
      {"service_failing", "calls fail; called by a/b/shop",
       [](R& r) { toy::add_service(r, api::HEALTH_FAILING, "calls fail"); }},
      {"service_degraded", "member fails; called by a/b/shop",
       [](R& r) { toy::add_service(r, api::HEALTH_DEGRADED, "member fails"); }},
      {"service_impaired", "calls fail",
       [](R& r) { toy::add_service(r, api::HEALTH_FAILING, "calls fail").set_partial(true); }},
      {"replica_impaired", "is slow",
       [](R& r) { toy::add_service(r, api::HEALTH_DEGRADED, "is slow").set_partial(true); }},
      {"replica_ejected", "out of rotation: a/b/orders/1, 2 at other routers",
       [](R& r) { r.facts.ejections.push_back({1, "orders", {"a/b/orders/1"}, 2}); }},
      {"service_affected", "calls fail",
       [](R& r) {
         toy::add_service(r, api::HEALTH_FAILING, "calls fail").set_partial(true);
         r.facts.troubled_services.mutable_services()->rbegin()->set_affected_by("stock");
       }},
      // Jobs.
      {"jobs_down", "has stopped", [](R& r) { r.facts.jobs.has_vanished = true; }},
      {"jobs_down", "no place", [](R& r) { r.facts.jobs.port_error = "no place"; }},
      {"jobs_down", "tenant a and 1 more",
       [](R& r) { r.facts.jobs.unserved_tenants = {"a", "b"}; }},
      {"jobs_store_failing", "read-only",
       [](R& r) { r.facts.jobs = {.unserved_tenants = {"a"}, .store_error = "read-only"}; }},
      {"jobs_store_slow", "take 400 ms",
       [](R& r) { r.facts.jobs.database_delay_ns = 400 * kNsPerMs; }},
      {"jobs_blocked", "timeout", [](R& r) { r.facts.jobs.blockage = "timeout"; }},
      {"jobs_lost", "3 transactions", [](R& r) { r.facts.jobs.lost_transactions = 3; }},
      {"jobs_split", "different database", [](R& r) { r.facts.jobs.is_split = true; }},
      {"jobs_nearly_full", "tenant-mb", [](R& r) { r.facts.jobs.nearly_full = "jobs.tenant-mb"; }},
      {"jobs_previous_key", "3 open jobs", [](R& r) { r.facts.jobs.with_previous_key["one"] = 3; }},
      {"jobs_failed", "2 failed jobs", [](R& r) { r.facts.jobs.services = {{1, "pay", 2, 0}}; }},
      {"jobs_stalled", "1 waiting job,", [](R& r) { r.facts.jobs.services = {{1, "pay", 0, 1}}; }},
      {"jobs_stalled", "start: busy",
       [](R& r) { r.facts.jobs.services = {{1, "pay", 0, 1, "busy"}}; }},
      {"jobs_nearly_full", "exceeded",
       [](R& r) { r.facts.jobs = {.nearly_full = "jobs.tenant-mb", .is_full = true}; }},
      // The dataplane.
      {"dataplane_down", "not connected", [](R& r) { r.facts.status.clear_dataplane(); }},
      {"dataplane_hangs", "has not responded",
       [](R& r) {
         r.facts.status.mutable_link()->set_stalled(true);
         r.rates["loops/1"] = 0;
       }},
      {"dataplane_not_ready", "after 1 min",
       [](R& r) { r.facts.status.mutable_link()->set_state(api::LINK_SYNCING); }},
      {"worker_hangs", "core 1", [](R& r) { r.rates["loops/1"] = 0; }},
      {"worker_loses_core", "6 %", [](R& r) { r.rates["waited_ns/1"] = 60 * kNsPerMs; }},
      {"worker_overloaded", "core 1 is overloaded: it discarded 2,100 messages in 7 s, 30 %",
       [](R& r) {
         r.rates["frames/agents/1"] = 1000;
         r.rates["discarded/agents/1"] = r.rates["dropped/overload"] = 300;
         r.facts.drop_kinds = {{"overload", "discarded early", "add workers"}};
       }},
      {"table_full", "95 of 100", [](R& r) { r.facts.members = {"members", 95, 100}; }},
      {"table_filling", "90 of 100", [](R& r) { r.dataplane().mutable_tables()->set_routes(90); }},
      {"buffers_low", "of 1,000", [](R& r) { r.conditions["few_buffers"] = 1; }},
      {"buffers_low", "only 3 of 500 are free on one NUMA node",
       [](R& r) {
         r.conditions["few_buffers"] = 1;
         r.conditions["pool_mbufs"] = 500;
         r.conditions["pool_mbufs_free"] = 3;
       }},
      {"rules_not_in_use", "refused", [](R& r) { r.facts.rules_fault = "refused"; }},
      {"messages_dropped", "too large: 77 of 7,000", [](R& r) { r.rates["dropped/too_big"] = 11; }},
      {"messages_dropped", "no such id",
       [](R& r) {
         r.facts.drop_kinds = {{"unknown_destination", "no such id", "correct it"}};
         r.rates["dropped/unknown_destination"] = 11;
       }},
  };
  return kCauses;
}

}  // namespace sluice::health
