// Explains which agents could get a message to an address, which could not, and why. Also works for
// addresses that are not in use yet. Control thread only.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "controlplane/delivery/capabilities/capability.hpp"

namespace sluice::controlplane {

enum class Candidacy : std::uint8_t {
  kUsable,
  kResolving,    // the link address of its host is not known yet
  kDown,         // its host does not answer
  kNoPath,       // the kernel has no path to it
  kRefusing,     // its host has reported that no program receives at its endpoint
  kOverdue,      // it has not renewed its registration in time
  kDraining,     // it takes no new conversations
  kSender,       // the agent is the sender, which never gets its own messages
  kOtherTenant,  // the sender's tenant may not address it
  kNoMatch,      // it does not offer what the address needs
  kSecond,       // it belongs to another tenant, and the sender's own has members
  kEjected,      // the circuit breaker has taken it out of rotation
};
std::string_view to_string(Candidacy candidacy) noexcept;

struct Candidate {
  GroupMember member;
  Id id;
  Candidacy state = Candidacy::kUsable;
  double share = 0;           // of the messages or routing keys
  std::uint32_t ejected = 0;  // Counts the ejected replicas that the member stands for.
};

struct Explanation {
  AddressSettings settings;
  std::size_t slots = 0;  // 0: nobody uses the address yet
  std::vector<Candidate> candidates;
};

struct ExplainParts {
  const CapabilityGroups& capabilities;
  const AgentTable& agents;
  const Forwarding& forwarding;
  Programmer& programmer;
  const Tenants& tenants;
};

// Explains who could get a message. `source`: the sender, or nil. Agents that the tenant may not
// address are left out.
Explanation explain(const ExplainParts& parts, const Expression& expression, std::uint16_t tenant,
                    const Id& source);
// Returns why this agent is a candidate or not.
Candidacy explain_one(const ExplainParts& parts, const Expression& expression, std::uint16_t tenant,
                      const Id& source, std::uint32_t slot);

}  // namespace sluice::controlplane
