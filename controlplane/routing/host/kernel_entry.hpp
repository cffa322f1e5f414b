// The state of a configured address or route in the kernel, for the answer to a commit or reload.
// Any thread; no state.
#pragma once

#include <cstdint>
#include <string>

namespace sluice::controlplane {

struct KernelEntry {
  enum class State : std::uint8_t { kSet, kUnconfirmed, kRefused, kWaitsForPort };

  std::string name;  // unique, such as "route 10.1.0.0/16 via 10.0.0.2"
  State state = State::kSet;
  std::string reason = {};  // why the kernel has refused it
};

}  // namespace sluice::controlplane
