#include "controlplane/routing/link/agent_reminder.hpp"

#include <algorithm>
#include <tuple>

#include "controlplane/routing/link/hop_header.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/wire/heartbeat.hpp"

namespace sluice::controlplane {

void AgentReminder::remind(const Id& agent) {
  const std::uint32_t slot = parts_.registry.agents().find(agent);
  if (slot != kNoIndex) slots_.insert(slot);
}

// An agent that moves registers up to three times, so reminders get a quarter of the rate.
void AgentReminder::tick(std::uint64_t now_ns, std::uint32_t requests_per_second,
                         std::uint16_t message_port) {
  constexpr std::uint32_t kRoundsPerSecond = 20;
  constexpr std::uint32_t kMaxPerRound = 256;
  constexpr std::uint32_t kSlotsPerRound = 65'536;
  if (now_ns < next_round_ns_ || parts_.link.info().state != LinkState::kReady) return;
  next_round_ns_ = now_ns + (kNsPerSecond / kRoundsPerSecond);
  std::uint32_t left = std::clamp(requests_per_second / 4 / kRoundsPerSecond, 1U, kMaxPerRound);
  for (; left != 0 && !slots_.empty(); --left)
    send(slots_.extract(slots_.begin()).value(), message_port);
  const AgentTable& agents = parts_.registry.agents();
  for (std::uint32_t n = 0; n < kSlotsPerRound && left != 0 && unvisited_ != 0; ++n, --unvisited_) {
    slot_ = (slot_ + 1) % sweep_end_;
    if (!agents.at(slot_).standby && send(slot_, message_port)) --left;
  }
}

// Only an agent that uses short heartbeats understands a reminder.
bool AgentReminder::send(std::uint32_t slot, std::uint16_t message_port) {
  const Hop* hop = parts_.forwarding.hop_of(slot);
  if (hop == nullptr || !hop->is_up()) return false;
  const Agent& agent = parts_.registry.agents().at(slot);
  const Lease* lease = parts_.registry.leases.find(agent);
  if (lease == nullptr || !lease->is_short) return false;
  const IpAddress source =
      agent.contact != 0 ? parts_.registry.contacts.at(agent.contact) : hop->next.source;
  const auto to = header_via(parts_.next_hops, *hop, {source, message_port}, agent.endpoint);
  const Envelope reminder = make_reminder(agent.id, agent.tenant, parts_.router, realtime_ns());
  std::ignore =
      parts_.link.inject(to, {reinterpret_cast<const std::uint8_t*>(&reminder), sizeof reminder});
  return true;
}

}  // namespace sluice::controlplane
