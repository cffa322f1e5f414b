#include "controlplane/registry/call_reports.hpp"

#include <algorithm>
#include <vector>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

CallReports::CallReports(Registry& registry, Parts parts)
    : registry_(registry), parts_(std::move(parts)), key_(report_key(parts_.ticket_key)) {
  registry_.directory.observe(*this);
}

Reporting CallReports::reporting(std::uint32_t slot) const {
  if (registry_.agents().at(slot).lease == kNoIndex) return Reporting::kNo;
  return slot < states_.size() ? static_cast<Reporting>(states_[slot] >> kNumberBits)
                               : Reporting::kUnknown;
}

std::uint16_t CallReports::last_number(std::uint32_t slot) const {
  return slot < states_.size() ? states_[slot] % (1U << kNumberBits) : 0;
}

std::uint64_t CallReports::count(std::uint16_t tenant, Reporting reporting) const {
  const auto known = counts_.find(tenant);
  const auto of = [&](Reporting one) -> std::uint64_t {
    return known == counts_.end() ? 0 : known->second[std::to_underlying(one)];
  };
  if (reporting != Reporting::kUnknown) return of(reporting);
  const Leases& leases = registry_.leases;
  return leases.count(tenant, Seals::kUnknown) + leases.count(tenant, Seals::kYes) +
         leases.count(tenant, Seals::kNo) - of(Reporting::kYes) - of(Reporting::kNo);
}

std::uint32_t CallReports::interval_s(std::uint16_t tenant) const {
  const auto pace = paces_.find(tenant);
  return pace == paces_.end() ? kLeastIntervalS : pace->second.interval_s;
}

void CallReports::set(std::uint32_t slot, Reporting reporting, std::uint16_t number) {
  states_.grow_to(slot + std::size_t{1});
  const unsigned after = std::to_underlying(reporting);
  const unsigned before =
      std::exchange(states_[slot], static_cast<std::uint16_t>(after << kNumberBits | number)) >>
      kNumberBits;
  if (before == after) return;
  auto& counts = counts_[registry_.agents().at(slot).tenant];
  --counts[before];  // that of kUnknown is never read
  ++counts[after];
}

void CallReports::agent_removed(std::uint32_t slot) {
  if (slot < states_.size()) set(slot, Reporting::kUnknown, 0);
}

// Another program begins its numbers anew, and a standby has meanwhile used them elsewhere.
bool CallReports::registered(const Leases::Granted& granted, bool can_report) {
  const bool reports = can_report && is_possible_;
  const bool goes_on = granted.same_program && !granted.role;
  set(granted.slot, reports ? Reporting::kYes : Reporting::kNo,
      goes_on ? last_number(granted.slot) : std::uint16_t{0});
  return reports;
}

Ticket CallReports::issue(const Requester& who, std::uint32_t valid_s, Time now) const {
  return make_ticket(
      key_, {who.id, who.endpoint.address, who.endpoint.port, who.tenant},
      {.until_s = static_cast<std::uint32_t>(now.realtime_ns / kNsPerSecond + valid_s)});
}

void CallReports::take(const link::Report& report, std::string_view payload, Time now) {
  const link::Beat& from = report.from;
  const std::uint32_t slot = registry_.agents().find(from.agent);
  const Agent* agent = slot == kNoIndex ? nullptr : &registry_.agents().at(slot);
  if (agent == nullptr || agent->lease == kNoIndex || agent->tenant != from.tenant ||
      agent->endpoint != Endpoint{from.remote, from.udp_port}) {
    ++counters_.unregistered;
    return answer(report, {.state = HeartbeatState::kRegister}, now);
  }
  Pace& pace = paces_[from.tenant];
  if (std::min(paid_ns_, pace.paid_ns) > now.monotonic_ns + kNsPerSecond) {
    ++counters_.limited;
    return;
  }
  const bool has_number = report.number != 0 && report.number <= kReportNumbers;
  if (has_number && !is_later_report(report.number, last_number(slot))) {
    ++counters_.repeated;
  } else if (const auto rows = has_number ? reader_.read(payload) : std::nullopt) {
    ++counters_.taken;
    set(slot, Reporting::kYes, report.number);
    charge(pace, report, payload.size(), rows->size(), now.monotonic_ns);
    const std::string_view name = agent->name_view();
    if (observer_ != nullptr) {
      observer_->calls_reported({from.agent, from.tenant, name.substr(0, name.rfind('/'))}, *rows,
                                now);
    }
  } else {
    ++counters_.malformed;
  }
  answer(report, {.state = HeartbeatState::kReported, .wait_ms = pace.interval_s * 1000}, now);
}

void CallReports::charge(Pace& pace, const link::Report& report, std::size_t bytes,
                         std::size_t rows, std::uint64_t now_ns) {
  constexpr std::size_t kRowsPerCost = 4;
  static_assert(kRowsPerCost * kWantedCostPerSecond < kMostRowsPerSecond);
  const std::uint64_t cost =
      std::max<std::size_t>(link::report_cost(bytes), (rows + kRowsPerCost - 1) / kRowsPerCost);
  pace.asked += cost * std::clamp<std::uint32_t>(report.interval_s, 1, kMostReportIntervalS);
  // Neither debt grows beyond its limit while the other lets reports pass.
  const auto add = [now_ns](std::uint64_t& paid_ns, std::uint64_t ns) {
    if (paid_ns <= now_ns + kNsPerSecond) paid_ns = std::max(paid_ns, now_ns) + ns;
  };
  const std::uint64_t ns = rows * kNsPerSecond / kMostRowsPerSecond;
  add(paid_ns_, ns);
  add(pace.paid_ns, ns * paces_.size());
}

void CallReports::answer(const link::Report& report, const HeartbeatReply& reply, Time now) const {
  const Envelope asked = make_heartbeat(report.from.agent, report.from.tenant, {}, report.sequence);
  parts_.answer(report.from, make_heartbeat_reply(asked, parts_.router, reply, now.realtime_ns));
}

// Each report names the interval at which its sender reports. So the size of a fleet is known at
// once, however few of its agents have heard of the last change. Tenants that need less than an
// equal part leave the rest to the others.
void CallReports::tick(std::uint64_t now_ns) {
  const std::uint64_t period_ms = (now_ns - period_ns_) / kNsPerMs;
  if (period_ms < 2000) return;
  period_ns_ = now_ns;
  std::vector<Pace*> paces;
  for (auto at = paces_.begin(); at != paces_.end();) {
    Pace& pace = at->second;
    // It falls slowly, because a longer interval begins with a pause.
    pace.round = std::max(std::exchange(pace.asked, 0) * 1000 / period_ms, pace.round * 7 / 8);
    if (pace.round != 0) paces.push_back(&pace);
    at = pace.round == 0 ? paces_.erase(at) : std::next(at);
  }
  std::ranges::sort(paces, {}, &Pace::round);
  std::uint64_t left = kWantedCostPerSecond;
  std::size_t tenants = paces.size();
  for (Pace* pace : paces) {
    const std::uint64_t share = std::max<std::uint64_t>(left / tenants--, 1);
    pace->interval_s = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(
        (pace->round + share - 1) / share, kLeastIntervalS, kMostReportIntervalS));
    left -= std::min({left, share, pace->round / pace->interval_s});
  }
}

}  // namespace sluice::controlplane
