#include "controlplane/delivery/capabilities/circuit_breaker.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "config/config.hpp"
#include "config/process/log.hpp"
#include "controlplane/delivery/capabilities/member_groups.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace circuit_times {

// The first ejection outlasts the 20 s that CircuitEvidence::Latest covers and the time until the
// last report, so that a trial is judged only by its own calls.
constexpr std::array<std::uint64_t, 5> kEjectionS{30, 60, 120, 240, 300};
// A short trial costs a busy service few calls. A longer one follows if no call has arrived.
constexpr std::array<std::uint64_t, 3> kTrialMs{500, 2000, 8000};
// Callers report a first failure after about a second, and other calls within five.
constexpr std::uint64_t kFailuresKnownNs = 2 * kNsPerSecond;
constexpr std::uint64_t kAwaitNs = 8 * kNsPerSecond;
// A trial is postponed by at most this time while earlier calls are open or keep timing out.
constexpr std::uint64_t kSettleNs = 60 * kNsPerSecond;
// After this time in rotation without being an outlier, a replica's record is deleted.
constexpr std::uint64_t kRememberNs = 300 * kNsPerSecond;

}  // namespace circuit_times

namespace circuit_programs {
namespace {

// The program of a restored lease is 0, or unknown, until the agent registers again. Meanwhile, the
// agent's UDP port stands for the program.
std::uint16_t known_or_port(std::uint16_t program, const Agent& agent) {
  return program != 0 ? program : agent.endpoint.port;
}

}  // namespace
}  // namespace circuit_programs

// Applies the rule that at most half of the replicas are ejected. All routers order the ejections
// and claims in the same way, so they agree on which ones must give way.
class CircuitBreaker::Limit {
 public:
  // The census lacks `uncounted` replicas. Those at older routers are never ejected, but those at a
  // silent router may be.
  Limit(const CircuitEvidence& evidence, std::uint64_t uncounted)
      : census_(evidence.census),
        most_((census_.available + uncounted) / 2),
        taken_(census_.ejected.size() + (evidence.is_complete ? 0 : uncounted)) {}

  bool admits_claim() const { return taken_ + census_.claimed.size() < most_; }
  bool admits_all_claims() const { return taken_ + census_.claimed.size() <= most_; }
  bool keeps_claim(const Id& id) const { return taken_ + place_in(census_.claimed, id) < most_; }
  bool keeps_ejection(const Id& id) const { return place_in(census_.ejected, id) < most_; }

 private:
  static std::uint64_t place_in(const std::set<Id>& ids, const Id& id) {
    return static_cast<std::uint64_t>(std::distance(ids.begin(), ids.lower_bound(id)));
  }

  const CircuitCensus& census_;
  std::uint64_t most_;
  std::uint64_t taken_;
};

// ---- settings ----------------------------------------------------------------------------------

void CircuitBreaker::configure(const std::vector<config::Capability>& entries) {
  guards_.clear();
  for (const config::Capability& entry : entries) {
    const auto address = Expression::parse(entry.address);
    if (!address) continue;
    Guard& guard = guards_[address->id()];
    guard.address = entry.address;
    guard.is_on[static_cast<std::uint16_t>(entry.tenant.value_or(AddressUse::kAllTenants))] =
        entry.circuit_breaker;
  }
  std::erase_if(guards_, [](const auto& guard) {
    return std::ranges::none_of(guard.second.is_on, [](const auto& one) { return one.second; });
  });
  std::erase_if(ejections_, [this](const auto& one) { return !is_guarded(one.first); });
}

// An entry for the tenant overrides one for all tenants. A command can have set the policy range.
bool CircuitBreaker::is_guarded(const RosterKey& key) const {
  const auto guard = guards_.find(key.first);
  if (guard == guards_.end()) return false;
  const auto& is_on = guard->second.is_on;
  auto entry = is_on.find(key.second);
  if (entry == is_on.end()) entry = is_on.find(AddressUse::kAllTenants);
  const AddressSettings* settings = book_.settings(key.first, key.second);
  return entry != is_on.end() && entry->second &&
         (settings == nullptr || settings->policy != GroupPolicy::kRange);
}

// ---- time --------------------------------------------------------------------------------------

void CircuitBreaker::tick(std::uint64_t now_ns) {
  now_ns_ = now_ns;
  for (auto at = circuits_.begin(); at != circuits_.end();)
    at = advance(at->first, at->second) ? std::next(at) : circuits_.erase(at);
}

