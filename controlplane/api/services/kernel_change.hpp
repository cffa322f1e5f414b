// Follows a commit or reload into the kernel, so that success means that the caller's next command
// can use the new addresses and routes. Any thread but the control thread.
#pragma once

#include <set>
#include <string>
#include <vector>

namespace sluice::controlplane {

class ControlThread;
class Host;

struct KernelOutcome {
  std::string failure;  // empty unless an entry that is not accepted is refused or unconfirmed
  std::vector<std::string> notes;  // about the other entries that are not in effect
};

// An address or route fails the change that adds it, and every later one until it is in effect or
// removed, so that a retry cannot pass without it. Other entries only cause notes.
class KernelChanges {
 public:
  using Names = std::set<std::string>;

  KernelChanges(ControlThread& control, Host& host) : control_(control), host_(host) {}

  // Returns the configured entries that have not failed a change. Call this before a change.
  Names accepted() const;
  // Waits for fresh answers of the kernel, but only a few seconds, because a driver can block it.
  KernelOutcome wait(const Names& accepted);

 private:
  KernelOutcome judge(const Names& accepted);  // on the control thread

  ControlThread& control_;
  Host& host_;
  Names failed_;  // used only on the control thread
};

}  // namespace sluice::controlplane
