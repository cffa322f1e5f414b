// Reassembles the messages of one peer from their fragments, removes their context blocks and
// decompresses them. It also remembers which transfers have ended, so that none is delivered twice.
// A message counts against the memory budget from its first fragment on. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"
#include "sdk/core/engine/common/memory_budget.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/engine/transport/ranges.hpp"
#include "sdk/core/engine/transport/windows.hpp"

namespace sluice::agentlib {

// A message, or a chunk of a stream, of which some fragments are still missing.
struct Incoming {
  std::uint64_t transfer = 0;
  std::uint32_t part = 0;  // numbers the chunks of a stream from 0
  bool is_reply = false;
  MessagePtr message;         // has the full size, and is filled as fragments arrive
  Ranges have;                // the bytes that have arrived
  std::uint64_t last_ns = 0;  // when the latest fragment arrived
  std::optional<ContextOption> context = std::nullopt;  // from the first fragment
  // These have sent fragments under passes other than that of the message's caller.
  std::vector<std::shared_ptr<const PeerIdentity>> other_senders = {};
  Counted unexpanded = {};  // is set while the complete message waits for room to expand
};

// The result of adding a fragment. If neither field is set, more fragments are needed.
struct Assembled {
  MessagePtr message;                          // the complete, decompressed message
  RefuseReason refused = RefuseReason::kNone;  // why the fragment must be refused
};

// Returns whether the fragment is shorter than its message. Such fragments are acknowledged at
// once, because their sender waits for that, and a reply would come too late.
inline bool is_fragmented(const Received& in, FragmentView frame) noexcept {
  return frame.message_bytes() > in.payload.size() - sizeof(Frame);
}

class Reassembler {
 public:
  // `identity` is the peer's current identity, which is copied into each new message.
  Reassembler(MemoryBudget& memory, const std::shared_ptr<const PeerIdentity>& identity) noexcept
      : memory_(memory), identity_(identity) {}

  // Adds a valid fragment. `has_room()` decides whether a new message may begin. With
  // `rejects_mixed`, a message cannot have both encrypted and plaintext fragments.
  template <class HasRoom>
  Assembled add(const Received& in, FragmentView frame, const HasRoom& has_room, bool rejects_mixed,
                std::uint64_t now_ns) {
    for (Incoming& one : partial_) {
      if (one.transfer == frame.transfer() && one.is_reply == frame.is_reply() &&
          one.part == part_of(frame))
        return extend(one, in, frame, rejects_mixed, now_ns);
    }
    return begin(in, frame, has_room(), now_ns);
  }
  // Returns whether some fragments of this message have arrived, but not all.
  bool has_begun(bool of_reply, std::uint64_t transfer, std::uint32_t part) const noexcept {
    return !empty() && std::ranges::any_of(partial_, [&](const Incoming& one) {
      return one.is_reply == of_reply && one.transfer == transfer && one.part == part;
    });
  }
  bool empty() const noexcept { return partial_.empty(); }
  const std::vector<Incoming>& partial() const noexcept { return partial_; }
  // Returns the earliest Incoming::last_ns, or kNever if no message is incomplete.
  std::uint64_t stalest_ns() const noexcept;
  // Frees the incomplete messages that match.
  template <class Predicate>
  void drop_if(const Predicate& matches) {
    if (empty()) return;
    std::erase_if(partial_, [&](const Incoming& one) {
      if (!matches(one)) return false;
      memory_.release(one.message->size);
      return true;
    });
  }
  // Frees the messages that have had no fragment for `timeout_ns`. Those that are not replies are
  // abandoned, and their transfer numbers are returned.
  std::vector<std::uint64_t> expire(std::uint64_t timeout_ns, std::uint64_t now_ns);

  // Records that a transfer was delivered or cancelled, so that later copies are ignored.
  void finish(std::uint64_t transfer) {
    finished_[window_of(transfer)].add(transfer & ~kCallTransfer);
  }
  // Returns whether the transfer was finished or abandoned, or is too old to be remembered.
  bool is_finished(std::uint64_t transfer) const noexcept {
    return finished_[window_of(transfer)].has(transfer & ~kCallTransfer);
  }
  // Returns whether the transfer counts as finished only because it is too old to be remembered.
  bool is_forgotten(std::uint64_t transfer) const noexcept {
    return finished_[window_of(transfer)].has_left(transfer & ~kCallTransfer);
  }
  // Finishes a transfer that was not delivered. Its further fragments must be refused, because the
  // sender would take their acknowledgement for delivery.
  void abandon(std::uint64_t transfer);
  bool is_abandoned(std::uint64_t transfer) const noexcept;
  // Forgets the finished and abandoned transfers. Call this when the peer has restarted.
  void forget_transfers() noexcept {
    for (TransferWindow& window : finished_)
      window.clear();
    abandoned_.clear();
  }

 private:
  // Returns the number of the fragment's chunk, which is 0 for a whole message.
  static std::uint32_t part_of(FragmentView frame) noexcept {
    return frame.starts_transfer() ? 0 : frame.chunk_number();
  }
  // Returns the index into `finished_`. Transfers that were numbered as offers have the bit
  // kCallTransfer, and a number space of their own.
  static std::size_t window_of(std::uint64_t transfer) noexcept {
    return (transfer & kCallTransfer) != 0 ? 1 : 0;
  }
  // Allocates a message for the first fragment that arrives, and adds it to the memory budget.
  // Returns it decompressed if it is complete, and otherwise keeps it in `partial_`. Refuses a
  // message that is too large or damaged, or for which there is no room.
  Assembled begin(const Received& in, FragmentView frame, bool has_room, std::uint64_t now_ns);
  // Copies a further fragment into its message. A complete message leaves `partial_`, and is
  // returned decompressed. Refuses an inconsistent fragment as kAbandoned. A plaintext fragment
  // removes the message's identity.
  Assembled extend(Incoming& incoming, const Received& in, FragmentView frame, bool rejects_mixed,
                   std::uint64_t now_ns);
  // Reduces a complete message to its payload, and adjusts the memory budget. Returns kNone, or
  // else kDamaged, kTooLarge, or kBusy if memory is short. After these, the message is unchanged.
  RefuseReason unpack(MessagePtr& message, const Received& in,
                      const std::optional<ContextOption>& context,
                      std::span<const std::shared_ptr<const PeerIdentity>> other_senders = {});
  // Like unpack(), for a message that begins with this many compressed bytes.
  RefuseReason decompress(MessagePtr& message, std::size_t compressed_bytes);

  MemoryBudget& memory_;
  const std::shared_ptr<const PeerIdentity>& identity_;
  std::vector<Incoming> partial_;
  std::array<TransferWindow, 2> finished_{TransferWindow(TransferWindow::kScaledTransfers),
                                          TransferWindow()};
  std::vector<std::uint64_t> abandoned_;  // the latest abandoned transfers
};

}  // namespace sluice::agentlib
