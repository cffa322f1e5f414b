// The largest datagram that this agent may send to anyone. It follows from the local interface and
// from the routers' reports of oversized datagrams. PathSize detects a further limit for each peer.
// Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "sdk/core/engine/common/datagram.hpp"
#include "sdk/core/engine/common/options.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/engine/transport/path_size.hpp"

namespace sluice::agentlib {

class DatagramLimit {
 public:
  explicit DatagramLimit(const EngineInputs& inputs) : inputs_(inputs) {}

  // Returns the lower of the local interface's limit and the routers' one. `jumbo_bytes` replaces
  // the limit of the local interface if it is larger.
  std::uint32_t datagram_bytes(std::uint32_t jumbo_bytes = 0) const noexcept {
    return std::min(std::max(inputs_.options.datagram_bytes, jumbo_bytes), path_bytes_);
  }
  // Returns the payload that fits into such a datagram.
  std::uint32_t fragment_bytes(std::uint32_t jumbo_bytes = 0) const noexcept {
    return datagram_bytes(jumbo_bytes) - inputs_.options.sealed_bytes -
           static_cast<std::uint32_t>(sizeof(Datagram::Head));
  }
  // Lowers the limit to the next common MTU below a datagram that a router has rejected. Several
  // reports about equal datagrams therefore lower it only once.
  void handle_too_big(std::size_t bytes, std::uint64_t now_ns) noexcept {
    constexpr std::uint64_t kRememberNs = 600 * kNsPerSecond;  // RFC 1191, 6.3
    rejected_bytes_ = static_cast<std::uint32_t>(bytes);
    for (const std::uint32_t size : {PathSize::kEthernet, PathSize::kNarrow, PathSize::kLeast}) {
      if (size >= bytes) continue;
      path_bytes_ = std::min(path_bytes_, size);
      expires_ns_ = now_ns + kRememberNs;
      return;
    }
  }
  // Returns whether the latest rejected datagram was too small for a lower limit to help.
  bool is_exhausted() const noexcept { return rejected_bytes_ <= PathSize::kLeast; }
  // Allows large datagrams again once the latest report has expired.
  void advance(std::uint64_t now_ns) noexcept {
    if (now_ns < expires_ns_) return;
    path_bytes_ = UINT32_MAX;
    expires_ns_ = kNever;
  }

  // Records for how long the path to one peer is limited to small datagrams.
  void note_path(const PathSize& path) noexcept {
    narrow_until_ns_ = std::max(narrow_until_ns_, path.until_ns());
  }
  // Returns whether such a limit still holds for any peer. Offers are then kept short.
  bool is_any_path_narrow(std::uint64_t now_ns) const noexcept { return now_ns < narrow_until_ns_; }

 private:
  const EngineInputs& inputs_;
  std::uint32_t path_bytes_ = UINT32_MAX;  // the limit that follows from the routers' reports
  std::uint32_t rejected_bytes_ = 0;       // the size of the latest rejected datagram
  std::uint64_t expires_ns_ = kNever;  // when `path_bytes_` is lifted, 10 minutes after a report
  std::uint64_t narrow_until_ns_ = 0;  // when the last limit from note_path() expires
};

}  // namespace sluice::agentlib
