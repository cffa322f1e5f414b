#include "dataplane/loadtest/report.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <iterator>
#include <ranges>

#include "dataplane/loadtest/overload.hpp"
#include "sluice/base/json_writer.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::loadtest {
namespace {

constexpr std::array kPercentiles = {50.0, 90.0, 99.0, 99.9};
constexpr double kDisturbed = 0.005;  // share of the time without a core that is worth a word

struct Words {
  std::string_view json;
  std::string_view people;
};
constexpr std::array<Words, kKinds> kKindWords = {
    {{"agent", "to agents"}, {"capability", "to capabilities"}, {"reply", "and back"}}};
constexpr std::array<Words, 11> kLimitWords = {
    {{"none", "nothing"},
     {"router", "the router"},
     {"generator", "the generator"},
     {"link", "the link"},
     {"core", "a disturbed core"},
     {"ceiling", "the end of the search"},
     {"way_in", "the way in"},
     {"way_out", "the way out"},
     {"router", "the way in or the router's receive queue"},
     {"way_out", "the way out or the generator's receive queue"},
     {"router", "either the router or the network"}}};

const Words& words_of(Limit limit) {
  return kLimitWords[std::to_underlying(limit)];
}

// Calls visit(kind, class, result) for each kind and class with messages.
template <class Visit>
void for_each_result(const Outcome& outcome, const Visit& visit) {
  for (std::size_t kind = 0; kind < kKinds; ++kind)
    for (std::size_t i = 0; i < kTrafficClasses; ++i)
      if (const auto& result = outcome.of_kind[kind][i]; result) visit(kind, i, *result);
}

// ---- Sentences.

void add_findings(const Series& series, const Method& method, std::vector<Limit>& limits,
                  std::vector<std::string>& findings) {
  const auto add = [&](const std::string& what, const Verdict& verdict) {
    if (std::ranges::count(limits, verdict.limit) == 0) limits.push_back(verdict.limit);
    if (verdict.limit == Limit::kNone) return;
    findings.push_back(fmt::format("{}, {}: the limit was {}: {}.", size_text(series), what,
                                   words_of(verdict.limit).people, verdict.why));
  };
  if (series.rates.empty()) {
    for (const Outcome& trial : series.latencies)
      add("at " + rate_text(trial.rate), verdict_of(trial, 0, series, method));
  } else if (series.rates.front().above == series.rates.back().above) {
    add("NDR and PDR", verdict_of(series.rates.back(), series, method));
  } else {
    for (const Rate& rate : series.rates | std::views::reverse)
      add(upper(rate.name), verdict_of(rate, series, method));
  }
}

// Returns an empty text if the router's counters have located every loss.
std::string unlocated_losses(const Report& report) {
  bool has_any = false;
  GeneratorCounts totals;
  for (const Series& series : report.series) {
    totals += series.totals;
    for (const auto* trials : {&series.trials, &series.latencies}) {
      for (const Outcome& trial : *trials) {
        if (trial.has_other_traffic)
          return "Some losses could not be located, because the router's ports also carried other "
                 "messages. Stop that traffic, and repeat the test.";
        has_any |= trial.received < trial.sent && !trial.lost;
      }
    }
  }
  if (!has_any) return {};
  return fmt::format(
      "The router's counters were not available. In total, the generator sent {} messages and "
      "received {}. If 'sluice loadtest run --files' is waiting on the router, it can locate the "
      "losses. Run this in its directory before you press Ctrl-C: echo {} > {}",
      totals.sent, totals.received, totals_text(totals), kTotalsFile);
}

// Returns an empty text if no trial was disturbed.
std::string disturbances(const Report& report) {
  std::size_t all = 0;
  std::size_t count = 0;
  double worst = 0;
  for (const Series& series : report.series) {
    for (const auto* trials : {&series.trials, &series.latencies}) {
      for (const Outcome& trial : *trials) {
        ++all;
        count += trial.worst_lost_core() > kDisturbed ? 1 : 0;
        worst = std::max(worst, trial.worst_lost_core());
      }
    }
  }
  if (count == 0) return {};
  return fmt::format(
      "Disturbed trials: {} of {}. Other programs used a core of the generator or router for up to "
      "{:.1f} % of the time, which lowers rates{}.",
      count, all, worst * 100,
      report.method.is_pktgen ? "" : " and raises latencies; see the rows \"undisturbed\"");
}

Facts facts_and_warnings(const Report& report) {
  Facts facts = report.about;
  for (const Series& series : report.series)
    facts.emplace_back("traffic", fmt::format("{}: {}", size_text(series), series.traffic));
  return facts;
}

Facts counting(const Method& method) {
  Facts facts;
  facts.emplace_back(
      "waits", fmt::format("a trial fails if sending takes {:g} % too long. It ends when nothing "
                           "has arrived for {:g} ms, or after {:g} s; the next one follows at once",
                           kLateShare * 100, kQuietS * 1e3, kLongestWaitS));
  facts.emplace_back(
      "latency",
      fmt::format(
          "of every message{}, timed by the generator's processor, so including the generator's "
          "queues. \"Undisturbed\" leaves out messages in flight while {} did not run",
          method.rate != 0 ? "" : " at 10, 50 and 90 % of the NDR",
          method.watches_router ? "generator or workers" : "the generator"));
  return facts;
}

Facts counting_by_pktgen() {
  return {
      {"waits",
       fmt::format(
           "a trial fails if sending takes {:g} %, {:g} ms and two bursts too long. It ends when "
           "nothing has arrived for {:g} ms, or after {:g} s, and Pktgen has read its counters",
           kLateShare * 100, kPktgenLateS * 1e3, kPktgenQuietS * 1e3, kPktgenLongestWaitS)},
      {"counts",
       "Pktgen's own frame counters; ARP is left out, and so is neighbour discovery if Pktgen "
       "counts frames by type. Pktgen counts as "
       "slowed by back pressure if half a queue of messages arrives after it was stopped, also in "
       "two short trials at twice the rate"},
      {"latency", "not measured, nor is order: Pktgen does not mark the messages of a capture"}};
}

// ---- Text.

std::string aligned(const Table& table) {
  std::vector<std::string> headings;
  std::vector<std::size_t> widths;
  for (const std::string& heading : table.headings) {
    headings.push_back(upper(std::string_view(heading).substr(heading.starts_with('>') ? 1 : 0)));
    widths.push_back(headings.back().size());
  }
  for (const auto& row : table.rows)
    for (std::size_t i = 0; i < row.size(); ++i)
      widths[i] = std::max(widths[i], row[i].size());
  std::string text;
  const auto add = [&](const std::vector<std::string>& cells) {
    for (std::size_t i = 0; i < cells.size(); ++i) {
      text += table.headings[i].starts_with('>') ? fmt::format("{:>{}}  ", cells[i], widths[i])
                                                 : fmt::format("{:<{}}  ", cells[i], widths[i]);
    }
    text.erase(text.find_last_not_of(' ') + 1);
    text += '\n';
  };
  add(headings);
  std::ranges::for_each(table.rows, add);
  return text;
}

std::string listed(const Facts& facts) {
  std::string text;
  for (const auto& [label, value] : facts)
    text += fmt::format("  {:<13} {}\n", without_controls(label), without_controls(value));
  return text;
}

// ---- JSON.

void write_latency(JsonWriter& json, std::string_view name, const Histogram& latency_ns) {
  json.key(name).begin_object();
  for (const double percent : kPercentiles)
    json.member(fmt::format("p{:g}", percent), latency_ns.percentile(percent));
  json.member("max", latency_ns.max()).end_object();
}

void write_outcome(JsonWriter& json, const Outcome& outcome) {
  json.begin_object().raw("rate", fmt::format("{:.0f}", outcome.rate));
  json.raw("seconds", fmt::format("{:.3f}", outcome.seconds));
  json.member("sent", outcome.sent).member("received", outcome.received);
  json.raw("loss", fmt::format("{:.8f}", outcome.loss()));
  json.member("kept_rate", outcome.kept_rate()).member("held_up", outcome.held_up);
  json.raw("lost_core", fmt::format("{:.4f}", outcome.lost_core));
  json.raw("router_lost_core", fmt::format("{:.4f}", outcome.router_lost_core));
  if (const auto& lost = outcome.lost) {
    json.key("lost").begin_object().member("generator", lost->generator);
    json.member("way_in", lost->way_in).member("router", lost->router);
    json.member("way_out", lost->way_out).end_object();
  }
  json.member("tries", outcome.tries).key("classes").begin_array();
  for_each_result(outcome, [&](std::size_t kind, std::size_t i, const ClassResult& result) {
    json.begin_object().member("class", i).member("kind", kKindWords[kind].json);
    json.member("sent", result.sent).member("received", result.order.received());
    json.member("reordered", result.reordered);
    json.member("duplicates", result.order.duplicates());
    write_latency(json, "latency_ns", result.latency_ns);
    json.member("undisturbed", result.undisturbed_ns.count());
    write_latency(json, "undisturbed_latency_ns", result.undisturbed_ns);
    json.end_object();
  });
  json.end_array().end_object();
}

void write_outcomes(JsonWriter& json, std::string_view name, const std::vector<Outcome>& outcomes) {
  json.key(name).begin_array();
  for (const Outcome& outcome : outcomes)
    write_outcome(json, outcome);
  json.end_array();
}

// Writes into the open object.
void write_series(JsonWriter& json, const Series& series, const Method& method) {
  json.member("frame_bytes", series.frame_bytes).member("messages", series.messages);
  json.key("rates").begin_array();
  for (const Rate& rate : series.rates) {
    const Verdict verdict = verdict_of(rate, series, method);
    json.begin_object().member("name", rate.name);
    json.raw("tolerated_loss", fmt::format("{:g}", rate.tolerated));
    json.raw("rate", fmt::format("{:.0f}", rate.rate));
    json.member("limit_of_generator",
                verdict.limit == Limit::kGenerator || verdict.limit == Limit::kCeiling);
    json.member("limit", words_of(verdict.limit).json).member("why", verdict.why);
    if (is_uncertain(verdict.limit)) json.member("limit_is_uncertain", true);
    json.end_object();
  }
  json.end_array();
  write_outcomes(json, "latencies", series.latencies);
  write_outcomes(json, "trials", series.trials);
  if (method.overload) {
    json.key("overload").begin_array();
    for (const OverloadTrial& trial : series.overloads) {
      write_overload(json.begin_object(), trial, series, method);
      write_outcome(json.key("trial"), trial.outcome);
      json.end_object();
    }
    json.end_array();
  }
  if (series.workers.empty()) return;
  json.member("workers_even", is_even(series.workers)).key("workers").begin_array();
  for (const WorkerShare& one : series.workers) {
    json.begin_object().member("index", one.count.worker).member("core", one.count.core);
    json.member("messages", one.count.messages).member("share", one.of_all).end_object();
  }
  json.end_array();
}

void write_facts(JsonWriter& json, std::string_view name, const Facts& facts) {
  json.key(name).begin_array();
  for (const auto& [label, text] : facts) {
    json.begin_object().member("label", without_controls(label));
    json.member("text", without_controls(text)).end_object();
  }
  json.end_array();
}

}  // namespace

