// stats, drops: totals, or rates between samples with --watch
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "controlplane/cli/router/port_text.hpp"
#include "controlplane/cli/router/queue_stats.hpp"
#include "controlplane/cli/router/rates.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/watch.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace {

struct Column {
  const char* heading;
  std::uint64_t (api::PortCounters::*get)() const;
};

constexpr Column kColumns[] = {
    {">FRAMES", &api::PortCounters::frames},       {">MESSAGES", &api::PortCounters::messages},
    {">FORWARDED", &api::PortCounters::forwarded}, {">COPIES", &api::PortCounters::copies},
    {">HELD", &api::PortCounters::held},           {">PUNTED", &api::PortCounters::punted},
    {">ANSWERED", &api::PortCounters::answered},   {">NOTICES", &api::PortCounters::notices},
    {">DROPPED", &api::PortCounters::dropped},     {">HOST", &api::PortCounters::to_host},
    {">SENT", &api::PortCounters::egress_frames},  {">QUEUED", &api::PortCounters::egress_queued},
};

// The share of the messages that took the general path.
std::string general_text(const api::PortCounters& counters) {
  if (!counters.has_general()) return "not known";
  return percent_text(std::min(counters.general(), counters.messages()), counters.messages());
}

// Shows totals if `rates` is null. Otherwise shows rates, and dashes for a port whose rate is
// unknown.
std::string port_table(const api::StatsReply& s, const Rates* rates, const Paint& paint) {
  std::vector<std::string> headings = {"PORT", "LINK"};
  for (const auto& column : kColumns)
    headings.emplace_back(column.heading);
  headings.emplace_back(">MISSED");
  headings.emplace_back(">GENERAL");
  const bool has_errors = std::ranges::any_of(s.ports(), [](const api::PortStats& p) {
    return p.losses().rx_errors() != 0 || p.losses().tx_errors() != 0;
  });
  if (has_errors) headings.insert(headings.end(), {">RX ERRORS", ">TX ERRORS"});
  Table table(std::move(headings));
  for (const auto& p : s.ports()) {
    std::vector<std::string> cells = {printable(p.port()), link_text(p, paint)};
    const api::PortStats* const grown = rates == nullptr ? &p : rates->port(p.port());
    const auto* from = grown == nullptr ? nullptr : &grown->counters();
    for (const auto& column : kColumns)
      cells.push_back(from == nullptr ? "-" : count_text((from->*column.get)(), rates));
    cells.push_back(from == nullptr ? "-" : count_text(grown->missed(), rates));
    cells.push_back(from == nullptr ? "-" : general_text(*from));
    if (has_errors) {
      cells.push_back(from == nullptr ? "-" : count_text(grown->losses().rx_errors(), rates));
      cells.push_back(from == nullptr ? "-" : count_text(grown->losses().tx_errors(), rates));
    }
    table.row(std::move(cells));
  }
  return table.text(paint);
}

std::string worker_table(const api::StatsReply& s, const Rates* rates, const Paint& paint) {
  Table table({"WORKER", ">CORE", ">BUSY", ">LOOPS", ">SLEEPS", ">ASLEEP", ">LONGEST LOOP",
               ">CYCLES/MESSAGE", ">PER BURST", ">LOST CORE", ">NEGATIVE HITS", ">TRACED"});
  const auto number = [](const std::optional<double>& value, double factor, const char* unit) {
    return value ? fmt::format("{:.1f}{}", *value * factor, unit) : std::string("-");
  };
  for (const auto& w : s.workers()) {
    const auto busy = rates == nullptr ? std::nullopt : rates->busy(w.index());
    const double hz = s.tsc_hz() == 0 ? 1e9 : static_cast<double>(s.tsc_hz());
    const auto* growth = rates == nullptr ? nullptr : rates->worker(w.index());
    const WorkerCost cost = cost_of(growth == nullptr ? w : *growth);
    const auto count = [&](std::uint64_t (api::WorkerStats::*get)() const) {
      if (rates != nullptr && growth == nullptr) return std::string("-");
      return count_text(((growth == nullptr ? w : *growth).*get)(), rates);
    };
    const std::string asleep =
        rates == nullptr ? duration_text(w.slept_ns())
        : growth == nullptr
            ? "-"
            : duration_text(static_cast<std::uint64_t>(rates->per_second(growth->slept_ns())));
    const double longest_ns = static_cast<double>(w.longest_loop_tsc()) * 1e9 / hz;
    table.row(
        {w.manager() ? "manager" : std::to_string(w.index()), std::to_string(w.core()),
         busy ? fmt::format("{:.1f} %", *busy * 100) : percent_text(w.busy_loops(), w.loops()),
         count(&api::WorkerStats::loops), count(&api::WorkerStats::sleeps), asleep,
         duration_text(static_cast<std::uint64_t>(longest_ns)),
         number(cost.cycles_per_message, 1, ""), number(cost.messages_per_burst, 1, ""),
         number(cost.lost_core, 100, " %"), count(&api::WorkerStats::negative_hits),
         count(&api::WorkerStats::traced)});
  }
  if (table.empty()) return {};
  return '\n' + table.text(paint);
}

