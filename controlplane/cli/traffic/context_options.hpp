// Reads the options --metadata and --for-user of the commands that make calls. Any thread may use
// this file.
#pragma once

#include <string>

#include "controlplane/cli/shell/context.hpp"
#include "sluice/agent.h"

namespace sluice::cli {

struct GivenContext {
  std::string metadata;  // It is encoded as W3C Baggage.
  std::string for_user;

  // Fails with a usage error if a value is malformed or too large.
  static Result<GivenContext> of(const Invocation& args);

  bool empty() const noexcept { return metadata.empty() && for_user.empty(); }
  // The call then points into this object.
  void add_to(sluice_call& call) const noexcept;
};

}  // namespace sluice::cli