std::string_view name_of(Limit limit) {
  return words_of(limit).json;
}

std::string_view cause_text(Limit limit) {
  return words_of(limit).people;
}

bool is_uncertain(Limit limit) {
  return limit == Limit::kWayInOrQueue || limit == Limit::kRouterOrNetwork;
}

std::string trial_line(const Outcome& trial, const Series& series, const Method& method) {
  const Verdict verdict = verdict_of(trial, 0, series, method);
  return fmt::format("{}, {:>10} for {:g} s: {}", size_text(series), rate_text(trial.rate),
                     trial.asked_seconds,
                     verdict.limit == Limit::kNone ? "passed" : "failed: " + verdict.why);
}

Summary summary_of(const Report& report) {
  Summary summary;
  std::vector<Limit> limits;
  for (const Series& series : report.series)
    add_findings(series, report.method, limits, summary.findings);
  std::vector<std::string_view> others;
  for (const Limit limit : limits)
    if (limit != Limit::kNone && limit != Limit::kRouter) others.push_back(words_of(limit).people);
  const bool also_router = std::ranges::count(limits, Limit::kRouter) != 0;
  summary.is_of_router = others.empty();
  if (auto text = unlocated_losses(report); !text.empty() && report.method.crosses_network)
    summary.findings.push_back(std::move(text));
  const std::string_view subject = also_router ? "In part, the limit" : "The limit";
  if (std::ranges::any_of(limits, is_uncertain)) {
    summary.headline = fmt::format("{} was {}.", subject, fmt::join(others, " or "));
  } else if (!others.empty()) {
    summary.headline = fmt::format("{} was {}, not the router: it may carry more.", subject,
                                   fmt::join(others, " or "));
  } else if (also_router) {
    summary.headline = "The limit was the router.";
  } else {
    summary.headline = fmt::format("No limit was reached: the router carried {} without loss.",
                                   rate_text(report.method.rate));
  }
  std::ranges::move(overload_findings(report), std::back_inserter(summary.findings));
  for (const Series& series : report.series) {
    if (series.workers.size() < 2) continue;
    summary.findings.push_back(fmt::format("{}{}: {}.", is_even(series.workers) ? "" : "Warning: ",
                                           size_text(series), spread_text(series.workers)));
  }
  if (auto text = disturbances(report); !text.empty()) summary.findings.push_back(std::move(text));
  for (const auto& [label, text] : report.about)
    if (label == "warning") summary.findings.push_back("Warning: " + without_controls(text) + ".");
  return summary;
}

