#include "controlplane/registry/renewals.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/cpu/prefetch.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kBeatsAtOnce = 32;
constexpr std::uint64_t kLoadPeriodNs = 5 * kNsPerSecond;
// A router that stays overloaded must still forget dead agents at some time.
constexpr std::uint64_t kLongestExcuseNs = 3600 * kNsPerSecond;

// Per second, for registrations that the router asks for and that can wait.
std::uint32_t spare_requests(const RenewalPolicy& policy) {
  return std::max(policy.requests_per_second / 10, 1U);
}

}  // namespace

Renewals::Renewals(Registry& registry, Parts parts)
    : registry_(registry), parts_(std::move(parts)), missed_of_class_ns_(link::kBeatClasses) {
  registry_.leases.set_excuse(std::bind_front(&Renewals::excuse, this));
  configure({});
}

Renewals::~Renewals() {
  registry_.leases.set_excuse({});
}

void Renewals::configure(const RenewalPolicy& policy) {
  SealTerms changed;
  std::ranges::set_symmetric_difference(policy_.seal_terms, policy.seal_terms,
                                        std::inserter(changed, changed.end()));
  for (const auto& [tenant, hash] : changed)
    seal_terms_[tenant] = static_cast<std::uint8_t>(seal_terms_[tenant] % UINT8_MAX + 1);
  policy_ = policy;
  const std::uint32_t per_second = spare_requests(policy);
  reminders_.set(per_second, kNsPerSecond / per_second);
}

link::HeartbeatSettings Renewals::settings(bool leaving, Time now) {
  if (!old_until_s_) {
    const std::uint64_t spread_s = registry_.agents().size() / spare_requests(policy_);
    old_until_s_ = static_cast<std::uint32_t>(now.realtime_ns / kNsPerSecond +
                                              std::min<std::uint64_t>(spread_s, kMaxLeaseSeconds));
  }
  return {.per_second = policy_.heartbeats_per_second,
          .old_until_s = *old_until_s_,
          .generation = generation(),
          .leaving = static_cast<std::uint8_t>(leaving),
          .reports = 0};
}

Ticket Renewals::issue(const Requester& who, bool standby, Time now) const {
  return make_ticket(
      parts_.ticket_key, {who.id, who.endpoint.address, who.endpoint.port, who.tenant},
      {.until_s = static_cast<std::uint32_t>(now.realtime_ns / kNsPerSecond + policy_.ticket_s),
       .generation = generation(),
       .standby = static_cast<std::uint16_t>(standby)});
}

void Renewals::measure(std::uint64_t now_ns, std::uint64_t requests, std::uint64_t dropped) {
  period_.dropped += dropped;
  if (now_ns - period_.since_ns < kLoadPeriodNs) return;
  const std::uint64_t heartbeats = counters_.renewed + counters_.refused;
  const auto rate = [&](std::uint64_t count) {
    return count * kNsPerSecond / (now_ns - period_.since_ns);
  };
  load_ = {.heartbeats = rate(heartbeats - period_.heartbeats),
           .requests = rate(requests - period_.requests),
           .dropped = rate(period_.dropped)};
  period_ = {.since_ns = now_ns, .heartbeats = heartbeats, .requests = requests, .dropped = 0};
}

void Renewals::take(std::span<const link::Beat> beats, Time now) {
  for (std::size_t done = 0; done < beats.size(); done += kBeatsAtOnce)
    take_some(beats.subspan(done, std::min(kBeatsAtOnce, beats.size() - done)), now);
}

