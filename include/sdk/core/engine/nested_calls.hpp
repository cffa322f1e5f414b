// Connects the server's requests with the calls that their handlers make. A nested call inherits
// its parent's priority, trace and deadline, and is cancelled with it. Until the parent is
// answered, the statistics attribute the call to the parent's service. One thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/caller/caller_side.hpp"
#include "sdk/core/engine/server/access.hpp"
#include "sdk/core/engine/server/server_side.hpp"

namespace sluice::agentlib {

class NestedCalls final : public ChildCalls {
 public:
  NestedCalls(Calls& calls, const Access& access) noexcept : calls_(calls), access_(access) {}

  // Submits a call whose CallOptions::parent names one of these requests, or one that has ended.
  // Returns the call's id. The parent's priority and trace are only defaults. Only a call that
  // wants a reply gets the parent's deadline and is cancelled with it, at once if the parent has
  // ended.
  std::uint64_t submit(Requests& requests, CallOptions&& options, std::uint64_t now_ns);
  // Returns false if the call has ended.
  bool is_open(std::uint64_t call) const noexcept override;
  // Makes the call's timer cancel it, or gives the call its own deadline back.
  void release(std::uint64_t call, bool cancels) override;

 private:
  ParentRequest parent_of(const Request& request) const;

  Calls& calls_;
  const Access& access_;
};

}  // namespace sluice::agentlib
