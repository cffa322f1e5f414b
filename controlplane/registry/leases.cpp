#include "controlplane/registry/leases.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "sluice/agent/auth.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint32_t kLeasesPerBlock = 256;
constexpr std::size_t kBlocksAtOnce = 1024;  // takes about a millisecond if no lease has ended
constexpr std::uint32_t kNeverS = UINT32_MAX;

// Whether the renewal time in the store is too far behind the latest renewal. Agents renew three
// times per lease, and every other renewal is stored, so the stored time is less than half a lease
// behind. A crash shortens an agent's lease by no more than that.
bool is_stale(const Lease& lease, Time now) {
  const std::uint64_t told_ns = lease.told_s * kNsPerSecond;
  const std::uint64_t half_ns = lease.granted_s * kNsPerSecond / 2;
  // If the clock was set back, the stored time is also useless.
  return now.realtime_ns >= told_ns + half_ns || now.realtime_ns < told_ns;
}

std::uint16_t program_of(std::uint64_t incarnation) {
  return incarnation == 0 ? 0 : static_cast<std::uint16_t>(incarnation % UINT16_MAX + 1);
}

}  // namespace

Leases::Leases(Directory& directory, Departures& departures, const SipKey& key,
               std::size_t remembered_passes)
    : directory_(directory),
      departures_(departures),
      agents_(directory.agents()),
      credentials_(remembered_passes),
      endpoints_(key) {
  directory.observe(*this);
}

void Leases::agent_removed(std::uint32_t slot) {
  const auto lease = agents_.at(slot).lease;
  if (lease == kNoIndex) return;
  endpoints_.erase(lease);
  --counter_of(leases_[lease]);
  credentials_.release(leases_[lease].credential);
  leases_.release(lease);
}

std::uint32_t& Leases::counter_of(const Lease& lease) {
  const std::size_t tenant = agents_.at(lease.agent).tenant;
  if (by_seals_.size() <= tenant) by_seals_.resize(tenant + 1);
  return by_seals_[tenant][static_cast<std::size_t>(lease.seals)];
}

std::uint64_t Leases::count(Seals seals) const {
  std::uint64_t all = 0;
  for (const auto& of_tenant : by_seals_)
    all += of_tenant[std::to_underlying(seals)];
  return all;
}

void Leases::set_policy(const LeasePolicy& policy) {
  if (policy.grace_s < policy_.grace_s) std::ranges::fill(first_end_s_, 0);
  policy_ = policy;
}

// The clocks are read one after the other, so only a large difference means that one was set.
void Leases::note_clocks(Time now) {
  const auto ahead = static_cast<std::int64_t>(now.realtime_ns - now.monotonic_ns);
  if (std::abs(ahead - realtime_ahead_ns_) > static_cast<std::int64_t>(10 * kNsPerMs))
    realtime_ahead_ns_ = ahead;
}

std::uint64_t Leases::renewed_realtime_ns(const Lease& lease) const {
  const auto time_ns =
      static_cast<std::uint64_t>(std::max<std::int64_t>(lease.renewed_ns + realtime_ahead_ns_, 0));
  // restore() may have moved the renewal by whole seconds.
  if (!lease.restored || lease.is_short) return time_ns;
  return lease.told_s * kNsPerSecond + time_ns % kNsPerSecond;
}

KeptLease Leases::kept(const Lease& lease) const {
  const std::uint64_t short_until_ns = lease.is_short ? lease.told_s * kNsPerSecond : 0;
  return {.granted_s = lease.granted_s,
          .renewed_realtime_ns = std::max(renewed_realtime_ns(lease), short_until_ns),
          .request_timestamp_ns = lease.request_timestamp_ns,
          .moves = lease.moves};
}

void Leases::tell(Lease& lease, std::uint64_t renewed_s) {
  lease.told_s = static_cast<std::uint32_t>(renewed_s);
  const Agent& agent = agents_.at(lease.agent);
  directory_.record_changed(agent.id, agent.tenant);
}

