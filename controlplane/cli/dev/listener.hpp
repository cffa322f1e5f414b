// Finds the TCP addresses of gateway and console before they start, so that routers that start at
// the same time do not meet. Any thread; no state.
#pragma once

#include <optional>
#include <string_view>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::cli::dev {

// Reads ADDRESS:PORT, ADDRESS or PORT; what is missing comes from `usual`. The port may be 0.
std::optional<Endpoint> parse_listen(std::string_view text, Endpoint usual);

// While it exists, the kernel gives the port to nobody who asks for a free one. A server can still
// listen there.
struct ReservedPort {
  Endpoint endpoint;
  UniqueFd socket;
};
// Port 0 stands for a free one. The error's message is only the reason.
Result<ReservedPort> reserve(Endpoint endpoint);

}  // namespace sluice::cli::dev
