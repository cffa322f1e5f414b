// Defines how a feature takes part in the registration of an agent. InBand runs its steps in order
// for each registration that has passed its checks. Control thread only.
#pragma once

#include <cstdint>

#include "agent.pb.h"
#include "controlplane/registry/credentials/credential_check.hpp"
#include "controlplane/registry/leases.hpp"

namespace sluice::controlplane {

struct RegistrationContext {
  const Envelope& envelope;
  const agent::Register& body;
  const Proof& proof;
  Requester who;
  std::uint32_t marks = 0;  // The dataplane has set these flags, such as link::kGuardedPort.
  Time now;
  Registration lease;              // The registry is asked for this lease.
  bool changes_selectors = false;  // The reply must wait for the change in `body`.
  bool inherits_drain = false;     // An earlier program with this name was drained.
};

class RegistrationStep {
 public:
  virtual ~RegistrationStep() = default;

  // Runs before the lease is requested, and may add to it. Returns false if the registration must
  // wait. The agent then gets no reply, and repeats its request.
  virtual bool prepare(RegistrationContext& /*context*/) { return true; }
  // Runs after the registry has granted the lease.
  virtual void add_to_reply(RegistrationContext& context, const Leases::Granted& granted,
                            agent::RegisterReply& reply) = 0;
};

}  // namespace sluice::controlplane
