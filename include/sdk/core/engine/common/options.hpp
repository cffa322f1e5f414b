// The inputs of an Engine, grouped by their owners: the program chooses the options, the Driver
// writes the router's state, and the Channels write the state of encryption. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sluice/agent.h"
#include "sluice/agent/seal.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/hash/siphash.hpp"
#include "sluice/wire/frame.hpp"

namespace sluice::agent {
struct PassClaims;
}

namespace sluice::agentlib {

// Returns the incarnation of a process that starts at this time. A later start always has a higher
// one, also within the same millisecond.
constexpr std::uint64_t incarnation_at(std::uint64_t unix_ns) noexcept {
  return unix_ns / kNsPerMs << 20 | unix_ns % kNsPerMs;
}

struct EngineOptions {
  Id self;  // this agent's id
  std::uint16_t tenant = 0;
  // Identifies this process among those with the agent's name. The transport may raise it.
  std::uint64_t incarnation = 0;
  std::uint32_t datagram_bytes = 1472;   // the largest to be sent, envelope included
  std::uint32_t sealed_bytes = 0;        // bytes that encryption adds to each datagram
  std::uint64_t max_memory = 256 << 20;  // the limit of the MemoryBudget, in bytes
  // New messages are refused or dropped while this many accepted ones are unfinished. The same
  // limit applies to each publisher's out-of-order records.
  std::uint32_t max_waiting = 1000;
  // How long a call waits for a receiver to accept it, or for its expression to be resolved. It is
  // also the default time limit of a call to all replicas.
  std::uint64_t accept_timeout_ns = 10 * kNsPerSecond;
  // The size of the socket's receive buffer, which is divided among the senders as their credit.
  std::uint32_t socket_bytes = 128 << 10;
  // Beyond this many peers, calls to new agents fail, and frames from new agents are ignored.
  std::uint32_t max_peers = 200'000;
  // The agent_feature bits that this agent announces to its peers.
  std::uint32_t features = agent_feature::kCompression | agent_feature::kParts |
                           agent_feature::kReturns | agent_feature::kTurns | agent_feature::kRuns |
                           agent_feature::kShared;
  // If true, the program reads streamed requests chunk by chunk. Otherwise they are joined.
  bool hands_out_parts = false;
  std::uint64_t epoch_ns = 0;  // Unix time when the engine's clock was 0
  SipKey secret{};             // random; for numbers that other agents must not guess
  // The program compresses payloads, so the engine asks peers whether they support that.
  bool compresses = false;
  // The minimum size of a payload that the program compresses, or 0 if it compresses none.
  std::uint32_t compress_from = 0;
  // Encrypted payloads may be compressed too, although their length then depends on their content.
  bool compresses_encrypted = false;
  // How long a draining agent may take to finish its accepted messages.
  std::uint64_t close_timeout_ns = SLUICE_CLOSE_TIMEOUT_MS * kNsPerMs;
  // A cancelled request keeps its handler slot until the program reports the handler's end.
  bool holds_cancelled_slots = false;
  // Broadcasts that began outside this period are ignored: the program gets them through another
  // agent, while it moves between gateways.
  std::uint64_t broadcasts_from_ns = 0;
  std::uint64_t broadcasts_until_ns = UINT64_MAX;
  // A stand-in is the second agent of a client that moves between gateways. It sends the first four
  // bytes of its replica_id() in accept frames, so that the client gets a broadcast only once.
  // Other agents have 0.
  std::uint32_t replica_tag = 0;
  // The agent is or may get a stand-in, so its offers state its tag; see replica_tag.hpp.
  bool may_move = false;
  // The instance of the same service that this agent stands in for, if its name does not say that.
  std::string stands_in_for = {};
  // The Driver sets these for a stand-in; see stand_in_option.hpp.
  std::vector<std::byte> introduction = {};
  std::vector<std::byte> stand_in_option = {};
  // The program understands SLUICE_EVENT_WARNING.
  bool warns = false;
  // If false, calls have no trace context, because readers of payload-keys expect no options.
  bool sends_options = true;

  // Returns whether payloads to this Peer may be compressed.
  bool may_compress_for(const auto& peer) const noexcept {
    return peer.expands() || (compresses_encrypted && peer.supports(agent_feature::kCompression));
  }
};

// What the Driver knows about the router through which the agent sends.
struct RouterState {
  // The round trip to the router, or 0 if it is not known.
  std::uint64_t round_trip_ns = 0;
  // The router does not answer, so peers are not to blame for their silence.
  bool is_silent = false;
  // The largest datagram to and from the router, or 0 without jumbo frames.
  std::uint32_t jumbo_bytes = 0;
  // Until these times, the router's terms (sluice/wire/terms.hpp) allow calls without an offer, and
  // several messages in one datagram.
  std::uint64_t runs_until_ns = 0;
  std::uint64_t shares_until_ns = 0;
  // The same for encrypted datagrams, counted from the answer's arrival. A rule sees only their
  // envelope, so its verdict would be the same for each of their messages.
  std::uint64_t shares_encrypted_until_ns = 0;
  std::uint64_t cluster_round_trip_ns = 0;  // from this router to the most distant one

  // Returns whether the router has recently said that the tenant has no content rules. The time
  // that its answer has travelled does not count, or a distant agent would never know.
  bool has_no_rules(std::uint64_t now_ns) const noexcept {
    return now_ns - std::min(now_ns, round_trip_ns) < runs_until_ns;
  }
  // The round trip to allow for an agent whose router is not known.
  std::uint64_t farthest_ns() const noexcept { return round_trip_ns + cluster_round_trip_ns; }
  // Where encryption is required, an agent that keeps sending plaintext for this long is denied.
  std::uint64_t plaintext_grace_ns() const noexcept { return 1500 * kNsPerMs + 4 * farthest_ns(); }
};

// What the Channels know about the agent's encryption.
struct SealState {
  Seal mode = Seal::kOff;  // whether encryption is off, offered or required
  // The tenant's payloads are authenticated but not encrypted, so offers may contain them.
  bool is_readable = false;
  // Error texts quote the service of the agent's pass, and why the agent cannot encrypt.
  std::string service;
  std::string problem;
  // The claims of the agent's pass. They are null unless it may act for users.
  std::shared_ptr<const agent::PassClaims> claims;
};

// What the engine is told from outside. The caller and the server can only read it.
struct EngineInputs {
  EngineOptions options;
  RouterState router = {};
  SealState sealing = {};
  // The time for functions without a time parameter. Only Engine::set_time(), input(),
  // take_judged() and advance() set it; submit(), cancel() and output() do not.
  std::uint64_t now_ns = 0;
};

}  // namespace sluice::agentlib
