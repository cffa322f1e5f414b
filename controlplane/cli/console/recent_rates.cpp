#include "controlplane/cli/console/recent_rates.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "controlplane/cli/shell/text.hpp"

namespace sluice::cli::web {
namespace {

constexpr std::uint64_t kKeptMs = 600'000;
constexpr std::uint64_t kFindingMs = 60'000;

}  // namespace

void RecentRates::add(const api::StatsReply& stats, const api::DropsReply& drops,
                      std::uint64_t now_ms) {
  for (const auto& port : drops.ports())
    for (const auto& drop : port.drops())
      reasons_[drop.reason()] = drop;
  latest_ = stats;
  while (!samples_.empty() && samples_.front().end_ms + kKeptMs < now_ms)
    samples_.pop_front();
  if (!rates_.next(stats)) return;
  Sample sample{.end_ms = now_ms, .seconds = rates_.seconds()};
  for (const auto& port : stats.ports()) {
    const api::PortStats* const grown = rates_.port(port.port());
    if (grown == nullptr) continue;
    sample.messages += grown->counters().messages();
    sample.forwarded += grown->counters().forwarded() + grown->counters().replicated();
    sample.missed += grown->missed();
    for (const auto& drop : grown->counters().drops())
      if (drop.count() != 0) sample.dropped.push_back({port.port(), drop.reason(), drop.count()});
  }
  samples_.push_back(std::move(sample));
}

void RecentRates::interrupt() {
  rates_ = Rates();
  latest_.Clear();
}

Findings RecentRates::findings(std::uint64_t now_ms) const {
  struct Sum {
    std::string reason;
    std::uint64_t count = 0;
    std::set<std::string> ports;
  };
  std::vector<Sum> sums;
  for (const Sample& sample : samples_) {
    if (sample.end_ms + kFindingMs < now_ms) continue;
    for (const Dropped& dropped : sample.dropped) {
      auto sum = std::ranges::find(sums, dropped.reason, &Sum::reason);
      if (sum == sums.end()) sum = sums.insert(sum, Sum{.reason = dropped.reason});
      sum->count += dropped.count;
      sum->ports.insert(dropped.port);
    }
  }
  std::ranges::stable_sort(sums, std::greater(), &Sum::count);
  Findings found;
  for (const Sum& sum : sums) {
    const auto known = reasons_.find(sum.reason);
    if (known == reasons_.end()) continue;
    found.push_back(
        {Severity::kNote, "drops " + sum.reason,
         fmt::format("{}: {} dropped in the last minute, from {} {}", known->second.text(),
                     counted(sum.count, "message"), sum.ports.size() == 1 ? "port" : "ports",
                     fmt::join(sum.ports, ", ")),
         known->second.remedy()});
    if (health::is_drop_without_recipient(sum.reason)) found.back().name = health::kNoRecipient;
  }
  return found;
}

void RecentRates::write_sample(JsonWriter& json, const Sample& sample) {
  const auto rate = [&](std::uint64_t count) {
    return static_cast<double>(count) / sample.seconds;
  };
  std::map<std::string, std::uint64_t> by_reason;
  for (const Dropped& dropped : sample.dropped)
    by_reason[dropped.reason] += dropped.count;
  json.begin_object().member("end_ms", sample.end_ms).member("seconds", sample.seconds);
  json.member("messages", rate(sample.messages)).member("forwarded", rate(sample.forwarded));
  json.member("missed", rate(sample.missed)).key("drops").begin_object();
  for (const auto& [reason, count] : by_reason)
    json.member(reason, rate(count));
  json.end_object().end_object();
}

void RecentRates::write_latest(JsonWriter& json) const {
  json.key("ports").begin_array();
  for (const auto& port : latest_.ports()) {
    const api::PortStats* const grown = rates_.port(port.port());
    if (grown == nullptr) continue;
    const api::PortCounters& counters = grown->counters();
    json.begin_object().member("port", port.port());
    json.member("messages", rates_.per_second(counters.messages()));
    json.member("sent", rates_.per_second(counters.egress_frames()));
    json.member("dropped", rates_.per_second(counters.dropped()));
    json.member("missed", rates_.per_second(grown->missed()));
    json.member("bytes", rates_.per_second(counters.bytes()));
    json.member("egress_bytes", rates_.per_second(counters.egress_bytes())).end_object();
  }
  json.end_array().key("workers").begin_array();
  for (const auto& worker : latest_.workers()) {
    const auto busy = rates_.busy(worker.index());
    if (worker.manager() || !busy) continue;
    json.begin_object().member("worker", worker.index()).member("core", worker.core());
    json.member("busy", *busy).end_object();
  }
  json.end_array();
}

void RecentRates::write(JsonWriter& json, std::uint64_t after_ms, std::uint64_t now_ms) const {
  json.member("now_ms", now_ms).key("samples").begin_array();
  for (const Sample& sample : samples_)
    if (sample.end_ms > after_ms) write_sample(json, sample);
  json.end_array();
  write_latest(json);
  write_problems(json, findings(now_ms));
}

}  // namespace sluice::cli::web