Table rate_table(const Report& report) {
  Table table{.headings = {">Frames", "Rate", ">Loss up to", ">Messages", ">Gbit/s", "Limit"}};
  for (const Series& series : report.series) {
    for (const Rate& rate : series.rates | std::views::reverse) {
      const Limit limit = verdict_of(rate, series, report.method).limit;
      const char* at_least = limit == Limit::kRouter ? "" : "at least ";
      table.rows.push_back({size_text(series), upper(rate.name),
                            fmt::format("{:g} %", rate.tolerated * 100),
                            rate.rate == 0 ? "none" : at_least + rate_text(rate.rate),
                            fmt::format("{:.2f}", rate.rate * series.mean_bytes * 8 / 1e9),
                            std::string(words_of(limit).people)});
    }
  }
  return table;
}

Table trial_table(const Series& series, const Method& method) {
  Table table{.headings = {">Trial", ">Rate", ">Seconds", ">Tries", ">Sent", ">Lost", ">Core lost",
                           "Result"}};
  for (const Outcome& trial : series.trials.empty() ? series.latencies : series.trials) {
    const Verdict verdict = verdict_of(trial, 0, series, method);
    table.rows.push_back({std::to_string(table.rows.size() + 1), rate_text(trial.rate),
                          fmt::format("{:g}", trial.asked_seconds), std::to_string(trial.tries),
                          std::to_string(trial.sent), fmt::format("{:.4f} %", trial.loss() * 100),
                          fmt::format("{:.1f} %", trial.worst_lost_core() * 100),
                          verdict.limit == Limit::kNone ? "passed" : verdict.why});
  }
  return table;
}

