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
  // The progress and the chunks of one replica's reply.
  struct Reply : PartsIn {
    explicit Reply(const Id& replica) : from(replica) {}
    // Ends this reply with an error, which conclude() reports. The call goes on.
    void fail(sluice_reason why, std::string text);

    Id from;
    std::uint64_t child = 0;           // the id of the child call to this replica, or 0
    sluice_reason reason = SLUICE_OK;  // Another reason says why the reply is missing or truncated.
    std::string problem;               // the error text for `reason`
  };

  // Adds the replica if it is new. Its reply is then expected.
  Reply& reply_of(const Id& replica);
  // Records that the call goes to the member's program. Returns false if it has already gone there
  // under another name, as can happen while a client moves between gateways.
  bool claim_program(const Peer& member);
  std::span<Reply> replies() noexcept { return replies_; }
  bool has_replicas() const noexcept { return !replies_.empty(); }
  // Sets `due_ns`. An empty offer is sent four times, with growing pauses that fit into the call's
  // `duration_ns`. An offer with the whole message is not repeated.
  void schedule_offer(std::uint64_t now_ns, std::uint64_t round_trip_ns,
                      std::uint64_t duration_ns) noexcept;
  // Call this at the time limit. Marks unfinished replies as timed out, and returns a failure that
  // lists all replicas without a complete reply, or nullopt if there are none.
  std::optional<Failure> conclude();

 private:
  // A program that claim_program() has recorded.
  struct Program {
    Id member;                  // the agent through which the program gets the call
    std::optional<Id> replica;  // the id that its agents share, known only with encryption
    std::uint32_t tag = 0;      // replaces `replica` in plaintext; see EngineOptions::replica_tag
  };

  std::vector<Program> programs_;
  std::vector<Reply> replies_;
};

}  // namespace sluice::agentlib
