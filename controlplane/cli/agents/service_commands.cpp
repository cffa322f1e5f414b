// service list, show: the calls to each service, from all routers
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/watch.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace service_calls {
namespace {

constexpr int kNamesInCell = 2;
constexpr int kProblemsSpelledOut = 20;
constexpr std::uint64_t kIdleRowsPerProgram = 3;

std::string rate_text(double per_second) {
  if (per_second <= 0) return "0";
  return per_second < 100 ? fmt::format("{:.1f}", std::max(per_second, 0.1))
                          : scaled_text(per_second);
}

std::string failed_text(std::uint64_t failed, std::uint64_t calls) {
  return calls == 0 ? "-" : percent_text(std::min(failed, calls), calls);
}

std::string errors_text(double rate, std::uint64_t calls) {
  constexpr std::uint64_t kWhole = 1'000'000;
  return calls == 0 && rate == 0 ? "-"
                                 : failed_text(static_cast<std::uint64_t>(rate * kWhole), kWhole);
}

std::string time_cell(bool is_known, std::uint64_t ns) {
  return is_known ? duration_text(ns) : "-";
}

std::string times_text(const api::CallTimes& times) {
  return fmt::format("p50 {}, p99 {}", duration_text(times.p50_ns()),
                     duration_text(times.p99_ns()));
}

std::string health_text(api::ServiceHealth health, const Paint& paint) {
  const std::string word = enum_word(api::ServiceHealth_Name(health));
  if (health == api::HEALTH_IDLE) return paint.faint(word);
  if (health == api::HEALTH_GOOD) return paint.good(word);
  return health == api::HEALTH_DEGRADED ? paint.warn(word) : paint.bad(word);
}

std::string tenant_of(const api::ServiceRow& row) {
  return row.tenant_name().empty() ? std::to_string(row.tenant()) : printable(row.tenant_name());
}

std::string name_of(const api::ServiceRow& row) {
  return printable(row.name()) + (row.kind() == api::SERVICE_NAME ? " (by name)" : "");
}

std::string first_callers(const api::ServiceRow& row) {
  std::vector<std::string> names;
  for (int i = 0; i < std::min(row.callers_size(), kNamesInCell); ++i)
    names.push_back(printable(row.callers(i).name()));
  if (row.callers_size() > kNamesInCell)
    names.push_back(fmt::format("{} more", row.callers_size() - kNamesInCell));
  return names.empty() ? "-" : fmt::format("{}", fmt::join(names, ", "));
}

std::string failure_name(const std::string& reason) {
  return reason == "no_member" ? "no replica" : words(printable(reason));
}

std::string figures_text(const api::CallFigures& figures) {
  std::string text = counted(figures.calls(), "call");
  if (figures.sends() + figures.posts() != 0) {
    text += fmt::format(" ({}, {})", counted(figures.sends(), "send"),
                        counted(figures.posts(), "post"));
  }
  std::vector<std::string> reasons;
  std::string cancelled;
  for (const auto& failure : figures.failures()) {
    const std::string count = with_commas(failure.calls()) + " " + failure_name(failure.reason());
    if (failure.reason() == "cancelled") {
      cancelled = "; " + count;
    } else {
      reasons.push_back(count);
    }
  }
  if (reasons.empty()) return text + cancelled;
  return fmt::format("{}; {} failed: {}{}", text, with_commas(figures.failed()),
                     fmt::join(reasons, ", "), cancelled);
}

std::string what_is_left_out(const api::CallCoverage& coverage, const Paint& paint) {
  std::string text;
  const auto add = [&](const std::string& line) { text += paint.warn(printable(line)) + "\n"; };
  if (!coverage.silent_routers().empty()) {
    add(fmt::format("calls are missing from routers that did not answer: {}",
                    fmt::join(coverage.silent_routers(), ", ")));
  }
  if (!coverage.old_routers().empty()) {
    add(fmt::format("calls are missing from routers that run an earlier release: {}",
                    fmt::join(coverage.old_routers(), ", ")));
  }
  if (coverage.not_reporting() != 0) {
    std::vector<std::string> services;
    for (const auto& service : coverage.not_reporting_services())
      services.push_back(fmt::format("{} ({})", service.name(), with_commas(service.agents())));
    add(fmt::format("not reporting their calls: {}{}{}", counted(coverage.not_reporting(), "agent"),
                    services.empty() ? "" : ", of ", fmt::join(services, ", ")));
  }
  if (coverage.calls_without_row() != 0)
    add(fmt::format("counted under (other) because a statistics table was full: {}",
                    counted(coverage.calls_without_row(), "call")));
  if (coverage.reports_refused() != 0)
    add(fmt::format("rejected as malformed: {}", counted(coverage.reports_refused(), "report")));
  return text;
}

// Chooses the idle services to leave out, because one program may offer hundreds.
class IdleRows {
 public:
  // Returns whether to omit the row.
  bool omits(const api::ServiceRow& row) {
    if (row.health() != api::HEALTH_IDLE || !row.problem().empty() || row.has_jobs() ||
        row.served_by().empty())
      return false;
    const std::string programs = fmt::format("{}", fmt::join(row.served_by(), ", "));
    return ++counts_[{row.tenant(), programs}] > kIdleRowsPerProgram;
  }

  // `is_partial` says that the router has more services than it has listed.
  std::string summary(bool is_partial) const {
    std::string text;
    for (const auto& [key, count] : counts_) {
      if (count <= kIdleRowsPerProgram) continue;
      text += fmt::format("{} has {}{}; add --all to list them\n", printable(key.second),
                          is_partial ? "at least " : "",
                          counted(count - kIdleRowsPerProgram, "more idle service"));
    }
    return text;
  }

 private:
  std::map<std::pair<std::uint32_t, std::string>, std::uint64_t> counts_;  // by tenant and programs
};

std::string render_list(const api::ListServicesReply& reply, const Paint& paint, bool is_brief) {
  Table table({"SERVICE", "TENANT", "HEALTH", ">REPLICAS", ">CALLS/S", ">FAILED", ">ERRORS", ">P50",
               ">P99", ">WAITED P99", "CALLERS"});
  std::string problems;
  int troubled = 0;
  IdleRows idle;
  for (const auto& row : reply.services()) {
    if (is_brief && idle.omits(row)) continue;
    const api::CallFigures& recent = row.recent();
    table.row(
        {name_of(row), tenant_of(row),
         row.affected_by().empty() ? health_text(row.health(), paint) : paint.warn("affected"),
         row.has_members() ? with_commas(row.members()) : "-", rate_text(row.calls_per_second()),
         failed_text(recent.failed(), recent.calls()),
         errors_text(row.error_rate(), recent.calls()),
         time_cell(recent.has_taken(), recent.taken().p50_ns()),
         time_cell(recent.has_taken(), recent.taken().p99_ns()),
         time_cell(recent.has_waited(), recent.waited().p99_ns()), first_callers(row)});
    if (!row.problem().empty() && ++troubled <= kProblemsSpelledOut)
      problems += fmt::format("{}: {}\n", name_of(row), printable(row.problem()));
  }
  if (troubled > kProblemsSpelledOut)
    problems += fmt::format("and {} more\n", troubled - kProblemsSpelledOut);
  return (table.empty() ? "found no service that has replicas or calls\n" : table.text(paint)) +
         problems + idle.summary(reply.more()) +
         (reply.more() ? "there are more services; raise --limit, or use --prefix\n" : "") +
         what_is_left_out(reply.coverage(), paint);
}

std::string jobs_text(const api::ServiceJobs& backlog, const Paint& paint) {
  std::string text =
      fmt::format("{} waiting, {} running, {} failed", with_commas(backlog.waiting()),
                  with_commas(backlog.running()), with_commas(backlog.failed()));
  if (backlog.oldest_s() != 0)
    text += "; the oldest has been due for " + duration_text(backlog.oldest_s() * kNsPerSecond);
  return backlog.stalled() || backlog.failed() != 0 ? paint.warn(text) : text;
}

std::string headline(const api::ShowServiceReply& reply, const Paint& paint) {
  const api::ServiceRow& row = reply.service();
  Fields fields;
  fields.add("service", name_of(row));
  fields.add("tenant", tenant_of(row));
  fields.add("health", health_text(row.health(), paint) +
                           (row.problem().empty() ? "" : ": " + printable(row.problem())));
  if (row.has_members()) {
    fields.add("replicas", printable(fmt::format("{}{}{}", with_commas(row.members()),
                                                 row.served_by().empty() ? "" : ", of ",
                                                 fmt::join(row.served_by(), ", "))));
  }
  fields.add("per second", fmt::format("{} calls, {} failures", rate_text(row.calls_per_second()),
                                       rate_text(row.failed_per_second())));
  fields.add(fmt::format("last {} s", reply.coverage().window_s()), figures_text(row.recent()));
  fields.add("error rate", errors_text(row.error_rate(), row.recent().calls()));
  if (row.recent().has_waited()) fields.add("waited", times_text(row.recent().waited()));
  if (row.recent().has_taken()) fields.add("latency", times_text(row.recent().taken()));
  fields.add("total", figures_text(row.total()));
  if (reply.has_jobs()) fields.add("jobs", jobs_text(reply.jobs(), paint));
  return fields.text(paint);
}

Table caller_table(const api::ServiceRow& row) {
  Table table({"CALLER", ">CALLS/S", ">CALLS", ">FAILED"});
  for (const auto& caller : row.callers()) {
    table.row({printable(caller.name()), rate_text(caller.calls_per_second()),
               with_commas(caller.calls()), failed_text(caller.failed(), caller.calls())});
  }
  return table;
}

Table member_table(const api::ShowServiceReply& reply, const Paint& paint) {
  Table table({"REPLICA", "ROUTER", ">SHARE", ">CALLS", ">FAILED", ">ERRORS", ">HANDLER FAILURES",
               ">ABANDONED", ">OPEN", ">LATENCY", "NOTE"});
  for (const auto& member : reply.members()) {
    const bool has_gone = member.router().empty() && !member.id().empty();
    const bool is_quiet = member.has_reporting() && !member.reporting();
    const bool is_missed = !member.id().empty() && reply.service().health() == api::HEALTH_MISSING;
    const std::string note = member.failing()            ? paint.bad("fails its calls")
                             : !member.problem().empty() ? paint.bad(printable(member.problem()))
                             : has_gone                  ? "has gone"
                             : is_missed                 ? paint.bad("not reached")
                             : is_quiet                  ? "does not report its own calls"
                                                         : "";
    table.row({name_or_id(member.name(), member.id()),
               member.router().empty() ? "-" : printable(member.router()),
               fmt::format("{:.1f} %", 100 * member.share()), with_commas(member.calls()),
               failed_text(member.failed(), member.calls()),
               errors_text(member.error_rate(), member.calls()),
               member.handler_failures() == 0 ? "" : with_commas(member.handler_failures()),
               with_commas(member.abandoned()), with_commas(member.open()),
               time_cell(member.has_latency_ns(), member.latency_ns()), note});
  }
  table.drop_if_empty("HANDLER FAILURES");
  table.drop_if_empty("NOTE");
  return table;
}

Table tool_table(const api::ShowServiceReply& reply) {
  Table table({"TOOL", ">CALLS/S", ">CALLS", ">FAILED", ">P50", ">P99", ">TOTAL"});
  for (const auto& tool : reply.tools()) {
    const api::CallFigures& recent = tool.recent();
    table.row({printable(tool.name()), rate_text(tool.calls_per_second()),
               with_commas(recent.calls()), failed_text(recent.failed(), recent.calls()),
               time_cell(recent.has_taken(), recent.taken().p50_ns()),
               time_cell(recent.has_taken(), recent.taken().p99_ns()),
               with_commas(tool.total().calls())});
  }
  return table;
}

Table error_table(const api::ShowServiceReply& reply) {
  Table table({"REPORTED", "ERROR", "CODE", "CALLER", "TOOL", "REPLICA", "TRACE", "TEXT"});
  for (const auto& error : reply.errors()) {
    table.row({time_text(error.time_ns()), failure_name(error.reason()),
               error.code() == 0 ? "" : std::to_string(error.code()), printable(error.caller()),
               printable(error.tool()), printable(error.member()), printable(error.trace_id()),
               printable(error.text())});
  }
  for (const char* heading : {"CODE", "TOOL", "REPLICA", "TRACE", "TEXT"})
    table.drop_if_empty(heading);
  return table;
}

std::string render_shown(const api::ShowServiceReply& reply, const Paint& paint) {
  std::string text = headline(reply, paint);
  for (const Table& table : {caller_table(reply.service()), member_table(reply, paint),
                             tool_table(reply), error_table(reply)}) {
    if (!table.empty()) text += "\n" + table.text(paint);
  }
  std::string left_out = what_is_left_out(reply.coverage(), paint);
  const auto lacks_text = [](const auto& error) {
    return error.reason() == "handler_error" && error.text().empty() && !error.caller().empty();
  };
  if (std::ranges::any_of(reply.errors(), lacks_text))
    left_out += "encrypted calls report error texts only if metrics.error-texts is true\n";
  return left_out.empty() ? text : text + "\n" + left_out;
}

template <class Reply, class Request, class Render>
Outcome ask(Context& c, Request request, const Render& render) {
  request.set_filter_tenant(c.args.has("tenant"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  return watch(c, request, [&](const Reply& reply) {
    if (!c.json) begin_sample(c);
    c.print(c.json ? JsonWriter(!c.args.has("watch")).value(reply).take() : render(reply, c.paint));
  });
}

}  // namespace
}  // namespace service_calls

Outcome service_list(Context& c) {
  constexpr std::uint64_t kMostServices = 1000;
  if (c.args.number("limit") > kMostServices)
    return wrong_usage("--limit must be at most 1000; use --prefix or --tenant to narrow the list");
  api::ListServicesRequest request;
  request.set_prefix(c.args.text("prefix"));
  request.set_limit(static_cast<std::uint32_t>(c.args.number("limit")));
  // Scripts get every row.
  const bool is_brief = c.environment.terminal && !c.args.has("all") && request.prefix().empty();
  return service_calls::ask<api::ListServicesReply>(
      c, request, [&](const api::ListServicesReply& reply, const Paint& paint) {
        return service_calls::render_list(reply, paint, is_brief);
      });
}

Outcome service_show(Context& c) {
  api::ShowServiceRequest request;
  request.set_name(c.args.text("SERVICE"));
  return service_calls::ask<api::ShowServiceReply>(c, request, service_calls::render_shown);
}

}  // namespace sluice::cli
