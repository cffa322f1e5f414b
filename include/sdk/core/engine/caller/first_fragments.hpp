// Remembers each transmission of a request's first fragment, and which of them the replica's host
// has refused. No handler starts without that fragment. The transport is not told of these
// refusals, because it would treat them as proof for any message. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "sdk/core/engine/common/options.hpp"

namespace sluice::agentlib {

class FirstFragments {
 public:
  // The options supply the offset from the engine's clock to the timestamps in envelopes.
  explicit FirstFragments(const EngineOptions& options) noexcept : options_(&options) {}

  void note_sent(std::uint32_t packet, std::uint64_t now_ns) noexcept {
    if (sent_ < kMaxCopies) copies_[sent_] = {now_ns + options_->epoch_ns, packet, false};
    ++sent_;
  }

  // Notes a refusal, and returns whether all transmissions have now been refused. Packet numbers
  // are easy to guess and begin again in each process, so the timestamp must match, too.
  bool note_refused(std::uint32_t packet, std::uint64_t timestamp_ns) noexcept {
    if (sent_ > kMaxCopies) return false;
    const auto copies = std::span(copies_).first(sent_);
    const auto copy = std::ranges::find(copies, packet, &Copy::packet);
    if (copy == copies.end() || copy->timestamp_ns != timestamp_ns) return false;
    copy->is_refused = true;
    return std::ranges::all_of(copies, &Copy::is_refused);
  }

 private:
  static constexpr std::size_t kMaxCopies = 4;  // With more, the request stays with its replica.

  struct Copy {
    std::uint64_t timestamp_ns = 0;
    std::uint32_t packet = 0;
    bool is_refused = false;
  };

  const EngineOptions* options_;
  std::array<Copy, kMaxCopies> copies_;
  std::size_t sent_ = 0;
};

}  // namespace sluice::agentlib
