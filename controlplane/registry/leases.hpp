// Manages the agents that register themselves: their requests and their leases. Control thread
// only; time is injected. 48 bytes per lease.
//
// A renewal stores one time and nothing else. To find the leases that have ended, each block of
// leases has a time before which none of them does, and is read when that time has come.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/registry/credentials/credential_table.hpp"
#include "controlplane/registry/departures.hpp"
#include "controlplane/registry/directory.hpp"
#include "controlplane/registry/endpoint_index.hpp"
#include "controlplane/registry/registration_times.hpp"
#include "controlplane/registry/slot_array.hpp"

namespace sluice::controlplane {

// The longest lease that a configuration can grant.
inline constexpr std::uint32_t kMaxLeaseSeconds = 86'400;

struct LeasePolicy {
  std::uint32_t default_s = 30;
  std::uint32_t min_s = 5;
  std::uint32_t max_s = 3600;
  std::uint32_t grace_s = 10;
};

// Whether an agent can seal its calls. That is not stored, so it is unknown for a restored lease
// with a pass.
enum class Seals : std::uint8_t { kUnknown, kYes, kNo };

struct Lease {
  std::uint32_t agent = kNoIndex;  // slot
  std::uint32_t granted_s = 0;
  std::int64_t renewed_ns = 0;             // monotonic; negative: before the machine started
  std::uint64_t request_timestamp_ns = 0;  // of the last accepted request
  // The renewal that was last reported to the observers, in seconds since the Unix epoch; 0: none.
  // Short heartbeats are never reported: for them, it is the time until which they count.
  std::uint32_t told_s = 0;
  std::uint32_t moves = 0;
  std::uint32_t credential = CredentialTable::kNoNumber;  // in Leases::credentials()
  std::uint16_t program = 0;  // digest of Register.incarnation; 0: unknown
  bool restored : 1 = false;  // restored after a restart and not renewed since
  bool is_short : 1 = false;  // may be renewed by short heartbeats: see Leases::takes_short()
  // These two are not stored, so a restored lease has neither.
  bool is_chosen : 1 = false;      // the agent has asked for a duration
  bool knows_old_key : 1 = false;  // it was told that its credential is of the previous key
  // Until Leases::confirm(): a change is being written; nothing of the agent has been written.
  bool is_unsaved : 1 = false;
  bool is_new : 1 = false;
  Seals seals : 2 = Seals::kUnknown;
  std::uint8_t seal_terms = 0;  // Renewals::seal_terms() at its registration; not stored
};
static_assert(sizeof(Lease) == 40);

// The data of a lease that survives a restart.
struct KeptLease {
  std::uint32_t granted_s = 0;
  std::uint64_t renewed_realtime_ns = 0;  // in the future: short heartbeats count until then
  std::uint64_t request_timestamp_ns = 0;
  std::uint32_t moves = 0;
  Credential credential = {};
};

struct Registration {
  Id id;
  std::string_view name;
  std::uint16_t tenant = 0;
  Endpoint endpoint;
  std::span<const std::string> capabilities;
  std::uint32_t lease_s = 0;  // requested duration; 0: the default
  std::uint64_t timestamp_ns = 0;
  std::uint16_t contact = 0;  // number in Contacts: the address that received the request
  bool standby = false;
  std::uint64_t incarnation = 0;  // 0: the program names none, and may share its socket
  Credential credential = {};
  std::uint32_t short_s = 0;  // short heartbeats count for this long from now on
  bool is_of_previous_key = false;
  bool seals = false;
  std::uint8_t seal_terms = 0;
  bool is_from_other_router = false;
};

// The sender of a request other than a registration: its proven identity and its address.
struct Requester {
  Id id;
  std::uint16_t tenant = 0;
  Endpoint endpoint;
  std::uint64_t timestamp_ns = 0;
  bool is_arriving = false;  // Register.arriving
};

struct LeaseCounters {
  std::uint64_t registered = 0;  // new agents
  std::uint64_t renewed = 0;
  std::uint64_t moved = 0;
  std::uint64_t unregistered = 0;
  std::uint64_t expired = 0;
};

class Leases final : private RegistryObserver {
 public:
  Leases(Directory& directory, Departures& departures, const SipKey& key,
         std::size_t remembered_passes);
  Leases(const Leases&) = delete;
  Leases& operator=(const Leases&) = delete;

