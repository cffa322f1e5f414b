// Follows a commit or reload into the kernel, so that success means that the caller's next command
// can use the new addresses and routes. Any thread but the control thread.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "controlplane/routing/host/kernel_entry.hpp"

namespace sluice::controlplane {

class ControlThread;
class Host;

struct KernelOutcome {
  std::string failure;             // empty unless a new entry is refused or unconfirmed
  std::vector<std::string> notes;  // about the other entries that are not in effect
};

// `known` has the names of the entries that were configured before the change.
KernelOutcome outcome_of(const std::vector<KernelEntry>& entries,
                         const std::set<std::string>& known);

class KernelChange {
 public:
  // Create this before the configuration changes.
  KernelChange(ControlThread& control, const Host& host);
  // Waits for the kernel's answers, but only for a few seconds, because a driver can block it.
  KernelOutcome wait() const;

 private:
  ControlThread& control_;
  const Host& host_;
  std::set<std::string> known_;
};

}  // namespace sluice::controlplane