Result<Leases::Granted> Leases::register_agent(const Registration& request, Time now) {
  if (auto ok = check_spec(request.id, request.name, request.capabilities); !ok) {
    return std::unexpected(ok.error());
  }
  const Claim claim{ClaimSource::kMessage, request.tenant};
  if (auto ok = directory_.check_claim(request.id, claim); !ok) return std::unexpected(ok.error());
  if (auto ok = check_time(request.id, request.timestamp_ns, now); !ok) {
    return std::unexpected(ok.error());
  }
  // A program that restarts unregisters first. Until that is durable, its return is only a move of
  // a stored agent, which a disk failure does not prevent.
  const auto* departure = departures_.find(request.id);
  const bool is_stored = departure != nullptr && departure->is_stored &&
                         departure->tenant == request.tenant && !request.is_from_other_router;
  const auto claimed =
      directory_.claim({.id = request.id,
                        .name = request.name,
                        .tenant = request.tenant,
                        .kind = AgentKind::kRegistered,
                        .endpoint = request.endpoint,
                        .capabilities = request.capabilities,
                        .contact = request.contact,
                        .standby = request.standby,
                        .is_stored = is_stored},
                       claim.source, static_cast<std::uint32_t>(now.realtime_ns / kNsPerSecond));
  if (!claimed) return std::unexpected(claimed.error());

  if (claimed->fresh) {
    const std::uint32_t number = leases_.allocate();
    leases_[number].agent = claimed->slot;
    directory_.set_lease(claimed->slot, number);
    departures_.erase(request.id);
    ++counters_.registered;
  } else {
    ++counters_.renewed;
  }
  const std::uint32_t number = agents_.at(claimed->slot).lease;
  Lease& lease = leases_[number];
  if (claimed->moved) {
    ++lease.moves;
    ++counters_.moved;
  }
  const std::uint32_t lease_s = granted(request.lease_s);
  const bool changed = credentials_.assign(lease.credential, request.credential) ||
                       claimed->moved || claimed->other || lease.granted_s != lease_s;
  lease.granted_s = lease_s;
  lease.renewed_ns = static_cast<std::int64_t>(now.monotonic_ns);
  note_clocks(now);
  lease.request_timestamp_ns = request.timestamp_ns;
  lease.restored = false;
  const std::uint16_t program = program_of(request.incarnation);
  const bool same_program = std::exchange(lease.program, program) == program && program != 0;
  schedule(number);
  lease.is_chosen = request.lease_s != 0;
  lease.knows_old_key = request.is_of_previous_key;
  if (!claimed->fresh) --counter_of(lease);
  lease.seals = request.seals ? Seals::kYes : Seals::kNo;
  ++counter_of(lease);
  lease.seal_terms = request.seal_terms;
  const bool was_short = lease.is_short;
  lease.is_short = request.short_s != 0;
  if (changed || was_short || lease.is_short || is_stale(lease, now))
    tell(lease, now.realtime_ns / kNsPerSecond + request.short_s);
  // A repeated request changes nothing, but its reply promises as much as that of the first.
  lease.is_unsaved = (changed || lease.is_unsaved) && directory_.admission().survives_restart();
  lease.is_new = lease.is_unsaved && (claimed->fresh ? !is_stored : lease.is_new);
  return Granted{.slot = claimed->slot,
                 .lease_s = lease_s,
                 .fresh = claimed->fresh,
                 .moved = claimed->moved,
                 .role = claimed->role,
                 .before = claimed->before,
                 .kept = lease.is_unsaved,
                 .is_new = lease.is_new,
                 .same_program = same_program,
                 .displaced = take_endpoint(number, request.incarnation != 0, now)};
}

bool Leases::is_other_program(const Agent& agent, std::uint64_t incarnation,
                              const Endpoint& from) const {
  const Lease* lease = find(agent);
  if (lease == nullptr || incarnation == 0) return false;
  return lease->program == 0 ? agent.endpoint != from : lease->program != program_of(incarnation);
}

