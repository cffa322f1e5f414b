// Connects the server's requests with the calls that their handlers make. A nested call inherits
// its parent's priority, trace and deadline, and is cancelled with it. One thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/caller_side.hpp"
#include "sdk/core/engine/server/server_side.hpp"

namespace sluice::agentlib {

class NestedCalls final : public ChildCalls {
 public:
  explicit NestedCalls(Calls& calls) noexcept : calls_(calls) {}

  // Submits a call whose CallOptions::parent names one of these requests, or one that has ended.
  std::uint64_t submit(Requests& requests, CallOptions&& options, std::uint64_t now_ns);
  bool is_open(std::uint64_t call) const noexcept override;
  void release(std::uint64_t call, bool cancels) override;

 private:
  Calls& calls_;
};

}  // namespace sluice::agentlib
