// Recognises the second copy of a plaintext post, which has no frame with a packet number. A
// network can duplicate a datagram, and while an agent moves, two routers deliver each post to all
// replicas. The filter remembers a post for five seconds, or until 65,536 others have arrived.
// Has no clock; one thread.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"

namespace sluice::agentlib {

class PostFilter {
 public:
  static constexpr std::uint64_t kRememberNs = 5 * kNsPerSecond;
  static constexpr std::size_t kMaxPosts = 65'536;

  // Returns true if the caller must drop this data message, which `router` has delivered.
  bool is_copy(std::size_t router, Bytes datagram, std::uint64_t now_ns) {
    const auto type = load<Big16>(datagram.data() + offsetof(Envelope, message_type));
    return type.get() != agent_frame::kMessageType && has_seen(router, datagram, now_ns);
  }

 private:
  // The low byte of an entry is the router of the first copy, and the rest is the post's hash.
  static constexpr std::uint64_t kRouterMask = 0xff;
  static constexpr std::uint64_t kNoRouter = kRouterMask;

  // A hash table with linear probing, in which 0 is a free slot.
  class Generation {
   public:
    std::size_t size() const noexcept { return size_; }
    std::uint64_t* find(std::uint64_t hash) noexcept {
      if (size_ == 0) return nullptr;
      std::uint64_t& slot = slot_of(hash);
      return slot == 0 ? nullptr : &slot;
    }
    void add(std::uint64_t entry) {
      constexpr std::size_t kMinSlots = 16;
      if (2 * ++size_ > slots_.size()) {
        std::vector<std::uint64_t> larger(std::max(kMinSlots, 2 * slots_.size()));
        for (const std::uint64_t old : std::exchange(slots_, std::move(larger)))
          if (old != 0) slot_of(old) = old;
      }
      slot_of(entry) = entry;
    }

   private:
    std::uint64_t& slot_of(std::uint64_t hash) noexcept {
      std::size_t index = hash >> (64 - std::countr_zero(slots_.size()));
      while (slots_[index] != 0 && (slots_[index] ^ hash) > kRouterMask)
        index = (index + 1) & (slots_.size() - 1);
      return slots_[index];
    }

    std::vector<std::uint64_t> slots_;
    std::size_t size_ = 0;
  };

  // A program that writes its own envelopes may leave out the sequence number or the timestamp, and
  // can then send the same bytes on purpose. For its posts, only another router makes a copy.
  [[gnu::noinline]] bool has_seen(std::size_t router, Bytes datagram, std::uint64_t now_ns) {
    const auto in = parse(datagram);
    if (!in) return false;
    const Envelope& envelope = in->envelope;
    const bool is_unique = envelope.sequence.get() != 0 && envelope.timestamp_ns.get() != 0;
    if (!is_unique && (envelope.flags & message_flag::kAllMembers) == 0) return false;
    forget_old_posts(now_ns);
    const std::uint64_t hash = hash_of(*in);
    std::uint64_t* entry = current_.find(hash);
    if (entry == nullptr) entry = previous_.find(hash);
    if (entry == nullptr) {
      current_.add(hash | router);
      return false;
    }
    if (is_unique) return true;
    const std::uint64_t first = *entry & kRouterMask;
    const bool is_from_another = first != kNoRouter && first != router;
    *entry = hash | (is_from_another ? kNoRouter : router);
    return is_from_another;
  }

  void forget_old_posts(std::uint64_t now_ns) {
    if (now_ns < began_ns_ + kRememberNs && current_.size() < kMaxPosts) return;
    previous_ = std::exchange(current_, {});
    if (now_ns >= began_ns_ + (2 * kRememberNs)) previous_ = {};
    began_ns_ = now_ns;
  }

  // Covers only what no router changes between two copies. The result is never 0.
  std::uint64_t hash_of(const Received& in) const noexcept {
    const auto hash = [](Bytes bytes) {
      return std::hash<std::string_view>()(
          {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
    };
    constexpr std::size_t kFirst = offsetof(Envelope, message_type);
    Envelope envelope = in.envelope;
    envelope.routing_key.set(0);
    const std::uint64_t header = hash(std::as_bytes(std::span(&envelope, 1)).subspan(kFirst));
    return ((((header * secret_) ^ hash(in.payload)) * secret_) & ~kRouterMask) | (kRouterMask + 1);
  }

  Generation current_;
  Generation previous_;
  std::uint64_t began_ns_ = 0;  // When `current_` was empty.
  // An odd multiplier that senders do not know, so that they cannot choose a post's slot.
  std::uint64_t secret_ = load<std::uint64_t>(random_bytes<8>().data()) | 1U;
};

}  // namespace sluice::agentlib
