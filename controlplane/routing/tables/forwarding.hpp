// Keeps one route per agent up to date: follows the changes of the registry (the agents' addresses)
// and of the next hops (the paths to these addresses). Until the kernel has reported the path to an
// address, its agents have no route, and messages to them wait in the hold queue. Control thread
// only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/observer.hpp"
#include "controlplane/registry/shares.hpp"
#include "controlplane/routing/tables/peers.hpp"

namespace sluice::controlplane {

class Forwarding final : public RegistryObserver {
 public:
  struct Callbacks {
    // An agent has become reachable or unreachable, or its path has changed.
    std::function<void(std::uint32_t slot)> changed = [](std::uint32_t) {};
    // The agents behind changed paths are handled in steps, so the event loop must call catch_up().
    std::function<void()> request_step = [] {};
  };
  // Registers itself as the callback of next_hops.on_change(). `hosts` counts the agents'
  // addresses.
  Forwarding(const AgentTable& agents, Reserves& hosts, NextHopTable& next_hops, Peers& peers,
             Programmer& programmer, Callbacks callbacks);

  // Sets the callback for agents that wait for their first router to fail: it is called when the
  // adjacency of such an agent may have changed. This class does not program the agent's route.
  void on_waiting(std::function<void(std::uint32_t slot)> callback) {
    waiting_ = std::move(callback);
  }

  void catch_up();
  // Whether some routes do not follow their paths yet.
  bool is_behind() const { return swept_ < sweep_until_; }
  // The same for the agents at this address.
  bool is_behind(const IpAddress& address) const;

  // Returns one of the agents at this address, and the next one at the same address. kNoIndex:
  // none.
  std::uint32_t first_at(const IpAddress& address) const {
    const std::uint32_t hop = next_hops_.number_of(address);
    return hop < there_.size() ? there_[hop].first : kNoIndex;
  }
  std::uint32_t next_at(std::uint32_t slot) const { return attached_[slot].next; }
  // Returns the next hop of the agent in `slot`; null if there is no such agent.
  const Hop* hop_of(std::uint32_t slot) const;
  // Returns the adjacency of the agent's route; kNoIndex if there is no path to the agent.
  std::uint32_t handle_of(std::uint32_t slot) const;
  bool is_available(std::uint32_t slot) const;
  // Whether the path to the agent is known to be missing or down.
  bool is_cut_off(std::uint32_t slot) const {
    const Hop* hop = hop_of(slot);
    return hop != nullptr && (hop->is_unreachable() || hop->is_down());
  }
  // Returns the UDP port to which messages for the agent are sent: the agent's own, or that of its
  // peer.
  std::uint16_t udp_port_of(const Agent& agent) const;

  std::size_t available() const { return available_; }      // agents that can be reached
  std::size_t unreachable() const { return unreachable_; }  // agents without a path
  std::size_t memory_bytes() const;

  // These functions implement the interface RegistryObserver, which describes them.
  void agent_expected(const Id& id) const override { programmer_.routes().prefetch(id); }
  void agent_added(std::uint32_t slot) override;
  void agent_moved(std::uint32_t slot) override;
  void agent_removed(std::uint32_t slot) override;

 private:
  // Links an agent to its hop. `next` and `previous` are slots of agents at the same hop.
  struct Attachment {
    std::uint32_t hop = kNoIndex;
    std::uint32_t peer = kNoIndex;
    std::uint32_t next = kNoIndex;
    std::uint32_t previous = kNoIndex;
  };
  struct AgentsThere {  // the agents at one hop
    std::uint32_t first = kNoIndex;
    std::uint32_t count = 0;
    std::uint16_t tenant = 0;       // of the agent that was there first
    std::uint64_t sweep_until = 0;  // they are up to date when `swept_` has reached this
  };

  void attach(std::uint32_t slot);
  void detach(std::uint32_t slot);
  void hop_changed(std::uint32_t number, const Hop& before);
  void request_step();
  void program(std::uint32_t slot);
  void count(const Hop& hop, std::int64_t agents);

  const AgentTable& agents_;
  Reserves& hosts_;
  NextHopTable& next_hops_;
  Peers& peers_;
  Programmer& programmer_;
  ChunkedArray<Attachment> attached_;  // by slot
  std::vector<AgentsThere> there_;     // by number of the hop
  Callbacks callbacks_;
  std::function<void(std::uint32_t)> waiting_;
  bool requested_ = false;
  std::size_t handled_ = 0;  // agents that were handled at once since the last step
  // Position of the sweep through all slots: the number of the round, and in the low half the slot.
  std::uint64_t swept_ = 0;
  std::uint64_t sweep_until_ = 0;
  std::size_t available_ = 0;
  std::size_t unreachable_ = 0;
};

}  // namespace sluice::controlplane
