// status, version
#include <fmt/format.h>

#include <algorithm>

#include "config/os/device.hpp"
#include "controlplane/cli/config/config_changes.hpp"
#include "controlplane/cli/router/doctor.hpp"
#include "controlplane/cli/router/port_text.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/progress.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace {

std::string link_state(const api::LinkStatus& link, const Paint& paint) {
  std::string state = enum_word(api::LinkState_Name(link.state()));
  if (link.stalled()) return paint.bad(state + ", stalled");
  return link.state() == api::LINK_READY ? paint.good(state) : paint.warn(state);
}

void add_link(Fields& fields, const api::LinkStatus& link, const Paint& paint) {
  fields.add(
      "daemon link",
      fmt::format("{} for {}{}{}", link_state(link, paint), duration_text(link.state_since_ns()),
                  link.detail().empty() ? "" : ": ", printable(link.detail())));
  if (link.state() == api::LINK_DISCONNECTED) return;
  fields.add(
      "", fmt::format("epoch {}, {} of {} applied, {} waiting, {} refused", link.epoch(),
                      with_commas(link.applied_sequence()), counted(link.sequence(), "command"),
                      with_commas(link.commands_waiting()), with_commas(link.commands_refused())));
  fields.add(
      "",
      fmt::format(
          "heartbeats: dataplane {} ago, control plane {} ago; last synchronisation took {}",
          duration_text(link.dataplane_heartbeat_age_ns()),
          duration_text(link.controlplane_heartbeat_age_ns()), duration_text(link.last_sync_ns())));
  const auto lost = link.events_lost() + link.punts_lost() + link.injects_lost();
  const auto text = fmt::format("{}, {}, {}, {} lost", counted(link.events(), "event"),
                                counted(link.punts(), "punt"), counted(link.injects(), "inject"),
                                with_commas(lost));
  fields.add("", lost == 0 ? text : paint.bad(text));
}

std::string used(std::uint64_t part, std::uint64_t whole) {
  return fmt::format("{} of {}", with_commas(part), with_commas(whole));
}

void add_dataplane(Fields& fields, const api::DataplaneStatus& d, const Paint& paint) {
  const auto& t = d.tables();
  fields.add(
      "dataplane",
      fmt::format("pid {}, up {}, {} pages, {}, hash {}", d.pid(), duration_text(d.uptime_ns()),
                  d.huge_pages() ? "huge" : "small", d.adaptive() ? "adaptive" : "polling",
                  printable(d.hash_implementation())));
  fields.add("routes", fmt::format("{}, {}", used(t.routes(), t.routes_capacity()),
                                   bytes_text(t.route_table_bytes())));
  if (d.lookups() == "library") {
    fields.add("", paint.warn("look-ups have fallen back to DPDK's generic implementation, which "
                              "is slower: this version of DPDK has an unknown table layout"));
  }
  fields.add("adjacencies", used(t.adjacencies(), t.adjacencies_capacity()));
  fields.add("groups", used(t.groups(), t.groups_capacity()));
  fields.add("held", used(t.held(), t.hold_capacity()));
  fields.add("buffers",
             fmt::format("{} free of {}", with_commas(t.mbufs_free()), with_commas(t.mbufs())));
}

void add_registry(Fields& fields, const api::RegistryStatus& r) {
  fields.add("agents",
             fmt::format("{} ({} static, {} registered, {} via peers), {} available, max {}",
                         with_commas(r.agents()), with_commas(r.agents_static()),
                         with_commas(r.agents_registered()), with_commas(r.agents_peer()),
                         with_commas(r.agents_available()), with_commas(r.agents_limit())));
  fields.add("capabilities", with_commas(r.capabilities()));
  if (r.hosts_resolving() != 0) {
    fields.add("hosts", fmt::format("{} of {} are still being resolved",
                                    with_commas(r.hosts_resolving()), with_commas(r.hosts())));
  }
}

void add_renewals(Fields& fields, const api::RenewalStatus& load) {
  fields.add("heartbeats",
             fmt::format("{} of {} a second; {} of {} requests", with_commas(load.heartbeats()),
                         with_commas(load.heartbeats_limit()), with_commas(load.requests()),
                         with_commas(load.requests_limit())));
}

