#include "dataplane/loadtest/overload.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

namespace sluice::loadtest {
namespace {

constexpr std::uint8_t kLowClass = 1;
constexpr std::uint8_t kHighClass = 7;
// At three times the NDR, the high class alone then stays well below the NDR.
constexpr unsigned kHighPercent = 10;

Delivery total_of(const Outcome& trial, const Method& method) {
  Delivery total;
  for (const Delivery& one : deliveries_of(trial, method)) {
    total.sent += one.sent;
    total.delivered += one.delivered;
  }
  return total.sent != 0 ? total : Delivery{trial.sent, std::min(trial.sent, trial.received)};
}

// Returns why the wanted rate was not offered; Limit::kNone if it was.
Verdict shortfall_of(const Outcome& trial, const Series& series, const Method& method) {
  return verdict_of(trial, 1, series, method);
}

std::string share_of_ndr(const Outcome& trial, const Series& series, const Method& method) {
  return fmt::format("{:.0f} %", goodput_of(trial, method) / ndr_of(series) * 100);
}

std::string losses_text(const Outcome& trial, const Method& method) {
  const Delivery total = total_of(trial, method);
  if (total.delivered == total.sent)
    return trial.kept_rate() ? "Nothing was lost, so this was no overload." : "Nothing was lost.";
  std::vector<std::string> parts;
  const auto deliveries = deliveries_of(trial, method);
  for (std::size_t i = 0; i < deliveries.size(); ++i) {
    if (deliveries[i].sent != 0)
      parts.push_back(fmt::format("{} in class {}", loss_text(deliveries[i].loss()), i));
  }
  if (parts.empty()) parts.push_back(loss_text(total.loss()));
  return fmt::format("The loss was {}.", fmt::join(parts, ", "));
}

// Returns an empty text if the trial shows the router's behaviour and nothing else.
std::string caveat_of(const Outcome& trial, const Series& series, const Method& method) {
  if (trial.received < trial.sent) {
    const Verdict verdict = verdict_of(trial, 0, series, method);
    if (verdict.limit != Limit::kRouter && verdict.limit != Limit::kCore)
      return fmt::format(" The limit was {}: {}.", cause_text(verdict.limit), verdict.why);
  }
  if (!is_disturbed(trial) || shortfall_of(trial, series, method).limit == Limit::kCore) return {};
  return fmt::format(" Other programs used a core for {:.1f} % of the time.",
                     trial.worst_lost_core() * 100);
}

}  // namespace

// The senders also take turns. The period is a prime so that each of them sends both classes.
std::vector<std::uint8_t> overload_classes(const std::vector<unsigned>& given) {
  if (!given.empty()) return {given.begin(), given.end()};
  constexpr unsigned kPeriod = 1009;
  constexpr unsigned kHigh = (kPeriod * kHighPercent + 50) / 100;
  // This step is near the golden ratio of the period, which spreads the class without a rhythm.
  constexpr unsigned kStep = 624;
  std::vector<std::uint8_t> classes(kPeriod);
  for (unsigned i = 0; i < kPeriod; ++i)
    classes[i] = i * kStep % kPeriod < kHigh ? kHighClass : kLowClass;
  return classes;
}

std::array<Delivery, kTrafficClasses> deliveries_of(const Outcome& trial, const Method& method) {
  std::array<Delivery, kTrafficClasses> deliveries{};
  for (std::size_t kind = 0; kind < kKinds; ++kind) {
    // A request counts as delivered when its reply has arrived.
    if (method.replies != (kind == std::to_underlying(Kind::kReply))) continue;
    for (std::size_t i = 0; i < kTrafficClasses; ++i) {
      const auto& result = trial.of_kind[kind][i];
      if (!result) continue;
      deliveries[i].sent += result->sent;
      deliveries[i].delivered +=
          std::min(result->sent, result->order.received() - result->order.duplicates());
    }
  }
  return deliveries;
}

std::vector<std::size_t> classes_of(const Series& series, const Method& method) {
  std::set<std::size_t> classes;
  for (const OverloadTrial& trial : series.overloads) {
    const auto deliveries = deliveries_of(trial.outcome, method);
    for (std::size_t i = 0; i < deliveries.size(); ++i)
      if (deliveries[i].sent != 0) classes.insert(i);
  }
  return {classes.begin(), classes.end()};
}

double goodput_of(const Outcome& trial, const Method& method) {
  if (trial.seconds <= 0) return 0;
  return static_cast<double>(total_of(trial, method).delivered) / trial.seconds;
}

double ndr_of(const Series& series) {
  return series.rates.empty() ? 0 : series.rates.back().rate;
}

bool is_disturbed(const Outcome& trial) {
  const bool has_passed = trial.kept_rate() && trial.received >= trial.sent;
  return !has_passed && trial.worst_lost_core() >= Method::kWidth;
}

std::string loss_text(double share) {
  if (share <= 0 || share >= 1) return share <= 0 ? "0 %" : "100 %";
  if (share < 0.0001) return "<0.01 %";
  return share > 0.9999 ? ">99.99 %" : fmt::format("{:.2f} %", share * 100);
}

std::string load_text(double factor) {
  return fmt::format("{:g} x NDR", factor);
}

std::string overload_sentence(const OverloadTrial& trial, const Series& series,
                              const Method& method) {
  const Outcome& outcome = trial.outcome;
  std::string load = fmt::format("at {:g} times the NDR", trial.factor);
  if (const Verdict shortfall = shortfall_of(outcome, series, method);
      shortfall.limit != Limit::kNone) {
    load = fmt::format(
        "{:g} times the NDR ({}) was not reached, because {}. At {:.2f} times the NDR",
        trial.factor, rate_text(outcome.rate), shortfall.why, outcome.sent_rate() / ndr_of(series));
  }
  return fmt::format("{}: {}, the goodput was {}, or {} of the NDR. {}{}", size_text(series), load,
                     rate_text(goodput_of(outcome, method)), share_of_ndr(outcome, series, method),
                     losses_text(outcome, method), caveat_of(outcome, series, method));
}

// The table has the figures of the lower loads, so these need a sentence only for a caveat.
std::vector<std::string> overload_findings(const Report& report) {
  std::vector<std::string> findings;
  const Method& method = report.method;
  if (!method.overload) return findings;
  for (const Series& series : report.series) {
    if (series.overloads.empty()) {
      findings.push_back(
          fmt::format("{}: there were no overload trials, because the search found no NDR.",
                      size_text(series)));
    }
    for (const OverloadTrial& trial : series.overloads) {
      if (&trial == &series.overloads.back() || !trial.outcome.kept_rate() ||
          !caveat_of(trial.outcome, series, method).empty()) {
        findings.push_back(overload_sentence(trial, series, method));
      }
    }
  }
  if (method.is_pktgen) {
    findings.emplace_back(
        "Pktgen cannot count traffic classes separately. For the loss per class, use the built-in "
        "generator.");
  }
  return findings;
}

Table overload_table(const Report& report) {
  const Method& method = report.method;
  Table table{.headings = {">Frames", ">Load", ">Offered", ">Goodput", ">Of NDR", ">Lost"}};
  std::set<std::size_t> classes;
  for (const Series& series : report.series)
    for (const std::size_t i : classes_of(series, method))
      classes.insert(i);
  for (const std::size_t i : classes)
    table.headings.push_back(fmt::format(">Class {} lost", i));
  table.headings.emplace_back("Load reached");
  for (const Series& series : report.series) {
    for (const auto& [factor, trial] : series.overloads) {
      auto& row = table.rows.emplace_back();
      row = {size_text(series),
             load_text(factor),
             rate_text(trial.sent_rate()),
             rate_text(goodput_of(trial, method)),
             share_of_ndr(trial, series, method),
             loss_text(total_of(trial, method).loss())};
      const auto deliveries = deliveries_of(trial, method);
      for (const std::size_t i : classes)
        row.push_back(deliveries[i].sent == 0 ? "-" : loss_text(deliveries[i].loss()));
      const Limit limit = shortfall_of(trial, series, method).limit;
      row.push_back(limit == Limit::kNone ? "yes" : fmt::format("no: {}", cause_text(limit)));
    }
  }
  return table;
}

std::string overload_method(const Method& method) {
  std::string text = fmt::format("trials of {:g} s at {:g} times the NDR", method.seconds,
                                 fmt::join(kOverloadFactors, " and "));
  if (method.is_pktgen) return text + ", with the capture unchanged. Pktgen waits for a full queue";
  text += fmt::format(
      ". Unless --classes is given, each sender sends {} % of its messages in class {}, and the "
      "others in class {}",
      kHighPercent, kHighClass, kLowClass);
  if (method.is_virtual && !method.crosses_network) {
    text +=
        ". As on a cable, the generator does not wait: messages that do not fit into the router's "
        "virtual port are lost in the router";
  }
  return text;
}

void write_overload(JsonWriter& json, const OverloadTrial& trial, const Series& series,
                    const Method& method) {
  const Outcome& outcome = trial.outcome;
  const double goodput = goodput_of(outcome, method);
  json.member("factor", trial.factor).raw("rate", fmt::format("{:.0f}", outcome.rate));
  json.raw("offered", fmt::format("{:.0f}", outcome.sent_rate()));
  const Verdict shortfall = shortfall_of(outcome, series, method);
  json.member("reached", shortfall.limit == Limit::kNone);
  if (shortfall.limit != Limit::kNone)
    json.member("limit", name_of(shortfall.limit)).member("why", shortfall.why);
  if (is_uncertain(shortfall.limit)) json.member("limit_is_uncertain", true);
  json.raw("goodput", fmt::format("{:.0f}", goodput));
  json.raw("goodput_of_ndr", fmt::format("{:.4f}", goodput / ndr_of(series)));
  json.member("loss", total_of(outcome, method).loss()).member("refused", outcome.refused);
  json.key("classes").begin_array();
  const auto deliveries = deliveries_of(outcome, method);
  for (std::size_t i = 0; i < deliveries.size(); ++i) {
    if (deliveries[i].sent == 0) continue;
    json.begin_object().member("class", i).member("sent", deliveries[i].sent);
    json.member("delivered", deliveries[i].delivered).member("loss", deliveries[i].loss());
    json.end_object();
  }
  json.end_array();
}

}  // namespace sluice::loadtest
