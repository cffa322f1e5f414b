// Asks the system's resolver for the addresses of a host name, in a thread of its own: the resolver
// can take many seconds and cannot be interrupted, so nobody waits for it, not even the destructor.
// One thread at a time.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::agentlib {

class HostLookup {
 public:
  // A successful answer has at least one address, and the preferred one comes first.
  using Answer = Result<std::vector<IpAddress>>;

  // Starts a lookup in a detached thread, and abandons any earlier one.
  void begin(const std::string& name);
  // Returns whether a lookup has begun whose answer has not been taken.
  bool is_open() const noexcept { return shared_ != nullptr; }
  // Returns the answer once it has arrived, which ends the lookup.
  std::optional<Answer> take();

 private:
  // The name and the result, which the resolver's thread keeps alive.
  struct Shared;

  std::shared_ptr<Shared> shared_;
};

}  // namespace sluice::agentlib
