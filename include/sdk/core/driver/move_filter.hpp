// While an agent moves, two routers serve it for a moment, so it receives a post to all replicas
// twice. This class recognises the second copy. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <tuple>

#include "sdk/core/engine/common/datagram.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class MoveFilter {
 public:
  // Enables the filter for five seconds. Call this repeatedly while the agent changes its router.
  void note_move(std::uint64_t now_ns) noexcept { until_ns_ = now_ns + (5 * kNsPerSecond); }

  // Returns true if another router has already delivered this post, so the caller must drop it.
  // While the filter is enabled, it remembers each new post to all replicas.
  bool is_copy(std::size_t router, Bytes datagram, std::uint64_t now_ns) {
    constexpr std::size_t kMaxPosts = 65'536;
    if (now_ns >= until_ns_) {
      if (!routers_.empty()) routers_.clear();
      return false;
    }
    const auto in = parse(datagram);
    if (!in || (in->envelope.flags & message_flag::kAllMembers) == 0 || has_frame(*in))
      return false;
    if (routers_.size() == kMaxPosts) routers_.erase(routers_.begin());
    const Post post{in->envelope.timestamp_ns.get(), in->envelope.sequence.get(),
                    in->envelope.source};
    const auto first = routers_.try_emplace(post, router).first;
    if (first->second == router) return false;
    routers_.erase(first);
    note_move(now_ns);  // Both routers still serve the agent.
    return true;
  }

 private:
  // A post is identified by its timestamp, sequence number and sender.
  using Post = std::tuple<std::uint64_t, std::uint32_t, Id>;

  std::map<Post, std::size_t> routers_;  // The router that delivered each post first.
  std::uint64_t until_ns_ = 0;           // The filter is disabled from this time on.
};

}  // namespace sluice::agentlib
