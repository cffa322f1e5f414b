// Finds the agents whose names fit the patterns of content rules, such as acme/prod/*/*, and
// updates the result when agents are added or removed. Costs nothing while no rule has a pattern.
// Control thread only.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/registry/registry.hpp"

namespace sluice::controlplane {

// Whether the name fits: * stands for one whole part.
bool fits_pattern(std::string_view name, std::string_view pattern);

class AgentPatterns final : public RegistryObserver {
 public:
  explicit AgentPatterns(const AgentTable& agents) : agents_(agents) {}

  // Adds a function that is called whenever an agent begins or ceases to match a pattern.
  using Observer = std::function<void(const std::string& pattern, const Id& agent, bool matches)>;
  void observe(Observer observer) { observers_.push_back(std::move(observer)); }

  // Sets the patterns, and searches the agents if any of the patterns is new. The first call
  // searches all. Later ones search for a few milliseconds, and leave the rest to search_on().
  void set(const std::set<std::string>& patterns);
  bool is_searching() const { return searched_ != kNoIndex; }
  void search_on();
  // Returns at most `limit` matching agents in ascending order, beginning behind `after`.
  std::vector<Id> find(std::string_view pattern, std::optional<Id> after = {},
                       std::size_t limit = SIZE_MAX) const;
  // Returns whether there are new agents since the last call. Removed agents do no harm, and
  // disappear from the rules with their next change.
  bool take_change() { return std::exchange(changed_, false); }

  void agent_added(std::uint32_t slot) override;
  void agent_removed(std::uint32_t slot) override;

 private:
  void notify(const std::string& pattern, const Id& agent, bool matches) const;

  const AgentTable& agents_;
  std::vector<Observer> observers_;
  std::map<std::string, std::set<Id>, std::less<>> found_;  // by pattern
  std::uint32_t searched_ = kNoIndex;                       // the slot at which the search goes on
  bool was_set_ = false;
  bool changed_ = false;
};

}  // namespace sluice::controlplane