Table latency_table(const Series& series) {
  Table table{.headings = {">Rate", "Messages", ">Count", ">p50", ">p90", ">p99", ">p99.9", ">Max",
                           ">Lost", ">Reordered"}};
  const auto add = [&](std::string rate, std::string what, const Histogram& latency_ns) {
    auto& row = table.rows.emplace_back();
    row = {std::move(rate), std::move(what), std::to_string(latency_ns.count())};
    const auto shown = [&](std::uint64_t ns) {
      return latency_ns.count() == 0 ? std::string("-") : time_text(ns);
    };
    for (const double percent : kPercentiles)
      row.push_back(shown(latency_ns.percentile(percent)));
    row.push_back(shown(latency_ns.max()));
    row.resize(table.headings.size());
  };
  for (const Outcome& trial : series.latencies) {
    for_each_result(trial, [&](std::size_t kind, std::size_t i, const ClassResult& result) {
      add(trial.kept_rate() ? rate_text(trial.rate) : "only " + rate_text(trial.sent_rate()),
          fmt::format("class {} {}", i, kind_text(kind)), result.latency_ns);
      auto& row = table.rows.back();
      row.end()[-2] = std::to_string(result.sent - std::min(result.sent, result.order.received()));
      row.back() = std::to_string(result.reordered);
      if (result.undisturbed_ns.count() != result.latency_ns.count())
        add("", "undisturbed", result.undisturbed_ns);
    });
  }
  return table;
}

Table worker_table(const Report& report) {
  Table table{.headings = {">Worker", ">Core"}};
  for (const Series& series : report.series) {
    if (series.workers.size() < 2) continue;
    if (table.rows.empty()) {
      for (const WorkerShare& one : series.workers)
        table.rows.push_back({std::to_string(one.count.worker), std::to_string(one.count.core)});
    }
    if (series.workers.size() != table.rows.size()) continue;
    table.headings.push_back(">" + size_text(series));
    for (std::size_t i = 0; i < table.rows.size(); ++i)
      table.rows[i].push_back(fmt::format("{:.2f} %", series.workers[i].of_all * 100));
  }
  return table;
}

Facts facts_of(const Report& report) {
  Facts facts = facts_and_warnings(report);
  std::erase_if(facts, [](const auto& fact) { return fact.first == "warning"; });
  return facts;
}

