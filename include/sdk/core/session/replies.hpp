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

struct RouterReply {
  std::uint64_t status = 0;  // agent::Refusal
  std::string text;
  std::uint64_t accepted_ns = 0;

  bool is_ok() const noexcept { return status == 0; }
  Error error() const { return agent::refused(status, text); }
};

struct RegisterReply : RouterReply {
  std::uint64_t heartbeat_s = 1;
  Id router;
  bool leaving = false;
  bool failback = false;
  bool alone = false;
  bool pinned = false;
  bool caches_subscribers = false;
  bool merges_stand_ins = false;
  bool standby = false;
  bool knows_passes = false;
  bool previous_key = false;
  Seal seal = Seal::kOff;
  std::optional<Endpoint> seen_from;
  std::optional<IpAddress> seen_to;
  std::optional<Id> ticket;
  std::uint64_t ticket_s = 0;
  std::optional<Id> report_ticket;
  std::uint32_t report_s = 0;
  bool error_texts = false;
  std::uint64_t cluster_round_trip_ms = 0;
  std::optional<agent::SelectorReport> selectors;
  std::string_view wanted_list;
  std::uint64_t wanted_offset = 0;
  bool knows_long_lists = false;
};

struct ResolveReply : RouterReply {
  std::optional<Id> address;
  std::uint64_t lease_s = 0;
  agent::RecordPage selected;
  std::string_view matches;  // These five are the other fields of Selected.
  std::string_view fields;
  std::uint64_t lease_ms = 0;
  std::uint64_t recall = 0;
  bool stalled = false;
  std::string_view trust;
  std::string_view trust_mac;
};

struct TenantTrust {
  struct Signer {
    std::uint32_t key = 0;
    std::array<std::uint8_t, 32> public_key{};
  };

  std::uint64_t tenant = 0;
  std::vector<Signer> signers;
  std::string voucher;
  Seal seal = Seal::kOff;
  bool is_readable = false;
  std::vector<std::string> offers;
  bool has_jobs = false;
};

// These return nullopt if the payload is damaged.
std::optional<RegisterReply> read_register_reply(std::string_view payload);
std::optional<ResolveReply> read_resolve_reply(std::string_view payload);
std::optional<TenantTrust> read_trust(std::string_view payload);

}  // namespace sluice::agentlib
