// A gateway of release 0.3.0 ignores the claim `tools`, and takes an empty `call` to allow all. So
// a pass with only tools gets an entry of `call` that allows nothing. Plain values; any thread.
#pragma once

#include <string_view>
#include <vector>

#include "sluice/agent/pass.hpp"

namespace sluice::config {

// No pass can offer it: such names are weights, and this one has no number.
inline constexpr std::string_view kNoCall = "weight:only-tools";

// Leaves the claims as they were asked for.
inline void drop_no_call(agent::PassClaims& claims) {
  if (!claims.tools.empty()) std::erase(claims.call, kNoCall);
}

}  // namespace sluice::config
