// Asks one agent's router whether rules or policies apply to mcp/NAME. An answer is valid for only
// 100 ms, so that a new rule takes effect promptly, and covers all recently used servers, so that a
// busy caller needs ten queries per second. Use it from one thread only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "dataplane/gateway/http/listings.hpp"
#include "sluice/agent/binding.hpp"

namespace sluice::gateway::mcp {

// The map says, for each server name, how far rules and policies restrict its calls.
using AwaitedBindings = Awaited<std::map<std::string, agent::Binding>>;

class Bindings {
 public:
  Bindings(FleetCaller& caller, Clock& clock) : caller_(caller), clock_(clock) {}

  // The result contains the server and never fails. If the control plane is silent, the file that
  // it has saved gives the answer. Without that, no rule can be excluded, so every server counts as
  // steered.
  std::shared_ptr<AwaitedBindings> of(const std::string& server);

 private:
  class Query;

  FleetCaller& caller_;
  Clock& clock_;
  std::vector<std::string> recent_;  // The most recently used server is the last.
  std::vector<std::shared_ptr<Query>> queries_;
  std::uint64_t silent_until_ns_ = 0;  // Until then, calls do not wait for the router.
};

}  // namespace sluice::gateway::mcp
