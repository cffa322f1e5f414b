// Keeps an operator's drain in force when the agent registers again, because the agent is unaware
// of the drain. If another program inherits the drain with the name, the step records this for the
// operator, and warns the program in each reply. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/registry/registration_step.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::controlplane {

class DrainStep final : public RegistrationStep {
 public:
  using IsDrainedElsewhere = std::function<bool(const Id& agent, std::uint16_t tenant)>;

  DrainStep(Registry& registry, IsDrainedElsewhere is_drained_elsewhere)
      : registry_(registry), is_drained_elsewhere_(std::move(is_drained_elsewhere)) {}

  bool prepare(RegistrationContext& context) override;
  void add_to_reply(RegistrationContext& context, const Leases::Granted& granted,
                    agent::RegisterReply& reply) override;

 private:
  bool is_successor(const RegistrationContext& context, std::uint32_t slot);

  Registry& registry_;
  IsDrainedElsewhere is_drained_elsewhere_;
  std::vector<std::string> capabilities_;  // The lease request of a drained agent points to these.
};

}  // namespace sluice::controlplane