// Describes what the router is still waiting for; empty if it is ready.
std::string waits_for(const api::StatusReply& s) {
  const auto& r = s.registry();
  if (s.link().state() == api::LINK_DISCONNECTED) return "the dataplane to connect";
  if (s.link().stalled()) return "the dataplane, which is stalled";
  if (s.link().state() != api::LINK_READY) return "the dataplane to be programmed";
  if (const std::string& reason = s.cluster().out_of_service(); !reason.empty())
    return fmt::format("the router, which is out of service ({})", printable(reason));
  if (r.hosts_resolving() == 0) return {};
  return fmt::format("the kernel to resolve {} of {}", with_commas(r.hosts_resolving()),
                     counted(r.hosts(), "host"));
}

void add_cluster(Fields& fields, const api::ClusterStatus& c, const Paint& paint) {
  fields.add("cluster", fmt::format("{}, {} connected", counted(c.routers(), "other router"),
                                    with_commas(c.connected())));
  if (!c.out_of_service().empty())
    fields.add("", paint.warn("this router is out of service: " + printable(c.out_of_service())));
  for (const auto& obstacle : c.obstacles())
    fields.add("", paint.warn(printable(obstacle)));
}

void add_store(Fields& fields, const api::StoreStatus& s, const Paint& paint) {
  if (!s.error().empty()) {
    fields.add("store", fmt::format("{} for {}: {}", paint.bad("failing"),
                                    duration_text(s.failing_ns()), printable(s.error())));
    const std::string waiting =
        counted(s.waiting(), "change is", "changes are") + " not stored yet; ";
    fields.add("", (s.waiting() == 0 ? "" : waiting) + "new agents are rejected");
    return;
  }
  fields.add("store",
             fmt::format("{}, {} restored, {} written", printable(s.directory()),
                         counted(s.restored_agents(), "agent"), counted(s.written(), "record")));
  if (s.not_restored() != 0) {
    fields.add("", paint.bad(counted(s.not_restored(), "agent or peer", "agents or peers") +
                             " could not be restored"));
  }
}

void add_base(Fields& fields, const api::BaseStatus& b, const Paint& paint) {
  if (b.entries() == 0 && b.error().empty() && b.state() == "idle") return;
  fields.add("base segment",
             fmt::format("{}, {}; {} from the segment; {}", counted(b.entries(), "route"),
                         bytes_text(b.bytes()),
                         counted(b.uncovered() + b.deleted(), "route differs", "routes differ"),
                         b.state()));
  if (!b.error().empty()) fields.add("", paint.warn("last failure: " + printable(b.error())));
}

std::string port_table(const api::DataplaneStatus& d, const Paint& paint) {
  Table table({"PORT", "ROLE", "LINK", "DEVICE", "HOST INTERFACE", "ADDRESSES"});
  for (const auto& p : d.ports()) {
    table.row({printable(p.name()), p.role(), link_text(p, paint), device_text(p),
               printable(p.host_interface()), fmt::format("{}", fmt::join(p.addresses(), " "))});
  }
  table.drop_if_empty("HOST INTERFACE");
  if (table.empty()) return {};
  return '\n' + table.text(paint);
}

std::string worker_table(const api::DataplaneStatus& d, const Paint& paint) {
  Table table({">WORKER", ">CORE", ">NUMA", "STATE", "PORTS"});
  for (const auto& w : d.workers()) {
    table.row({std::to_string(w.index()), std::to_string(w.core()),
               w.socket() < 0 ? "-" : std::to_string(w.socket()),
               w.sleeping() ? "asleep" : "polling",
               printable(fmt::format("{}", fmt::join(w.ports(), " ")))});
  }
  if (table.empty()) return {};
  return '\n' + table.text(paint);
}

std::string where_messages_come(const api::StatusReply& s) {
  const auto is_local = [](const api::Port& port) {
    return config::is_local_device(port.device());
  };
  const auto& ports = s.dataplane().ports();
  if (!ports.empty() && std::ranges::all_of(ports, is_local)) return "only on local ports";
  return fmt::format("on UDP port {}", s.message_port());
}