void write_rates(JsonWriter& json, const api::StatsReply& s, const Rates& rates) {
  json.member("interval_s", rates.seconds()).key("rates_per_second").begin_array();
  for (const auto& p : s.ports()) {
    const auto* const grown = rates.port(p.port());
    if (grown == nullptr) continue;
    const api::PortCounters* const growth = &grown->counters();
    json.begin_object().member("port", p.port());
    json.member("bytes", rates.per_second(growth->bytes()));
    json.member("egress_bytes", rates.per_second(growth->egress_bytes()));
    for (const auto& column : kColumns) {
      json.member(lower_case(column.heading + 1), rates.per_second((growth->*column.get)()));
    }
    if (growth->has_general()) json.member("general", rates.per_second(growth->general()));
    if (grown->has_losses()) {
      json.member("rx_overflows", rates.per_second(grown->losses().rx_overflows()));
      json.member("rx_errors", rates.per_second(grown->losses().rx_errors()));
      json.member("tx_errors", rates.per_second(grown->losses().tx_errors()));
    }
    write_queue_rates(json, *grown, rates);
    json.end_object();
  }
  json.end_array().key("busy").begin_array();
  for (const auto& w : s.workers()) {
    const auto busy = rates.busy(w.index());
    if (!busy) continue;
    json.begin_object().member("worker", w.index()).member("share", *busy);
    const WorkerCost cost = cost_of(*rates.worker(w.index()));
    if (cost.cycles_per_message) json.member("cycles_per_message", *cost.cycles_per_message);
    if (cost.messages_per_burst) json.member("messages_per_burst", *cost.messages_per_burst);
    if (cost.lost_core) json.member("lost_core", *cost.lost_core);
    json.end_object();
  }
  json.end_array();
}

void print_sample(Context& c, const api::StatsReply& s, const Rates* rates, bool restarted) {
  if (c.json) {
    JsonWriter json(rates == nullptr && !c.args.has("watch"));
    json.begin_object().fields(s);
    if (c.args.has("watch")) json.member("restarted", restarted);
    if (rates != nullptr) write_rates(json, s, *rates);
    c.print(json.end_object().take());
    return;
  }
  begin_sample(c);
  if (restarted)
    c.print(c.paint.warn(
        "the counters were reset: the dataplane restarted, or the counters were cleared\n"));
  if (rates != nullptr) c.print(fmt::format("per second, over {:.1f} s\n", rates->seconds()));
  c.print(c.args.has("queues") ? queue_tables(s, rates, c.paint)
                               : port_table(s, rates, c.paint) + worker_table(s, rates, c.paint));
}

std::string drop_table(const api::DropsReply& now, const api::DropsReply* before,
                       const Paint& paint) {
  Table table({"PORT", ">MESSAGES", ">DROPPED", "REASON", "MEANING", ">PER SECOND"});
  const double seconds =
      before == nullptr ? 0 : static_cast<double>(now.taken_ns() - before->taken_ns()) / 1e9;
  const auto old_count = [&](const std::string& port, const std::string& reason) {
    std::uint64_t count = 0;
    for (const auto& p : before->ports()) {
      if (p.port() != port) continue;
      for (const auto& d : p.drops())
        if (d.reason() == reason) count = d.count();
    }
    return count;
  };
  for (const auto& p : now.ports()) {
    for (const auto& d : p.drops()) {
      std::string rate = "-";
      if (before != nullptr) {
        const auto old = std::min(d.count(), old_count(p.port(), d.reason()));
        rate = scaled_text(static_cast<double>(d.count() - old) / seconds);
      }
      table.row({printable(p.port()), with_commas(p.messages()), with_commas(d.count()),
                 printable(d.reason()), reworded(d.text()), rate});
    }
  }
  if (table.empty()) return "nothing was dropped\n";
  std::string text = table.text(paint);
  for (const auto& p : now.ports()) {
    for (const auto& d : p.drops()) {
      if (d.example().empty()) continue;
      text += fmt::format("{} on port {}: {}\n", printable(d.reason()), printable(p.port()),
                          printable(d.example()));
    }
  }
  std::set<std::string> told;
  for (const auto& p : now.ports()) {
    for (const auto& d : p.drops()) {
      if (d.remedy().empty() || !told.insert(d.reason()).second) continue;
      text += fmt::format("what to do about {}: {}\n", printable(d.reason()), reworded(d.remedy()));
    }
  }
  return text;
}

}  // namespace

Outcome stats(Context& c) {
  if (c.args.has("clear")) {
    const auto done = c.client.call(api::ClearCountersRequest{});
    if (!done) return std::unexpected(done.error());
    c.print(c.json ? JsonWriter().begin_object().end_object().take() : "counters cleared\n");
    return kDone;
  }
  api::StatsRequest request;
  for (const auto& port : c.args.all("port"))
    request.add_ports(port);
  if (c.args.has("queues")) {
    const auto first = c.client.call(request);
    if (!first) return std::unexpected(first.error());
    if (!std::ranges::all_of(first->ports(), &api::PortStats::has_losses))
      return fail(ErrorCode::kUnsupported, needs_newer_dataplane("count frames per queue"),
                  ErrorSource::kRemote);
  }
  Rates rates;
  return watch(c, request, [&](const api::StatsReply& s) {
    const bool known = rates.next(s);
    print_sample(c, s, known ? &rates : nullptr, rates.restarted());
  });
}

Outcome drops(Context& c) {
  api::DropsRequest request;
  request.set_port(c.args.text("port"));
  std::optional<api::DropsReply> before;
  return watch(c, request, [&](const api::DropsReply& now) {
    if (c.json) {
      c.print(JsonWriter(!c.args.has("watch")).value(now).take());
      return;
    }
    begin_sample(c);
    const bool comparable = before && before->dataplane_instance() == now.dataplane_instance() &&
                            now.taken_ns() > before->taken_ns();
    c.print(drop_table(now, comparable ? &*before : nullptr, c.paint));
    before = now;
  });
}

}  // namespace sluice::cli
