// What the RecordReceiver knows about the records of one publisher's process. Other classes can
// only ask whether something waits. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/common/message.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

class ReceivedRecords {
 public:
  // Returns whether records wait for earlier transfers.
  bool has_held() const noexcept { return !held_.empty(); }
  // Returns whether an accepted record would pass this transfer if that were rejected.
  bool awaits(std::uint64_t transfer) const noexcept { return transfer < last_; }
  // Returns when RecordReceiver::advance() must be called, or kNever.
  std::uint64_t next_ns() const noexcept { return due_ns_; }

 private:
  friend class RecordReceiver;

  // The publisher must acknowledge a packet from this one on, before its records are accepted.
  struct Challenge {
    std::uint32_t packet = 0;
    std::uint64_t since_ns = 0;
    bool is_repeated = false;  // The answer to an earlier challenge came too late.
  };

  Fifo<std::pair<std::uint64_t, MessagePtr>> held_;  // in the order of their transfers
  std::size_t held_records_ = 0;                     // Each record of a batch counts.
  std::uint64_t held_bytes_ = 0;
  std::uint64_t next_ = 0;         // All transfers before this one have ended.
  std::uint64_t last_ = 0;         // the latest transfer of which a fragment was accepted
  std::uint64_t due_ns_ = kNever;  // when the held records are delivered despite the gaps

  // The id of the agent that the publisher stands in for, or its own, once either is known.
  std::optional<Id> replica_;
  bool is_replica_authenticated_ = false;  // `replica_` was learned through a channel.
  // These describe the latest complete record.
  std::uint64_t arrived_ns_ = kNever;
  std::uint16_t tenant_ = 0;
  bool is_encrypted_ = false;

  std::optional<Challenge> challenge_;
  std::uint64_t challenged_ = 0;  // the latest transfer that was refused because of a challenge
  // The publisher has replaced another agent of its program, and counts as new until this time.
  std::uint64_t new_until_ns_ = 0;
};

}  // namespace sluice::agentlib
