// Remembers the agents that are drained only because an earlier program with the same name was, so
// that the router can report them. The drain itself stays, because an operator may want to examine
// the new program before it gets requests. Control thread only.
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/observer.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::controlplane {

class InheritedDrains final : public RegistryObserver {
 public:
  explicit InheritedDrains(const AgentTable& agents) : agents_(agents) {}

  // Ignores an agent that is not drained at this router, but still counts as a change, so that an
  // outdated file is replaced.
  void add(const Id& agent) {
    if (is_drained(agent)) inherited_.insert(agent);
    has_changed_ = true;
  }
  // A client that moves to another gateway registers as another program, although it is the same.
  // The agent must be drained at this router.
  void expect_move(const Id& agent) { moving_.insert(agent); }
  bool take_move(const Id& agent) { return moving_.erase(agent) != 0; }
  // Call this when an operator drains the present program.
  void confirm(const Id& agent) {
    if (inherited_.erase(agent) != 0) has_changed_ = true;
  }
  const std::set<Id>& all() const { return inherited_; }
  // Returns whether all() needs to be saved again.
  bool take_change() noexcept { return std::exchange(has_changed_, false); }

  void agent_removed(std::uint32_t slot) override { erase(agents_.at(slot).id); }
  void record_changed(const Id& id, std::uint16_t /*tenant*/) override {
    if ((inherited_.contains(id) || moving_.contains(id)) && !is_drained(id)) erase(id);
  }

 private:
  bool is_drained(const Id& id) const {
    const std::uint32_t slot = agents_.find(id);
    return slot != kNoIndex && is_draining(agents_, slot);
  }
  void erase(const Id& id) {
    confirm(id);
    moving_.erase(id);
  }

  const AgentTable& agents_;
  std::set<Id> inherited_;
  std::set<Id> moving_;
  bool has_changed_ = false;
};

}  // namespace sluice::controlplane
