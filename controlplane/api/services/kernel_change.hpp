// Follows a commit or reload into the kernel, so that success means that the caller's next command
// can use the new addresses and routes. Any thread but the control thread.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "config/config.hpp"

namespace sluice::controlplane {

class ControlThread;
class Host;

struct KernelOutcome {
  std::string failure;             // empty unless an entry fails the change
  std::vector<std::string> notes;  // about the other entries that are not in effect
};

// Whether all of these differences, if there are any, wait for a restart.
bool applies_nothing(const std::vector<config::Difference>& differences);

// An address or route that is refused or unconfirmed fails the change that adds it. Until it is in
// effect or removed, it also fails each retry, which is a commit or reload that changes nothing.
// In all other cases, it only causes a note.
class KernelChanges {
 public:
  using Names = std::set<std::string>;

  KernelChanges(ControlThread& control, Host& host) : control_(control), host_(host) {}

  // Returns the configured entries. Call this before a change.
  Names configured() const;
  // Waits for fresh answers of the kernel, but only a few seconds, because a driver can block it.
  KernelOutcome wait(const Names& before, bool is_retry);

 private:
  KernelOutcome judge(const Names& before, bool is_retry);  // on the control thread

  ControlThread& control_;
  Host& host_;
  Names failed_;  // used only on the control thread
};

}  // namespace sluice::controlplane