bool CircuitBreaker::advance(const Key& key, Circuit& circuit) {
  using namespace circuit_times;
  if (circuit.stage == Stage::kLeft) return now_ns_ < circuit.until_ns;
  const std::uint32_t slot = agents_.find(key.first);
  bool has_left = !groups_.is_member(key.second.first, slot);
  if (!has_left) {
    const Agent& agent = agents_.at(slot);
    const std::uint16_t program = circuit_programs::known_or_port(program_of_(slot), agent);
    const std::uint16_t before = std::exchange(circuit.program, program);
    has_left = before != program && before != agent.endpoint.port;
  }
  if (has_left || !is_guarded(key.second)) {
    if (circuit.is_ejected()) put_back(key, circuit, has_left ? "replica_left" : "breaker_off");
    enter(key, circuit, Stage::kLeft, kAwaitNs);
    return has_left;
  }
  if (now_ns_ < circuit.until_ns + (circuit.is_unsettled ? kSettleNs : 0)) {
    apply(key, circuit);  // The groups end an ejection when the replica's traits change.
  } else if (!circuit.is_ejected()) {
    return false;
  } else if (circuit.stage == Stage::kTrial) {
    enter(key, circuit, Stage::kAwaiting, kAwaitNs);
  } else if (circuit.trials < kTrialMs.size()) {
    enter(key, circuit, Stage::kTrial, kTrialMs.at(circuit.trials++) * kNsPerMs);
  } else {
    put_back(key, circuit, "no_calls");
  }
  return true;
}

// ---- evidence ----------------------------------------------------------------------------------

CircuitBreaker::Agenda CircuitBreaker::agenda() const {
  Agenda found;
  for (const auto& [id, guard] : guards_) {
    const Address* address = groups_.find(id);
    if (address == nullptr || address->placed == 0) continue;
    for (const std::uint16_t tenant : address->tenants)
      if (is_guarded({id, tenant})) found.guarded.emplace(id, tenant);
  }
  for (const auto& [key, circuit] : circuits_)
    if (circuit.is_held()) found.watched.emplace(key.second.second, circuit.service);
  return found;
}

std::uint64_t CircuitBreaker::replicas_elsewhere(const RosterKey& key) const {
  std::uint64_t count = 0;
  if (const Address* address = groups_.find(key.first)) {
    for (const FarMember& far : address->far)
      if (far.tenant == key.second) count += far.agents;
  }
  return count;
}

void CircuitBreaker::judge(const CircuitEvidence& evidence) {
  if (!is_guarded(evidence.key)) return;
  suspect_outliers(evidence);
  const CircuitCensus own = census(evidence.key);
  const std::uint64_t known = own.registered + replicas_elsewhere(evidence.key);
  const Limit limit(evidence, known - std::min(known, evidence.census.registered));
  std::size_t held = own.ejected.size() + own.claimed.size();
  for (auto& [key, circuit] : circuits_) {
    if (key.second != evidence.key || circuit.service != evidence.name ||
        circuit.stage == Stage::kLeft)
      continue;
    const bool was_watched = circuit.stage == Stage::kWatched;
    if (was_watched && held >= CircuitCensus::kMostHeld) continue;
    const auto found = evidence.replicas.find(key.first);
    judge(key, circuit,
          found == evidence.replicas.end() ? CircuitEvidence::Replica() : found->second, limit);
    if (was_watched && circuit.stage == Stage::kClaimed) ++held;
  }
}

void CircuitBreaker::suspect_outliers(const CircuitEvidence& evidence) {
  for (const auto& [id, found] : evidence.replicas) {
    const std::uint32_t slot = found.is_outlier ? agents_.find(id) : kNoIndex;
    // Callers can report anything, so they have no say about the replicas of other tenants.
    if (!groups_.is_member(evidence.key.first, slot) ||
        agents_.at(slot).tenant != evidence.key.second)
      continue;
    const std::string_view name = agents_.at(slot).name_view();
    circuits_.try_emplace(
        {id, evidence.key},
        Circuit{.service = evidence.name,
                .replica = name.empty() ? to_string(id) : std::string(name),
                .program = circuit_programs::known_or_port(program_of_(slot), agents_.at(slot)),
                .until_ns = now_ns_ + circuit_times::kRememberNs,
                .errors = found.errors});
  }
}

