// The control plane's part in short heartbeats (sluice/wire/heartbeat.hpp): issues the tickets,
// renews the leases for each batch of heartbeats, and keeps leases from ending while the router
// itself misses heartbeats. Asks the agents that a new configuration concerns to register again.
// Nothing of this is stored. Control thread only; time is injected.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/base/rate_limit.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/route/ticket.hpp"

namespace sluice::controlplane {

struct RenewalPolicy {
  std::uint32_t ticket_s = 3600;  // 0: no tickets
  std::uint32_t heartbeats_per_second = 100'000;
  std::uint32_t requests_per_second = 10'000;
  // Tenant and key_id() of each tenants[].previous-token-key, sorted.
  std::vector<std::pair<std::uint16_t, std::uint32_t>> previous_keys = {};
  SealTerms seal_terms = {};
  bool wants_error_texts = false;  // metrics.error-texts
};

struct RenewalCounters {
  std::uint64_t renewed = 0;
  std::uint64_t refused = 0;  // the agent was told to register
  std::uint64_t excused = 0;  // times that a lease would have ended
};

// Per second, over the last few seconds.
struct RenewalLoad {
  std::uint64_t heartbeats = 0;
  std::uint64_t requests = 0;
  std::uint64_t dropped = 0;  // of both
};

class Renewals {
 public:
  struct Parts {
    Id router;
    SipKey ticket_key;
    // Returns selectors_digest() of the agent's selectors; nullopt while they are not known.
    std::function<std::optional<std::uint16_t>(const Id&)> selectors;
    // Sends the envelope to the sender of the heartbeat.
    std::function<void(const link::Beat&, const Envelope&)> answer;
  };
  Renewals(Registry& registry, Parts parts);
  ~Renewals();
  Renewals(const Renewals&) = delete;
  Renewals& operator=(const Renewals&) = delete;

  // Call this at the start and for each new configuration. Agents that would get another
  // answer to a registration are then told to register, as fast as a tenth of the requests allows.
  void configure(const RenewalPolicy& policy);
  const RenewalPolicy& policy() const { return policy_; }
  // Changes whenever the tenant's entry in policy().seal_terms does. 0: it has never had one.
  std::uint8_t seal_terms(std::uint16_t tenant) const { return seal_terms_[tenant]; }
  // For the dataplane. The tickets that this router has given under another name end within a time
  // that begins with the first call.
  link::HeartbeatSettings settings(bool leaving, Time now);

  // Returns how long a ticket for this registration lasts; 0: agent or dataplane cannot use one.
  std::uint32_t ticket_s(const Envelope& request, std::uint32_t marks) const {
    return understands_busy(request) && (marks & link::kGuardedPort) != 0 ? policy_.ticket_s : 0;
  }
  Ticket issue(const Requester& who, bool standby, Time now) const;

  // The dataplane has checked the tickets. Everything else is checked here.
  void take(std::span<const link::Beat> beats, Time now);
  // Call this when heartbeats of any agent may have been lost in the router.
  void missed_any(std::uint64_t now_ns) { missed_any_ns_ = now_ns; }
  // Whether the agent has missed a heartbeat and its repetitions, without the router's fault.
  bool is_overdue(const Agent& agent, std::uint64_t now_ns) const;

  // Call this every second, with all requests so far and what the router has dropped since.
  void measure(std::uint64_t now_ns, std::uint64_t requests, std::uint64_t dropped);
  const RenewalLoad& load() const { return load_; }
  const RenewalCounters& counters() const { return counters_; }

 private:
  void take_some(std::span<const link::Beat> beats, Time now);
  bool fits(const link::Beat& beat, const Agent& agent) const;
  bool has_its_selectors(const link::Beat& beat) const;
  bool has_old_terms(const Agent& agent, Time now) const;
  std::uint16_t generation() const {
    return sluice::load<std::uint16_t>(parts_.router.bytes.data());
  }
  void ask_to_register(const link::Beat& beat, Time now) const;
  std::uint64_t last_missed_ns(const Agent& agent) const;
  std::uint64_t excuse(const Agent& agent, const Lease& lease, std::uint64_t now_ns);

  Registry& registry_;
  Parts parts_;
  RenewalPolicy policy_;
  std::vector<std::uint8_t> seal_terms_ = std::vector<std::uint8_t>(UINT16_MAX + 1);  // by tenant
  RateLimit reminders_{0, 1};  // to agents with old terms
  std::optional<std::uint32_t> old_until_s_;
  // When the router last dropped something (monotonic; 0: never). An agent is excused only if that
  // was of its tenant and of its class, so a flood delays the end of few other leases.
  std::uint64_t missed_any_ns_ = 0;
  std::unordered_map<std::uint16_t, std::uint64_t> missed_of_tenant_ns_;
  std::vector<std::uint64_t> missed_of_class_ns_;
  RenewalCounters counters_;
  RenewalLoad load_;
  struct {
    std::uint64_t since_ns = 0;
    std::uint64_t heartbeats = 0;  // this total and the next: at that time
    std::uint64_t requests = 0;
    std::uint64_t dropped = 0;
  } period_;
};

}  // namespace sluice::controlplane
