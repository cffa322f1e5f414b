#include "controlplane/routing/tables/forwarding.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

namespace sluice::controlplane {

namespace {

// Each of these takes a few milliseconds.
constexpr std::size_t kAgentsPerStep = 8192;
constexpr std::uint32_t kSlotsPerStep = 1U << 18;

constexpr std::uint64_t kRound = std::uint64_t{1} << 32;

}  // namespace

Forwarding::Forwarding(const AgentTable& agents, Reserves& hosts, NextHopTable& next_hops,
                       Peers& peers, Programmer& programmer, Callbacks callbacks)
    : agents_(agents),
      hosts_(hosts),
      next_hops_(next_hops),
      peers_(peers),
      programmer_(programmer),
      callbacks_(std::move(callbacks)) {
  next_hops_.on_change(
      [this](std::uint32_t number, const Hop& before) { hop_changed(number, before); });
}

// ---- changes in the registry -------------------------------------------------------------------

void Forwarding::agent_added(std::uint32_t slot) {
  attach(slot);
  program(slot);
}

void Forwarding::agent_moved(std::uint32_t slot) {
  // The new hop is acquired before the old one is released, in case they are the same.
  const std::uint32_t before = attached_[slot].hop;
  detach(slot);
  attach(slot);
  program(slot);
  next_hops_.release(before);
  callbacks_.changed(slot);
}

void Forwarding::agent_removed(std::uint32_t slot) {
  const std::uint32_t hop = attached_[slot].hop;
  detach(slot);
  if (hop != kNoIndex) next_hops_.release(hop);
  programmer_.routes().remove(agents_.at(slot).id);
}

void Forwarding::attach(std::uint32_t slot) {
  const Agent& agent = agents_.at(slot);
  const bool of_peer = agent.peer != kNoIndex;
  const std::uint32_t number =
      next_hops_.acquire(of_peer ? peers_.at(agent.peer).address.address : agent.endpoint.address);
  if (of_peer) peers_.add_agent(agent.peer);
  attached_.grow_to(slot + std::size_t{1});
  if (there_.size() <= number) there_.resize(number + std::size_t{1});
  AgentsThere& there = there_[number];
  if (there.count == 0) {
    next_hops_.set_contact(number, agent.contact);
    there.tenant = agent.tenant;
    hosts_.add(agent.tenant);
  }
  attached_[slot] = {number, agent.peer, there.first, kNoIndex};
  if (there.first != kNoIndex) attached_[there.first].previous = slot;
  there.first = slot;
  ++there.count;
  count(next_hops_.at(number), +1);
}

// Removes the agent from the list of its hop's agents. The caller must release the hop.
void Forwarding::detach(std::uint32_t slot) {
  const Attachment at = std::exchange(attached_[slot], {});
  if (at.hop == kNoIndex) return;
  AgentsThere& there = there_[at.hop];
  if (at.previous != kNoIndex) attached_[at.previous].next = at.next;
  if (at.next != kNoIndex) attached_[at.next].previous = at.previous;
  if (there.first == slot) there.first = at.next;
  if (--there.count == 0) hosts_.remove(there.tenant);
  count(next_hops_.at(at.hop), -1);
  if (at.peer != kNoIndex) peers_.remove_agent(at.peer);
}

// ---- changes of next hops ----------------------------------------------------------------------

void Forwarding::hop_changed(std::uint32_t number, const Hop& before) {
  if (number >= there_.size()) return;
  const Hop& hop = next_hops_.at(number);
  const AgentsThere there = there_[number];
  count(before, -std::int64_t{there.count});
  count(hop, there.count);
  // If the adjacency is still the same, the routes to it need not change. Agents with different
  // contacts may now need other adjacencies, however.
  const bool moved = hop.handle != before.handle || hop.mixed;
  const bool reroute = moved || hop.handle == kNoIndex;
  // Groups are not sent before the kernel has first reported the path to a hop, so they must be
  // notified of that report even if the hop's agents remain unreachable.
  const bool tell = moved || hop.state != before.state || before.is_undecided();
  if ((!reroute && !tell) || there.count == 0) return;
  request_step();
  if (handled_ + there.count > kAgentsPerStep) {
    there_[number].sweep_until = sweep_until_ = swept_ + kRound;
    return;
  }
  handled_ += there.count;
  for (std::uint32_t slot = there.first; slot != kNoIndex; slot = attached_[slot].next) {
    if (reroute) program(slot);
    if (tell) callbacks_.changed(slot);
  }
}

void Forwarding::request_step() {
  if (!std::exchange(requested_, true)) callbacks_.request_step();
}

// Goes through the slots in their order, because following the lists of the hops would wait for the
// memory at each agent. Until then, a route keeps its old adjacency alive.
void Forwarding::catch_up() {
  requested_ = false;
  handled_ = 0;
  std::array<std::uint32_t, 32> burst{};
  std::size_t done = 0;
  for (std::uint32_t read = 0; is_behind() && read < kSlotsPerStep && done < kAgentsPerStep;) {
    std::size_t n = 0;
    for (; n < burst.size() && is_behind() && read < kSlotsPerStep; ++read) {
      const auto slot = static_cast<std::uint32_t>(swept_);
      if (slot >= attached_.size()) {
        swept_ += kRound - slot;
        continue;
      }
      const std::uint32_t hop = attached_[slot].hop;
      if (hop != kNoIndex && there_[hop].sweep_until > swept_) {
        programmer_.routes().prefetch(agents_.at(slot).id);
        burst[n++] = slot;
      }
      ++swept_;
    }
    for (const std::uint32_t slot : std::span(burst).first(n)) {
      program(slot);
      callbacks_.changed(slot);
    }
    done += n;
  }
  if (is_behind()) request_step();
}

bool Forwarding::is_behind(const IpAddress& address) const {
  if (!is_behind()) return false;
  const std::uint32_t number = next_hops_.number_of(address);
  return number < there_.size() && there_[number].sweep_until > swept_;
}

void Forwarding::count(const Hop& hop, std::int64_t agents) {
  if (hop.is_up()) available_ += static_cast<std::size_t>(agents);
  if (hop.is_unreachable()) unreachable_ += static_cast<std::size_t>(agents);
}

void Forwarding::program(std::uint32_t slot) {
  const Agent& agent = agents_.at(slot);
  if (agent.waits) {  // its route leads to its first router
    if (waiting_) waiting_(slot);
    return;
  }
  const Hop& hop = next_hops_.at(attached_[slot].hop);
  RouteSpec spec;
  spec.tenant = agent.tenant;
  if (hop.handle != kNoIndex) {
    spec.kind = ActionKind::kAdjacency;
    spec.handle = handle_of(slot);
    spec.udp_port = udp_port_of(agent);
  } else if (hop.is_undecided()) {
    // Until the kernel has answered, a route programmed by an earlier control plane stays in the
    // dataplane, and messages to a new agent wait in the hold queue.
    programmer_.routes().remove(agent.id);
    return;
  }
  if (auto ok = programmer_.routes().set(agent.id, spec); !ok) programmer_.tell_problem(ok.error());
}

// ---- queries -----------------------------------------------------------------------------------

const Hop* Forwarding::hop_of(std::uint32_t slot) const {
  if (slot >= attached_.size() || attached_[slot].hop == kNoIndex) return nullptr;
  return &next_hops_.at(attached_[slot].hop);
}

std::uint32_t Forwarding::handle_of(std::uint32_t slot) const {
  return next_hops_.handle_for(attached_[slot].hop, agents_.at(slot).contact);
}

bool Forwarding::is_available(std::uint32_t slot) const {
  const Hop* hop = hop_of(slot);
  return hop != nullptr && hop->is_up();
}

std::uint16_t Forwarding::udp_port_of(const Agent& agent) const {
  return agent.peer != kNoIndex ? peers_.at(agent.peer).address.port : agent.endpoint.port;
}

std::size_t Forwarding::memory_bytes() const {
  return attached_.memory_bytes() + there_.capacity() * sizeof(AgentsThere) +
         next_hops_.memory_bytes();
}

}  // namespace sluice::controlplane
