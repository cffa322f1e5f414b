// Remembers the agents that are drained only because an earlier program with the same name was, so
// that the router can report them. The drain itself stays, because an operator may want to examine
// the new program before it gets requests. Not stored. Control thread only.
#pragma once

#include <cstdint>
#include <set>

#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/observer.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::controlplane {

class InheritedDrains final : public RegistryObserver {
 public:
  explicit InheritedDrains(const AgentTable& agents) : agents_(agents) {}

  // The agents of these two functions must be drained at this router.
  void add(const Id& agent) { inherited_.insert(agent); }
  // A client that moves to another gateway registers as another program, although it is the same.
  void expect_move(const Id& agent) { moving_.insert(agent); }
  bool take_move(const Id& agent) { return moving_.erase(agent) != 0; }
  // Call this when an operator drains the present program.
  void confirm(const Id& agent) { inherited_.erase(agent); }
  const std::set<Id>& all() const { return inherited_; }

  void agent_removed(std::uint32_t slot) override { erase(agents_.at(slot).id); }
  void record_changed(const Id& id, std::uint16_t /*tenant*/) override {
    if (!inherited_.contains(id) && !moving_.contains(id)) return;
    const std::uint32_t slot = agents_.find(id);
    if (slot == kNoIndex || !is_draining(agents_, slot)) erase(id);
  }

 private:
  void erase(const Id& id) {
    inherited_.erase(id);
    moving_.erase(id);
  }

  const AgentTable& agents_;
  std::set<Id> inherited_;
  std::set<Id> moving_;
};

}  // namespace sluice::controlplane
