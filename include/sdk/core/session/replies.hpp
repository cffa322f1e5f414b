// The replies of routers, as sluice/agent/agent.proto defines them, with the fields that the
// library uses. Views point into the payload. Plain functions; any thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/agent/record_search.hpp"
#include "sluice/agent/seal.hpp"
#include "sluice/agent/selector_sync.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::agentlib {

// The fields that all replies have.
struct RouterReply {
  std::uint64_t status = 0;       // A value of agent::Refusal, or 0 for success.
  std::string text;               // This is the error message, or a warning after a success.
  std::uint64_t accepted_ns = 0;  // With kBadTime, the router accepts only later timestamps.

  bool is_ok() const noexcept { return status == 0; }
  Error error() const { return agent::refused(status, text); }
};

struct RegisterReply : RouterReply {
  std::uint64_t heartbeat_s = 1;
  Id router;
  bool leaving = false;             // The router is out of service.
  bool failback = false;            // The agent may return to its preferred router.
  bool alone = false;               // The router reaches no other router of its cluster.
  bool pinned = false;              // An operator has given the agent selectors at this router.
  bool caches_subscribers = false;  // Publishers may cache the results of their searches.
  bool merges_stand_ins = false;    // A stand-in's selectors count as those of its agent.
  bool standby = false;             // The router has accepted a standby registration.
  bool knows_passes = false;        // With kBadToken, this shows that the router supports passes.
  bool previous_key = false;        // The credential's key is being retired.
  Seal seal = Seal::kOff;
  std::optional<Endpoint> seen_from;  // The request's source, as the router saw it.
  std::optional<IpAddress> seen_to;   // The address at which the request arrived.
  std::optional<Id> ticket;           // Authenticates short heartbeats for `ticket_s` seconds.
  std::uint64_t ticket_s = 0;
  std::optional<Id> report_ticket;  // Authenticates call reports, which are due every `report_s`.
  std::uint32_t report_s = 0;
  bool error_texts = false;                 // Reports should include the errors of encrypted calls.
  std::uint64_t cluster_round_trip_ms = 0;  // The round trip to the most distant router.
  std::optional<agent::SelectorReport> selectors;
  std::string_view wanted_list;     // The digest of a LongList that the router lacks.
  std::uint64_t wanted_offset = 0;  // The router already has this many bytes of that list.
  bool knows_long_lists = false;
};

struct ResolveReply : RouterReply {
  std::optional<Id> address;  // The id for an expression, which is valid for `lease_s` seconds.
  std::uint64_t lease_s = 0;
  agent::RecordPage selected;  // One page of the agents whose selectors match a record.
  std::string_view matches;    // An array of SubscriberMatch.
  std::string_view fields;     // A SmallFilter of the fields that any selector uses.
  std::uint64_t lease_ms = 0;  // How long the publisher may cache this page.
  std::uint64_t recall = 0;    // If this is not 0, all leases end, and the agent must confirm it.
  bool stalled = false;        // A router has only just fallen silent, so a retry may succeed.
  bool pending = false;        // This is no page: the router waits for other routers.
  std::string_view trust;      // A serialised Trust message, which `trust_mac` authenticates.
  std::string_view trust_mac;
  bool lists_draining = false;  // One of the agents in the reply is being drained.
};

// What an agent needs to authenticate the agents of one tenant (Trust in agent.proto).
struct TenantTrust {
  // A public key that verifies vouchers, with the id of the tenant key to which it belongs.
  struct Signer {
    std::uint32_t key = 0;
    std::array<std::uint8_t, 32> public_key{};
  };

  std::uint64_t tenant = 0;
  std::vector<Signer> signers;
  std::string voucher;  // The agent's own certificate. This is empty for other tenants.
  Seal seal = Seal::kOff;
  bool is_readable = false;         // Payloads are authenticated, but not encrypted.
  std::vector<std::string> offers;  // The capabilities of another tenant that the agent may call.
  bool has_jobs = false;            // Only the jobs daemon may answer for the jobs capability.
};

// These return nullopt if the payload is damaged.
std::optional<RegisterReply> read_register_reply(std::string_view payload);
std::optional<ResolveReply> read_resolve_reply(std::string_view payload);
std::optional<TenantTrust> read_trust(std::string_view payload);

}  // namespace sluice::agentlib
