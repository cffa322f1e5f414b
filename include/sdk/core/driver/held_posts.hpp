// Holds an agent's posts while it waits for the answer of the router to which it moves. The old
// router may already have given the agent up, and nothing repeats a post. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <span>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"

namespace sluice::agentlib {

class HeldPosts {
 public:
  bool empty() const noexcept { return posts_.empty(); }
  bool is_full() const noexcept { return posts_.size() >= kMaxPosts; }

  // Stores a copy of the datagram. The caller must check is_full() afterwards.
  void add(const Datagram& post) {
    const Bytes head = std::as_bytes(std::span(&post.head, 1)).first(post.head_bytes);
    std::vector<std::byte>& bytes = posts_.emplace_back(head.begin(), head.end());
    bytes.insert(bytes.end(), post.body.begin(), post.body.end());
  }
  // Removes all datagrams, and returns them in their order.
  std::vector<std::vector<std::byte>> take() noexcept { return std::exchange(posts_, {}); }

 private:
  static constexpr std::size_t kMaxPosts = 256;  // A router's receive queue must take them at once.

  std::vector<std::vector<std::byte>> posts_;
};

}  // namespace sluice::agentlib
