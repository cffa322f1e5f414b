// A list of capabilities that does not fit into a registration (LongList in agent.proto), and the
// parts of it that each router has requested. Has no timers, because a repeated registration makes
// the router request what was lost. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "sluice/agent/capability_list.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib {

class LongList {
 public:
  struct Part {
    std::size_t router;
    std::string body;  // The body of the Register request that carries the part.
  };

  explicit LongList(std::string text)
      : text_(std::move(text)), digest_(agent::digest_of_list(text_)) {}

  // Returns the first bytes of a registration, which refer to this list by its digest.
  std::string reference() const { return body_with(0, {}); }

  // Takes a router's request for the text from `offset` on. Returns false if the router asks for
  // another list, or has received nothing since its last request.
  bool request(std::size_t router, std::string_view digest, std::size_t offset) {
    if (digest != digest_ || offset >= text_.size()) return false;
    unsent_[router] = offset;
    const auto [last, is_first] = requested_.try_emplace(router, offset);
    return std::exchange(last->second, offset) < offset || is_first;
  }
  // Call this when the router has accepted or rejected a registration.
  void finish(std::size_t router) {
    unsent_.erase(router);
    requested_.erase(router);
  }

  bool has_parts() const noexcept { return !unsent_.empty(); }
  // Returns the next part to send. `room` is the space for its body in a datagram.
  std::optional<Part> next(std::size_t room) {
    constexpr std::size_t kFieldBytes = 32;  // The protobuf fields around the text need this much.
    if (unsent_.empty()) return std::nullopt;
    auto& [router, offset] = *unsent_.begin();
    const std::size_t bytes = std::max(room, 2 * kFieldBytes) - kFieldBytes;
    Part part{router, body_with(offset, std::string_view(text_).substr(offset, bytes))};
    offset += bytes;
    if (offset >= text_.size()) unsent_.erase(unsent_.begin());
    return part;
  }

 private:
  std::string body_with(std::size_t offset, std::string_view part) const {
    enum : std::uint8_t { kDigest = 1, kOffset = 2, kPart = 3, kLongList = 13 };
    const std::string list =
        ProtobufWriter().bytes(kDigest, digest_).number(kOffset, offset).bytes(kPart, part).take();
    return agent::kLongListPrefix + ProtobufWriter().bytes(kLongList, list).take();
  }

  std::string text_;
  std::string digest_;
  std::map<std::size_t, std::size_t> requested_;  // The offset that each router requested last.
  std::map<std::size_t, std::size_t> unsent_;     // The offset of the next part for each router.
};

}  // namespace sluice::agentlib