  void set_policy(const LeasePolicy& policy);
  const LeasePolicy& policy() const { return policy_; }
  // Call this before the first lease, with the number that there may be.
  void expect(std::size_t leases) { endpoints_.expect(leases); }

  struct Granted {
    std::uint32_t slot;
    std::uint32_t lease_s;
    bool fresh;
    bool moved;
    bool role;                  // a known agent has become a standby, or is one no longer
    Endpoint before;            // the previous endpoint, if moved
    bool kept;                  // this change or an earlier one is being written: call confirm()
    bool is_new;                // the agent is fresh, or has not been written since it was
    bool same_program;          // as in the agent's last registration
    std::vector<Id> displaced;  // agents that had this endpoint, and whose leases have ended
  };
  // Adds an agent, renews its lease, or moves it. kTimeout: the timestamp is not later than that of
  // the agent's last request. kAlreadyExists: another claim to the id wins (claim.hpp).
  // kUnavailable: the agent is new and cannot be stored. Ends the leases of other agents at the
  // same endpoint if either has an incarnation: the socket has a new owner, who must not get their
  // messages.
  Result<Granted> register_agent(const Registration& request, Time now);
  // Renews the lease of a registered agent for a short heartbeat, if it takes one. Stores nothing.
  bool renew(const Agent& agent, Time now) {
    Lease& lease = leases_[agent.lease];
    if (!takes_short(lease, now)) return false;
    lease.renewed_ns = static_cast<std::int64_t>(now.monotonic_ns);
    lease.restored = false;
    ++counters_.renewed;
    return true;
  }
  // From now on, only a registration renews the lease of this agent, which takes short heartbeats.
  void end_short(const Agent& agent, Time now) {
    leases_[agent.lease].told_s = static_cast<std::uint32_t>(now.realtime_ns / 1'000'000'000);
  }
  // Returns whether a registration comes from another program than the agent's last one. The store
  // does not have the program, so the endpoint decides for a restored lease.
  bool is_other_program(const Agent& agent, std::uint64_t incarnation, const Endpoint& from) const;
  // Whether the policy has changed so that the agent must get another duration.
  bool is_outdated(const Lease& lease) const {
    return granted(lease.is_chosen ? lease.granted_s : 0) != lease.granted_s;
  }
  // `excuse` is asked before a lease ends. It returns a later time (monotonic) if the router may
  // have missed the agent's heartbeats.
  using Excuse = std::function<std::uint64_t(const Agent&, const Lease&, std::uint64_t now_ns)>;
  void set_excuse(Excuse excuse) { excuse_ = std::move(excuse); }
  // Succeeds again for an agent that has just left, because the reply to its first request may have
  // been lost. kTimeout and kAlreadyExists: as for register_agent(); kAlreadyExists also if the
  // agent has since moved to another endpoint.
  Status unregister(const Requester& who, Time now);
  // Records the timestamp of a request that changes nothing, so that the request cannot be
  // replayed.
  Status note_request(const Requester& who, Time now);
  // Like note_request(), for a registration at another router. An agent keeps sending queries to
  // this router until it has moved, so only its registrations can make that one outdated.
  bool note_move(const Requester& who, Time now);
  // Returns the timestamp of the agent's last registration, also of one that note_move() accepted.
  std::uint64_t registered_ns(const Lease& lease) const {
    return registration_times_.get(lease.agent, lease.request_timestamp_ns);
  }
  // Returns the timestamp of the agent's last accepted request; 0 if none is remembered.
  std::uint64_t last_request_ns(const Id& id) const;
  // Fails if this request or a later one of the agent was accepted.
  Status check_time(const Id& id, std::uint64_t timestamp_ns, Time now) const;
  // Ends the wait of a registration for the disk. Returns false if the agent is unknown, or is new
  // and was not written.
  bool confirm(const Id& id, std::uint64_t timestamp_ns, bool is_written);
  // Removes a registration that could not be stored, unless the agent has sent another request
  // since. The request cannot be replayed.
  void withdraw(const Id& id, std::uint64_t timestamp_ns);
  // Removes at most `max` agents whose lease and grace period have ended. Returns whether more may
  // be due; it should then be called again soon.
  bool expire(Time now, std::size_t max, const std::function<void(const Agent&)>& on_expired);

  const Lease* find(const Agent& agent) const {
    return agent.lease == kNoIndex ? nullptr : &leases_[agent.lease];
  }
  // Returns the monotonic time at which the agent is removed if it does not renew; includes the
  // grace period.
  std::uint64_t expires_ns(const Lease& lease) const;
  std::uint64_t renewed_realtime_ns(const Lease& lease) const;
  // Returns what to store. The agent may renew the lease up to that time without another record.
  KeptLease kept(const Lease& lease) const;
  // Whether a short heartbeat may renew this lease now.
  static bool takes_short(const Lease& lease, Time now) {
    return lease.is_short && now.realtime_ns / 1'000'000'000 < lease.told_s;
  }
  const CredentialTable& credentials() const { return credentials_; }
  CredentialTable& credentials() { return credentials_; }
  std::uint64_t count(std::uint16_t tenant, Seals seals) const {
    return tenant < by_seals_.size() ? by_seals_[tenant][std::to_underlying(seals)] : 0;
  }
  std::uint64_t count(Seals seals) const;  // of all tenants
  const LeaseCounters& counters() const { return counters_; }
  std::size_t memory_bytes() const { return leases_.memory_bytes() + endpoints_.memory_bytes(); }

  // Restores an agent's lease after a restart. The remaining time is computed with the realtime
  // clock, but never exceeds the granted duration, even if the clock was changed. If no time is
  // left, the grace period begins.
  void restore(std::uint32_t slot, const KeptLease& kept, Time now);
  // Prefetches what restore() needs for an agent at this endpoint.
  void prefetch(const Endpoint& endpoint) const { endpoints_.prefetch(endpoint); }
  // Whether lease and grace period have ended according to the realtime clock.
  bool is_over(const KeptLease& kept, Time now) const;
  // Sets the earliest end of restored leases that have not been renewed (monotonic), because agents
  // could not renew while the router was down.
  void keep_restored_until(std::uint64_t deadline_ns);
  // Reports all signed renewals that have not been reported to the observers yet; called before an
  // orderly stop.
  void tell_renewals();

 private:
  void agent_removed(std::uint32_t slot) override;

  std::uint32_t granted(std::uint32_t wanted_s) const {
    return std::clamp(wanted_s == 0 ? policy_.default_s : wanted_s, policy_.min_s, policy_.max_s);
  }
  std::uint64_t end_s(const Lease& lease) const;
  std::uint32_t& counter_of(const Lease& lease);
  void schedule(std::uint32_t lease);
  bool sweep(std::uint32_t block, Time now, std::size_t& max,
             const std::function<void(const Agent&)>& on_expired);
  void note_clocks(Time now);
  void tell(Lease& lease, std::uint64_t renewed_s);
  std::vector<Id> take_endpoint(std::uint32_t lease, bool is_exclusive, Time now);
  void depart(const Agent& agent, std::uint64_t timestamp_ns, std::uint64_t now_ns);

  Directory& directory_;
  Departures& departures_;
  RegistrationTimes registration_times_;
  const AgentTable& agents_;
  SlotArray<Lease> leases_;
  CredentialTable credentials_;
  EndpointIndex endpoints_;
  std::vector<std::array<std::uint32_t, 3>> by_seals_;  // by tenant

  std::vector<std::uint32_t> first_end_s_;  // by block: none of its leases ends earlier
  std::uint32_t next_block_ = 0;            // where expire() goes on
  std::int64_t realtime_ahead_ns_ = 0;      // of the monotonic clock
  std::uint32_t restored_until_s_ = 0;
  LeasePolicy policy_;
  Excuse excuse_;
  LeaseCounters counters_;
};

}  // namespace sluice::controlplane