void CircuitBreaker::judge(const Key& key, Circuit& circuit, const CircuitEvidence::Replica& found,
                           const Limit& limit) {
  using namespace circuit_times;
  using enum CircuitEvidence::Latest;
  // The statistics still have the errors from before a restart or a repair. Only new ones count.
  const bool has_new_errors = found.errors > std::exchange(circuit.errors, found.errors);
  circuit.is_unsettled = (circuit.stage == Stage::kOut && found.latest == kBad) ||
                         (circuit.stage == Stage::kAwaiting && found.latest == kOpen);
  if (circuit.stage == Stage::kWatched) {
    if (!found.is_outlier || !has_new_errors) return;
    enter(key, circuit, limit.admits_claim() ? Stage::kClaimed : Stage::kWatched, kRememberNs);
  } else if (circuit.stage == Stage::kClaimed) {
    if (!found.is_outlier || !limit.keeps_claim(key.first)) {
      enter(key, circuit, Stage::kWatched, kRememberNs);
    } else if (limit.admits_all_claims()) {
      eject(key, circuit);
    }
  } else if (!limit.keeps_ejection(key.first)) {
    put_back(key, circuit, "too_few_replicas");
  } else if (circuit.stage != Stage::kOut && found.latest == kBad) {
    eject(key, circuit);
  } else if (circuit.stage == Stage::kAwaiting && found.latest == kGood &&
             now_ns_ + kAwaitNs >= circuit.until_ns + kFailuresKnownNs) {
    put_back(key, circuit, "trial_passed");
  }
}

// ---- changes -----------------------------------------------------------------------------------

void CircuitBreaker::eject(const Key& key, Circuit& circuit) {
  using circuit_times::kEjectionS;
  const std::uint64_t for_s =
      kEjectionS.at(std::min<std::size_t>(circuit.ejections++, kEjectionS.size() - 1));
  circuit.trials = 0;
  ++ejections_[key.second];
  enter(key, circuit, Stage::kOut, for_s * kNsPerSecond);
  spdlog::warn("event=replica_ejected service={} tenant={} replica={} for_s={} ejections={}",
               quoted_value(circuit.service), key.second.second, quoted_value(circuit.replica),
               for_s, circuit.ejections);
}

void CircuitBreaker::put_back(const Key& key, Circuit& circuit, std::string_view reason) {
  enter(key, circuit, Stage::kWatched, circuit_times::kRememberNs);
  spdlog::info("event=replica_ejection_ended service={} tenant={} replica={} reason={}",
               quoted_value(circuit.service), key.second.second, quoted_value(circuit.replica),
               reason);
}

void CircuitBreaker::enter(const Key& key, Circuit& circuit, Stage stage, std::uint64_t for_ns) {
  circuit.stage = stage;
  circuit.is_unsettled = false;
  circuit.until_ns = now_ns_ + for_ns;
  apply(key, circuit);
}

void CircuitBreaker::apply(const Key& key, const Circuit& circuit) {
  groups_.set_ejected(key.second.first, agents_.find(key.first),
                      circuit.stage == Stage::kOut || circuit.stage == Stage::kAwaiting);
}

// ---- reports -----------------------------------------------------------------------------------

CircuitCensus CircuitBreaker::census(const RosterKey& key) const {
  const auto replicas = groups_.count_replicas(key);
  CircuitCensus found{replicas.registered, replicas.available};
  for (const auto& [known, circuit] : circuits_) {
    if (known.second != key || !circuit.is_held()) continue;
    (circuit.is_ejected() ? found.ejected : found.claimed).insert(known.first);
  }
  return found;
}

std::vector<GuardedService> CircuitBreaker::services() const {
  std::map<RosterKey, GuardedService> found;
  for (const auto& [id, guard] : guards_) {
    const Address* address = groups_.find(id);
    if (address == nullptr) continue;
    for (const std::uint16_t tenant : address->tenants)
      if (is_guarded({id, tenant})) found[{id, tenant}] = {tenant, guard.address};
    for (const FarMember& far : address->far) {
      if (const auto service = found.find({id, far.tenant}); service != found.end())
        service->second.ejected_elsewhere += far.ejected();
    }
  }
  for (const auto& [key, circuit] : circuits_) {
    const auto service = found.find(key.second);
    if (service != found.end() && circuit.is_ejected())
      service->second.ejected.push_back(circuit.replica);
  }
  std::vector<GuardedService> all;
  for (auto& [key, service] : found) {
    if (const auto counted = ejections_.find(key); counted != ejections_.end())
      service.ejections = counted->second;
    all.push_back(std::move(service));
  }
  return all;
}

}  // namespace sluice::controlplane