std::string render(const api::StatusReply& s, const Findings& problems,
                   const std::vector<std::string>& notices, const Paint& paint) {
  Fields fields;
  for (const auto& p : without_repetitions(problems)) {
    const auto text = reworded(fmt::format("{}: {}", p.check, p.message));
    fields.add("problem", p.severity == Severity::kStops ? paint.bad(text) : paint.warn(text));
    if (!p.remedy.empty()) fields.add("", reworded(p.remedy));
  }
  for (const std::string& notice : notices)
    fields.add("notice", paint.warn(printable(notice)));
  const auto& cp = s.control_plane();
  fields.add("router", fmt::format("{}, id {}, messages {}", printable(s.router_name()),
                                   bytes_as_text(s.router_id()), where_messages_come(s)));
  fields.add("control plane",
             fmt::format("{}, pid {}, up {}, {} of memory", printable(cp.version()), cp.pid(),
                         duration_text(cp.uptime_ns()), bytes_text(cp.memory_bytes())));
  fields.add("configuration",
             fmt::format("{}, loaded {} ago", printable(cp.config_file()),
                         duration_text(s.now_ns() - std::min(s.now_ns(), cp.config_loaded_ns()))));
  if (cp.logs_lost() != 0) {
    fields.add("log lines lost", paint.bad(with_commas(cp.logs_lost()) + "; is the disk full?"));
  }
  add_link(fields, s.link(), paint);
  if (s.has_dataplane()) {
    add_dataplane(fields, s.dataplane(), paint);
  } else {
    fields.add("dataplane",
               paint.bad("not connected") + "; start it with 'systemctl start sluice-dataplane'");
  }
  add_registry(fields, s.registry());
  if (s.has_renewals()) add_renewals(fields, s.renewals());
  if (s.has_cluster()) add_cluster(fields, s.cluster(), paint);
  if (s.has_store()) add_store(fields, s.store(), paint);
  if (s.has_base()) add_base(fields, s.base(), paint);
  return fields.text(paint) + port_table(s.dataplane(), paint) + worker_table(s.dataplane(), paint);
}

Outcome show_status(Context& c, const Result<api::StatusReply>& reply) {
  if (!reply) return std::unexpected(reply.error());
  // That call reads files.
  const auto hangs = [](const api::Problem& problem) { return problem.name() == "disk_hangs"; };
  const auto state = std::ranges::any_of(reply->problems(), hangs)
                         ? api::ConfigStateReply()
                         : c.client.call(api::ConfigStateRequest{});
  auto problems = problems_of(*reply, state ? error_in_file(*state) : std::string());
  const auto notices = state ? notices_of(*state) : std::vector<std::string>();
  if (c.json) {
    api::StatusReply shown = *reply;
    health::set_problems(problems, shown);
    JsonWriter json;
    json.begin_object().fields(shown);
    json.list("notices", notices);
    c.print(json.end_object().take());
  } else {
    c.print(render(*reply, problems, notices, c.paint));
  }
  // Otherwise one caller could fail the health checks of all routers.
  std::erase_if(problems, [](const auto& problem) { return !problem.service.empty(); });
  return c.args.has("strict") && is_wrong(problems) ? kFailed : kDone;
}

}  // namespace

// With --wait, repeats the request until the link is ready and the kernel has looked for every
// host, so that scripts wait for a condition and not for a fixed time.
Outcome status(Context& c) {
  constexpr auto kLookAgainAfter = std::chrono::milliseconds(100);
  const auto deadline =
      monotonic_ns() + static_cast<std::uint64_t>(c.args.duration("wait").count());
  ProgressLine progress(c, "waiting for");
  while (true) {
    const auto reply = c.client.call(api::StatusRequest{});
    const std::string missing = reply ? waits_for(*reply) : "the control plane";
    // A control plane that is starting may have its socket already, but not answer yet.
    const bool may_come =
        reply || reply.error().retryable() || reply.error().code() == ErrorCode::kTimeout;
    const bool again = c.args.has("wait") && !missing.empty() && may_come;
    if (again && monotonic_ns() < deadline) {
      progress.say(missing);
      c.environment.sleep(kLookAgainAfter);
      continue;
    }
    progress.end();
    auto shown = show_status(c, reply);
    if (!shown || !again) return shown;
    return fail(ErrorCode::kTimeout, fmt::format("timed out while waiting for {}", missing));
  }
}

Outcome version(Context& c) {
  if (c.json) {
    c.print(JsonWriter()
                .begin_object()
                .member("version", c.environment.release)
                .member("commit", c.environment.commit)
                .member("quick_build", c.environment.quick_build)
                .end_object()
                .take());
  } else {
    c.print(fmt::format("sluice {} (commit {})\n", c.environment.release, c.environment.commit));
    if (c.environment.quick_build) c.environment.err(fmt::format("note: {}\n", kQuickBuildWarning));
  }
  return kDone;
}

}  // namespace sluice::cli