Facts method_of(const Method& method) {
  Facts facts;
  if (method.rate != 0) {
    facts.emplace_back("trial", fmt::format("one of {:g} s at {}, without a search", method.seconds,
                                            rate_text(method.rate)));
  } else {
    const bool is_from_line_rate = method.most == 0 && method.link_bits_per_s != 0;
    facts.emplace_back(
        "search",
        fmt::format(
            "from {} down, with trials of {:g} s and then of {:g} s, until the bounds are {:g} % "
            "apart. NDR is the highest rate without loss, PDR the highest with tolerated loss",
            is_from_line_rate ? "the line rate" : rate_text(first_rate({}, method)),
            method.short_trial(), method.seconds, method.width * 100));
    facts.emplace_back(
        "repeats", method.tries == 1
                       ? "none"
                       : fmt::format("a trial that fails while other programs use a core runs up "
                                     "to {} times, and the last one counts",
                                     method.tries));
  }
  if (method.overload) facts.emplace_back("overload", overload_method(method));
  std::ranges::move(method.is_pktgen ? counting_by_pktgen() : counting(method),
                    std::back_inserter(facts));
  facts.emplace_back("not seen", method.watches_router
                                     ? "what a hypervisor takes from the cores"
                                     : "other programs on the router's cores, and what a "
                                       "hypervisor takes from any core");
  facts.emplace_back("sizes", "without the 4 bytes of the frame check sequence, also in Gbit/s");
  if (method.replies)
    facts.emplace_back("replies", "each message is answered, so the router carries twice the rate");
  if (method.rate != 0) return facts;
  facts.emplace_back(
      "RFC 2544",
      "differs: it requires final trials of 60 s, waits 2 s for late frames and 5 s before the "
      "next trial, repeats no failed one, and has its own frame sizes. Rates here can be higher");
  facts.emplace_back("MLRsearch",
                     "differs: here one trial decides about a rate, not a sum of durations with an "
                     "exceed ratio, and the result is the offered rate, not the conditional "
                     "throughput");
  return facts;
}

std::string size_text(const Series& series) {
  if (series.least_bytes == series.frame_bytes) return fmt::format("{} bytes", series.frame_bytes);
  return fmt::format("{} to {} bytes", series.least_bytes, series.frame_bytes);
}

std::string rate_text(double rate) {
  return rate >= 1e6 ? fmt::format("{:.2f} M/s", rate / 1e6)
                     : fmt::format("{:.1f} k/s", rate / 1e3);
}

std::string time_text(std::uint64_t ns) {
  if (ns < 10'000) return fmt::format("{:.2f} us", static_cast<double>(ns) / 1e3);
  if (ns < 1'000'000) return fmt::format("{:.0f} us", static_cast<double>(ns) / 1e3);
  return fmt::format("{:.2f} ms", static_cast<double>(ns) / 1e6);
}

std::string upper(std::string_view name) {
  std::string text(name);
  for (char& c : text)
    c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return text;
}

std::string_view kind_text(std::size_t kind) {
  return kKindWords[kind].people;
}

std::string to_text(const Report& report) {
  const Summary summary = summary_of(report);
  std::string text = fmt::format("{}\n\n{}\n", without_controls(report.title), summary.headline);
  for (const std::string& finding : summary.findings)
    text += fmt::format("  {}\n", finding);
  if (const Table rates = rate_table(report); !rates.rows.empty())
    text += fmt::format("\n{}", aligned(rates));
  if (const Table overload = overload_table(report); !overload.rows.empty())
    text += fmt::format("\nOverload\n{}", aligned(overload));
  for (const Series& series : report.series) {
    if (series.latencies.empty()) continue;
    const bool has_latency = !report.method.is_pktgen;
    text += fmt::format(
        "\n{}, {}\n{}", has_latency ? "Latency" : "Trial", size_text(series),
        aligned(has_latency ? latency_table(series) : trial_table(series, report.method)));
  }
  if (const Table workers = worker_table(report); !workers.rows.empty())
    text += fmt::format("\nShare of each worker\n{}", aligned(workers));
  return fmt::format("{}\nWhat was tested\n{}\nHow\n{}", text, listed(facts_of(report)),
                     listed(method_of(report.method)));
}

// The first capture is also at the top, where scripts for a single capture look for it.
std::string to_json(const Report& report) {
  JsonWriter json(false);
  write_series(json.begin_object(), report.series.front(), report.method);
  json.member("title", without_controls(report.title));
  json.member("verdict", summary_of(report).headline);
  write_facts(json, "about", facts_and_warnings(report));
  write_facts(json, "method", method_of(report.method));
  json.key("captures").begin_array();
  for (const Series& series : report.series) {
    write_series(json.begin_object(), series, report.method);
    json.end_object();
  }
  return json.end_array().end_object().take();
}

}  // namespace sluice::loadtest
