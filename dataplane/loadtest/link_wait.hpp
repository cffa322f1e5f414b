// Waits for the link of a generator's NIC. Opening a NIC resets its link, which can then take half
// a minute to come back. Main thread.
#pragma once

#include <fmt/format.h>

#include <cstdio>
#include <string>

#include "sluice/base/result.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::loadtest {

inline constexpr int kLinkPatienceS = 60;

// `comes_up` returns whether the link is up, and takes about a second if it is not.
template <class ComesUp>
Status wait_for_link(const std::string& device, const ComesUp& comes_up) {
  for (int waited_s = 0; waited_s < kLinkPatienceS; ++waited_s) {
    if (comes_up()) return {};
    if (waited_s == 0) fmt::print(stderr, "waiting for the link of {}\n", without_controls(device));
  }
  return fail(ErrorCode::kUnavailable,
              fmt::format("the generator's NIC {} has no link after {} s; check its cable, and the "
                          "speed and FEC mode at both ends",
                          device, kLinkPatienceS));
}

}  // namespace sluice::loadtest
