// Delays the answer to a commit or reload until the kernel has the new addresses and routes, so
// that the caller's next command can use them. Any thread but the control thread.
#pragma once

namespace sluice::controlplane {

class ControlThread;
class Host;

// Returns false after a few seconds, because a driver can block the kernel for longer.
bool wait_for_kernel(ControlThread& control, const Host& host);

}  // namespace sluice::controlplane