// Enters the lease under its agent's endpoint, and removes the agents that cannot be there, too.
std::vector<Id> Leases::take_endpoint(std::uint32_t lease, bool is_exclusive, Time now) {
  constexpr std::size_t kMostAtOnce = 256;  // the next heartbeat removes more
  const Agent& owner = agents_.at(leases_[lease].agent);
  endpoints_.erase(lease);
  endpoints_.insert(lease, owner.endpoint);
  std::vector<Id> displaced;
  for (auto at = endpoints_.next(lease); at != kNoIndex && displaced.size() < kMostAtOnce;) {
    const Lease& other = leases_[std::exchange(at, endpoints_.next(at))];
    const Agent& agent = agents_.at(other.agent);
    // NAT may give two sockets the same port if they send to different addresses.
    if (agent.endpoint != owner.endpoint || agent.contact != owner.contact) continue;
    // The two may share a socket, and that agent has already displaced all that may not.
    if (!is_exclusive && other.program == 0) break;
    displaced.push_back(agent.id);
    depart(agent, other.request_timestamp_ns, now.monotonic_ns);
    ++counters_.expired;
  }
  return displaced;
}

Status Leases::unregister(const Requester& who, Time now) {
  const auto slot = agents_.find(who.id);
  if (slot == kNoIndex) {
    const auto* departure = departures_.find(who.id);
    if (departure == nullptr || departure->tenant != who.tenant) {
      return fail(ErrorCode::kNotFound, "no agent " + to_string(who.id));
    }
    if (auto ok = check_time(who.id, who.timestamp_ns, now); !ok) return ok;
    departures_.set_timestamp(who.id, who.timestamp_ns);
    directory_.record_changed(who.id, who.tenant);
    return {};
  }
  const Claim claim{ClaimSource::kMessage, who.tenant};
  if (auto ok = directory_.check_claim(who.id, claim); !ok) return ok;
  if (auto ok = check_time(who.id, who.timestamp_ns, now); !ok) return ok;
  const Agent& agent = agents_.at(slot);
  if (agent.endpoint != who.endpoint) {
    return fail(ErrorCode::kAlreadyExists, "agent " + to_string(who.id) +
                                               " has since registered from another endpoint, " +
                                               to_string(agent.endpoint));
  }
  depart(agent, who.timestamp_ns, now.monotonic_ns);
  ++counters_.unregistered;
  return {};
}

Status Leases::note_request(const Requester& who, Time now) {
  const auto slot = agents_.find(who.id);
  if (slot != kNoIndex && agents_.at(slot).tenant != who.tenant) {
    return fail(ErrorCode::kAlreadyExists,
                "agent " + to_string(who.id) + " is registered under another tenant");
  }
  if (auto ok = check_time(who.id, who.timestamp_ns, now); !ok) return ok;
  if (slot != kNoIndex && agents_.at(slot).lease != kNoIndex) {
    Lease& lease = leases_[agents_.at(slot).lease];
    registration_times_.set(slot, who.timestamp_ns, registered_ns(lease));
    lease.request_timestamp_ns = who.timestamp_ns;
  }
  return {};
}

bool Leases::note_move(const Requester& who, Time now) {
  const bool is_latest = note_request(who, now).has_value();
  const auto slot = agents_.find(who.id);
  const Lease* lease = slot == kNoIndex ? nullptr : find(agents_.at(slot));
  if (lease == nullptr || agents_.at(slot).tenant != who.tenant) return is_latest;
  if (!is_latest && who.timestamp_ns <= registered_ns(*lease)) return false;
  registration_times_.set(slot, lease->request_timestamp_ns, who.timestamp_ns);
  return true;
}

bool Leases::confirm(const Id& id, std::uint64_t timestamp_ns, bool is_written) {
  const auto slot = agents_.find(id);
  if (slot == kNoIndex || agents_.at(slot).lease == kNoIndex) return false;
  Lease& lease = leases_[agents_.at(slot).lease];
  if (lease.is_new && !is_written) return false;
  lease.is_new = false;
  if (lease.request_timestamp_ns == timestamp_ns)
    lease.is_unsaved = false;  // else a later one waits
  return true;
}

