// The state of a call to all replicas, which collects their replies until its time limit. In
// plaintext, the offer is the message. A channel has only two ends, so with encryption the offer is
// empty, and each replica that answers it gets a child call. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sdk/core/engine/caller/offer.hpp"
#include "sdk/core/engine/common/chunks.hpp"
#include "sdk/core/engine/common/failure.hpp"
#include "sdk/core/engine/transport/peer.hpp"

namespace sluice::agentlib {

class FanOut : public Offer {
 public:
  struct Reply : PartsIn {
    explicit Reply(const Id& replica) : from(replica) {}
    void fail(sluice_reason why, std::string text);

    Id from;
    std::uint64_t child = 0;
    sluice_reason reason = SLUICE_OK;  // Another reason says why the reply is missing or truncated.
    std::string problem;
  };

  // Adds the replica if it is new. Its reply is then expected.
  Reply& reply_of(const Id& replica);
  // Returns false if the call has already gone to the member's program under another name. That
  // happens while a gateway client has a stand-in.
  bool claim_program(const Peer& member);
  std::span<Reply> replies() noexcept { return replies_; }
  bool has_replicas() const noexcept { return !replies_.empty(); }
  // `duration_ns` is the whole time for which the call collects replies.
  void schedule_offer(std::uint64_t now_ns, std::uint64_t round_trip_ns,
                      std::uint64_t duration_ns) noexcept;
  // Call this at the time limit. Returns a failure if any reply is missing or truncated.
  std::optional<Failure> conclude();

 private:
  struct Program {
    Id member;
    std::optional<Id> replica;  // is known only with encryption
    std::uint32_t tag = 0;      // see EngineOptions::replica_tag
  };

  std::vector<Program> programs_;
  std::vector<Reply> replies_;
};

}  // namespace sluice::agentlib