// Index, agent and lease are each far away in memory, so each step is taken for all heartbeats
// before the next.
void Renewals::take_some(std::span<const link::Beat> beats, Time now) {
  const AgentTable& agents = registry_.agents();
  std::array<std::uint64_t, kBeatsAtOnce> hashes{};
  std::array<std::uint32_t, kBeatsAtOnce> slots{};
  const auto prefetch_whole = [](const auto& record) {
    prefetch_far(&record);
    prefetch_far(reinterpret_cast<const char*>(&record) + sizeof record - 1);
  };
  for (std::size_t i = 0; i < beats.size(); ++i) {
    hashes[i] = agents.hash_of(beats[i].agent);
    agents.prefetch(hashes[i]);
  }
  for (std::size_t i = 0; i < beats.size(); ++i)
    if (const auto slot = agents.guess(hashes[i]); slot != kNoIndex)
      prefetch_whole(agents.at(slot));
  for (std::size_t i = 0; i < beats.size(); ++i) {
    slots[i] = agents.find(beats[i].agent, hashes[i]);
    if (slots[i] == kNoIndex) continue;
    if (const Lease* lease = registry_.leases.find(agents.at(slots[i]))) prefetch_whole(*lease);
  }
  for (std::size_t i = 0; i < beats.size(); ++i) {
    const link::Beat& beat = beats[i];
    if (beat.kind == link::BeatKind::kLost) {
      missed_any(now.monotonic_ns);
    } else if (beat.kind == link::BeatKind::kDropped) {
      missed_of_tenant_ns_[beat.tenant] = now.monotonic_ns;
      missed_of_class_ns_[link::beat_class(beat.agent)] = now.monotonic_ns;
    } else if (slots[i] != kNoIndex && fits(beat, agents.at(slots[i])) &&
               registry_.leases.renew(agents.at(slots[i]), now) && has_its_selectors(beat)) {
      ++counters_.renewed;
      const Agent& agent = agents.at(slots[i]);
      if (has_old_terms(agent, now) && reminders_.allow(now.monotonic_ns)) {
        registry_.leases.end_short(agent, now);
        ask_to_register(beat, now);
      }
    } else {
      ++counters_.refused;
      ask_to_register(beat, now);
    }
  }
}

bool Renewals::has_its_selectors(const link::Beat& beat) const {
  return beat.selectors == 0 ||
         parts_.selectors(beat.agent).value_or(beat.selectors) == beat.selectors;
}

// Whether the agent is still registered as it was when it got the ticket.
bool Renewals::fits(const link::Beat& beat, const Agent& agent) const {
  return agent.lease != kNoIndex && agent.tenant == beat.tenant &&
         agent.endpoint == Endpoint{beat.remote, beat.udp_port} &&
         agent.standby == (beat.kind == link::BeatKind::kStandby);
}

// Looks only at the lease, so it also finds what has changed while no control plane ran. Changes
// that forbid a lease are not its matter: they end it (credentials/lease_sweep.hpp).
bool Renewals::has_old_terms(const Agent& agent, Time now) const {
  const Lease& lease = *registry_.leases.find(agent);
  if (registry_.leases.is_outdated(lease)) return true;
  if (lease.seals != Seals::kNo && lease.seal_terms != seal_terms(agent.tenant)) return true;
  if (lease.told_s > now.realtime_ns / kNsPerSecond + policy_.ticket_s) return true;
  if (policy_.previous_keys.empty() || lease.knows_old_key) return false;
  const Credential& credential = registry_.leases.credentials().at(lease.credential);
  return std::ranges::binary_search(policy_.previous_keys,
                                    std::pair(credential.tenant, credential.key));
}

void Renewals::ask_to_register(const link::Beat& beat, Time now) const {
  parts_.answer(beat, make_reminder(beat.agent, beat.tenant, parts_.router, now.realtime_ns));
}

// Returns when the router may last have lost a heartbeat of this agent; 0: never.
std::uint64_t Renewals::last_missed_ns(const Agent& agent) const {
  const auto tenant = missed_of_tenant_ns_.find(agent.tenant);
  if (tenant == missed_of_tenant_ns_.end()) return missed_any_ns_;
  return std::max(missed_any_ns_,
                  std::min(tenant->second, missed_of_class_ns_[link::beat_class(agent.id)]));
}

bool Renewals::is_overdue(const Agent& agent, std::uint64_t now_ns) const {
  const Lease* lease = registry_.leases.find(agent);
  if (lease == nullptr || lease->restored) return false;
  const std::uint64_t wait_ns = (lease->granted_s / 3 + 3) * kNsPerSecond;
  return now_ns > static_cast<std::uint64_t>(lease->renewed_ns) + wait_ns &&
         now_ns > last_missed_ns(agent) + wait_ns;
}

// An agent sends a heartbeat in each third of its lease. So half a lease after the last loss, one
// that is alive has been heard.
std::uint64_t Renewals::excuse(const Agent& agent, const Lease& lease, std::uint64_t now_ns) {
  const std::uint64_t missed_ns = last_missed_ns(agent);
  if (missed_ns == 0) return 0;
  const std::uint64_t wait_s = (lease.granted_s + 1) / 2 + registry_.leases.policy().grace_s + 1;
  const std::uint64_t until_ns = std::min(missed_ns + wait_s * kNsPerSecond,
                                          registry_.leases.expires_ns(lease) + kLongestExcuseNs);
  if (until_ns / kNsPerSecond > now_ns / kNsPerSecond) ++counters_.excused;
  return until_ns;
}

}  // namespace sluice::controlplane
