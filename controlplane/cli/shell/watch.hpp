// Repeats a request for the commands that have --watch and --samples, and otherwise makes it once.
// One thread.
#pragma once

#include <chrono>
#include <cstdint>

#include "controlplane/cli/shell/context.hpp"

namespace sluice::cli {

// `print` prints each reply.
template <class Request, class Print>
Outcome watch(Context& c, const Request& request, Print print) {
  const std::uint64_t samples = c.args.has("samples") ? c.args.number("samples") : UINT64_MAX;
  auto period = c.args.has("watch") ? c.args.duration("watch") : std::chrono::nanoseconds(0);
  if (c.args.has("watch") && period < std::chrono::milliseconds(100)) {
    return wrong_usage("--watch: the interval must be at least 100 ms");
  }
  for (std::uint64_t n = 0; n < samples; ++n) {
    if (n > 0) c.environment.sleep(period);
    const auto reply = c.client.call(request);
    if (!reply) return std::unexpected(reply.error());
    print(*reply);
    if (!c.args.has("watch") || !c.can_print()) break;
  }
  return kDone;
}

// On a terminal each sample replaces the previous one.
inline void begin_sample(const Context& c) {
  if (c.args.has("watch")) c.print(c.environment.terminal ? "\x1b[H\x1b[2J" : "\n");
}

}  // namespace sluice::cli