void Leases::withdraw(const Id& id, std::uint64_t timestamp_ns) {
  const auto slot = agents_.find(id);
  if (slot == kNoIndex) return;
  const Lease* lease = find(agents_.at(slot));
  if (lease == nullptr || lease->request_timestamp_ns != timestamp_ns) return;
  // The agent registered only once, so the time of its last renewal is also the time of its
  // registration.
  depart(agents_.at(slot), timestamp_ns, static_cast<std::uint64_t>(lease->renewed_ns));
}

std::uint64_t Leases::last_request_ns(const Id& id) const {
  if (const auto slot = agents_.find(id); slot != kNoIndex) {
    const Lease* lease = find(agents_.at(slot));
    return lease == nullptr ? 0 : lease->request_timestamp_ns;
  }
  const auto* departure = departures_.find(id);
  return departure == nullptr ? 0 : departure->timestamp_ns;
}

Status Leases::check_time(const Id& id, std::uint64_t timestamp_ns, Time now) const {
  const std::uint64_t last = last_request_ns(id);
  // If the last timestamp is further ahead than any request may be, all clocks were ahead and have
  // been corrected since.
  const bool was_set_back = last > now.realtime_ns + agent::kTimestampWindowNs;
  if (timestamp_ns > last || was_set_back) return {};
  return fail(ErrorCode::kTimeout,
              "a request with the same or a later timestamp was already accepted");
}

void Leases::depart(const Agent& agent, std::uint64_t timestamp_ns, std::uint64_t now_ns) {
  const Id id = agent.id;
  const Lease* lease = find(agent);
  const bool is_stored = lease != nullptr && !lease->is_new;
  departures_.add(id, {timestamp_ns, now_ns + Departures::kKeptNs, agent.tenant, is_stored});
  [[maybe_unused]] const auto removed = directory_.remove(id);
}

bool Leases::expire(Time now, std::size_t max,
                    const std::function<void(const Agent&)>& on_expired) {
  const std::uint64_t now_s = now.monotonic_ns / kNsPerSecond;
  note_clocks(now);
  const bool more_departures = departures_.expire(now.monotonic_ns, max);
  std::size_t swept = 0;
  for (std::size_t n = 0; n < first_end_s_.size(); ++n, ++next_block_) {
    if (next_block_ == first_end_s_.size()) next_block_ = 0;
    if (first_end_s_[next_block_] > now_s) continue;
    if (swept++ == kBlocksAtOnce || !sweep(next_block_, now, max, on_expired)) return true;
  }
  return more_departures;
}

// Ends the leases of a block that are due, and subtracts them from `max`. Returns false if that did
// not allow all.
bool Leases::sweep(std::uint32_t block, Time now, std::size_t& max,
                   const std::function<void(const Agent&)>& on_expired) {
  const std::uint64_t now_s = now.monotonic_ns / kNsPerSecond;
  const std::uint32_t last = std::min(leases_.end(), (block + 1) * kLeasesPerBlock);
  std::uint64_t first_end_s = kNeverS;
  for (std::uint32_t number = block * kLeasesPerBlock; number < last; ++number) {
    const Lease& lease = leases_[number];
    if (lease.agent == kNoIndex) continue;
    if (const std::uint64_t end = end_s(lease); end > now_s) {
      // A short heartbeat may end a restored lease before the time that it is kept for.
      first_end_s = std::min({first_end_s, end, now_s + lease.granted_s + policy_.grace_s + 1});
      continue;
    }
    const Agent& agent = agents_.at(lease.agent);
    if (const auto end = excuse_ ? excuse_(agent, lease, now.monotonic_ns) / kNsPerSecond : 0;
        end > now_s) {
      first_end_s = std::min(first_end_s, end);
      continue;
    }
    if (max == 0) return false;
    --max;
    if (on_expired) on_expired(agent);
    depart(agent, lease.request_timestamp_ns, now.monotonic_ns);
    ++counters_.expired;
  }
  first_end_s_[block] = static_cast<std::uint32_t>(first_end_s);
  return true;
}

std::uint64_t Leases::expires_ns(const Lease& lease) const {
  const std::int64_t end =
      lease.renewed_ns +
      static_cast<std::int64_t>((std::uint64_t{lease.granted_s} + policy_.grace_s) * kNsPerSecond);
  return std::max<std::uint64_t>(static_cast<std::uint64_t>(std::max<std::int64_t>(end, 0)),
                                 lease.restored ? restored_until_s_ * kNsPerSecond : 0);
}

