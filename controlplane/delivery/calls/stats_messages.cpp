#include "controlplane/delivery/calls/stats_messages.hpp"

#include <tuple>
#include <utility>

#include "sluice/base/utf8.hpp"

namespace sluice::calls {
namespace {

template <class Count>
void write_times(const Histogram<Count>& times, stats::Histogram& to) {
  to.set_first(static_cast<std::uint32_t>(times.first()));
  to.mutable_counts()->Add(times.counts().begin(), times.counts().end());
}

void write_figures(const Figures& figures, stats::Figures& to) {
  to.mutable_calls()->Add(figures.calls.begin(), figures.calls.end());
  to.mutable_failed()->Add(figures.failed.begin(), figures.failed.end());
  write_times(figures.waited, *to.mutable_waited());
  write_times(figures.taken, *to.mutable_taken());
}

void write_standing(const Standing& standing, stats::Tally& to) {
  to.set_calls(standing.calls);
  to.set_failed(standing.failed);
  to.set_latest_calls(standing.latest_calls);
  to.set_latest_failed(standing.latest_failed);
  to.set_fresh(standing.is_fresh);
}

void write_depth(const ServiceCalls& calls, std::uint32_t now_s, stats::Service& to) {
  for (const auto& [name, tool] : calls.tools) {
    auto& told = *to.add_tools();
    told.set_name(name);
    write_figures(tool.counts.recent(now_s), *told.mutable_recent());
    write_figures(tool.counts.total, *told.mutable_total());
  }
  for (const ServiceCalls::Failure& error : calls.errors()) {
    auto& told = *to.add_errors();
    told.set_age_s(now_s - error.time_s);
    told.set_reason(static_cast<std::uint32_t>(error.reason));
    told.set_code(error.code);
    told.set_text(error.text);
    told.set_caller(error.caller);
    told.set_tool(error.tool);
    if (!error.member.is_nil()) told.set_member(bytes_of(error.member));
  }
  for (std::uint32_t age = 1; age <= kHistorySteps; ++age) {
    const ServiceCalls::Step* step = calls.step(now_s / kStepS - age);
    if (step == nullptr) continue;
    auto& told = *to.add_history();
    told.set_age(age);
    told.set_calls(step->sums.calls);
    told.set_failed(step->sums.failed);
    write_times(step->taken, *told.mutable_taken());
  }
}

// What a later release has added to the end of a list counts as its first entry: a request, or a
// failure for another reason.
template <std::size_t Size>
void add_list(const google::protobuf::RepeatedField<std::uint64_t>& from,
              std::array<std::uint64_t, Size>& to) {
  std::size_t index = 0;
  for (const std::uint64_t count : from) {
    to[index < Size ? index : 0] += count;
    ++index;
  }
}

}  // namespace

bool keep_first(std::vector<Rank>& ranks, std::size_t most) {
  std::ranges::sort(ranks, [](const Rank& a, const Rank& b) {
    return std::tie(a.key.tenant, b.is_suspect, b.calls, a.key) <
           std::tie(b.key.tenant, a.is_suspect, a.calls, b.key);
  });
  if (ranks.size() <= most) return false;
  std::vector<std::pair<std::size_t, std::size_t>> turns;  // place in its tenant, and in `ranks`
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    const bool is_first = i == 0 || ranks[i].key.tenant != ranks[i - 1].key.tenant;
    turns.emplace_back(is_first ? 0 : turns.back().first + 1, i);
  }
  std::ranges::sort(turns, {}, [&](const auto& turn) {
    const Rank& rank = ranks[turn.second];
    return std::tuple(turn.first, !rank.is_suspect, ~rank.calls, turn.second);
  });
  std::vector<Rank> kept;
  kept.reserve(most);
  for (std::size_t i = 0; i < most; ++i)
    kept.push_back(std::move(ranks[turns[i].second]));
  ranks = std::move(kept);
  return true;
}

void write(const ServiceKey& key, stats::Key& to) {
  to.set_tenant(key.tenant);
  to.set_kind(static_cast<std::uint32_t>(key.kind));
  to.set_name(key.name);
}

std::optional<ServiceKey> read(const stats::Key& key) {
  if (key.tenant() > UINT16_MAX || key.kind() >= kServiceKinds || key.name().empty() ||
      safe_text(key.name()) != key.name()) {
    return std::nullopt;
  }
  return ServiceKey{static_cast<std::uint16_t>(key.tenant()), static_cast<ServiceKind>(key.kind()),
                    key.name()};
}

void write(const ServiceCalls& calls, std::uint32_t now_s, bool deep, stats::Service& to) {
  const Rates rates = calls.rates(now_s);
  to.set_calls_per_second(rates.calls);
  to.set_failed_per_second(rates.failed);
  write_figures(calls.counts().recent(now_s), *to.mutable_recent());
  write_figures(calls.counts().total, *to.mutable_total());
  write_standing(calls.faults(now_s), *to.mutable_faults());
  write_standing(calls.absences(now_s), *to.mutable_absences());
  for (const ServiceCalls::Caller& caller : calls.callers()) {
    const Standing standing = calls.standing(caller.tally, now_s);
    if (standing.calls == 0 && standing.failed == 0) continue;
    auto& told = *to.add_callers();
    told.set_name(caller.name);
    write_standing(standing, *told.mutable_tally());
  }
  for (const ServiceCalls::Member& member : calls.members()) {
    const Standing standing = calls.standing(member.tally, now_s);
    if (standing.calls == 0 && standing.failed == 0) continue;
    auto& told = *to.add_called_members();
    told.set_id(bytes_of(member.id));
    write_standing(standing, *told.mutable_tally());
  }
  to.set_reached(calls.standing(calls.reached(), now_s).calls);
  to.set_tool_count(static_cast<std::uint32_t>(calls.tools.size()));
  if (deep) write_depth(calls, now_s, to);
}

void add(const stats::Histogram& from, Histogram<std::uint64_t>& to) {
  std::size_t bucket = from.first();
  for (const std::uint64_t count : from.counts())
    to.add(bucket++, count);
}

void add(const stats::Figures& from, Figures& to) {
  add_list(from.calls(), to.calls);
  add_list(from.failed(), to.failed);
  add(from.waited(), to.waited);
  add(from.taken(), to.taken);
}

void add(const stats::Tally& from, Standing& to) {
  to.calls += from.calls();
  to.failed += from.failed();
  add(from.latest_calls(), to.latest_calls);
  add(from.latest_failed(), to.latest_failed);
  to.is_fresh = to.is_fresh || from.fresh();
}

void add(double from, double& to) {
  constexpr double kLargest = 1e18;
  if (from > 0 && from < kLargest) to += from;
}

std::string safe_text(const std::string& text) {
  return without_controls(std::string_view(text).substr(0, kMaxRowNameBytes));
}

}  // namespace sluice::calls