// Returns the first second in which both lease and grace period have ended.
std::uint64_t Leases::end_s(const Lease& lease) const {
  const auto end = lease.renewed_ns / static_cast<std::int64_t>(kNsPerSecond) + lease.granted_s +
                   policy_.grace_s + 1;
  return std::max<std::uint64_t>(static_cast<std::uint64_t>(std::max<std::int64_t>(end, 0)),
                                 lease.restored ? restored_until_s_ : 0);
}

// Must be called whenever the lease may end earlier than before.
void Leases::schedule(std::uint32_t number) {
  const std::size_t block = number / kLeasesPerBlock;
  if (first_end_s_.size() <= block) first_end_s_.resize(block + 1, kNeverS);
  first_end_s_[block] =
      std::min(first_end_s_[block], static_cast<std::uint32_t>(end_s(leases_[number])));
}

void Leases::restore(std::uint32_t slot, const KeptLease& kept, Time now) {
  const std::uint32_t number = leases_.allocate();
  directory_.set_lease(slot, number);
  Lease& lease = leases_[number];
  lease.agent = slot;
  endpoints_.insert(number, agents_.at(slot).endpoint);
  // Also above the policy's bounds: the agent sends its heartbeats by what it was granted.
  lease.granted_s = kept.granted_s;
  note_clocks(now);
  const std::uint64_t renewed_ns = std::min(kept.renewed_realtime_ns, now.realtime_ns);
  // The timestamp is limited, so that the agent can still renew if its clock and ours were ahead
  // and have been corrected since.
  lease.request_timestamp_ns =
      std::min(kept.request_timestamp_ns, now.realtime_ns + Departures::kKeptNs);
  // If the last request is in the future, too, the clock was set back instead.
  lease.is_short = kept.renewed_realtime_ns > now.realtime_ns &&
                   kept.request_timestamp_ns <= now.realtime_ns + agent::kTimestampWindowNs;
  lease.told_s = static_cast<std::uint32_t>(
      (lease.is_short ? kept.renewed_realtime_ns : renewed_ns) / kNsPerSecond);
  lease.moves = kept.moves;
  lease.credential = credentials_.hold_restored(kept.credential);
  lease.seals = kept.credential.is_pass() ? Seals::kUnknown : Seals::kNo;
  ++counter_of(lease);
  lease.restored = true;
  // If the clock was set back, the agent gets at most a full lease. If the clock jumped ahead or
  // the machine was off for long, the lease has ended and the grace period begins now.
  const std::uint64_t elapsed_s = (now.realtime_ns - renewed_ns + kNsPerSecond - 1) / kNsPerSecond;
  const std::uint64_t over_s = elapsed_s - std::min<std::uint64_t>(elapsed_s, lease.granted_s);
  lease.renewed_ns =
      static_cast<std::int64_t>(renewed_ns + over_s * kNsPerSecond) - realtime_ahead_ns_;
  schedule(number);
}

bool Leases::is_over(const KeptLease& kept, Time now) const {
  if (kept.granted_s == 0) return false;
  const std::uint64_t lasts_s = std::uint64_t{kept.granted_s} + policy_.grace_s;
  return kept.renewed_realtime_ns + lasts_s * kNsPerSecond <= now.realtime_ns;
}

void Leases::keep_restored_until(std::uint64_t deadline_ns) {
  restored_until_s_ = static_cast<std::uint32_t>(deadline_ns / kNsPerSecond);
}

void Leases::tell_renewals() {
  for (std::uint32_t number = 0; number < leases_.end(); ++number) {
    Lease& lease = leases_[number];
    if (lease.agent == kNoIndex || lease.is_short || lease.restored) continue;
    const std::uint64_t renewed_s = renewed_realtime_ns(lease) / kNsPerSecond;
    if (lease.told_s != renewed_s) tell(lease, renewed_s);
  }
}

}  // namespace sluice::controlplane
