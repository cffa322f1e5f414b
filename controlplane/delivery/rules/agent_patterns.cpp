#include "controlplane/delivery/rules/agent_patterns.hpp"

#include <algorithm>

namespace sluice::controlplane {

bool fits_pattern(std::string_view name, std::string_view pattern) {
  while (!name.empty() && !pattern.empty()) {
    const auto part = name.substr(0, name.find('/'));
    const auto wanted = pattern.substr(0, pattern.find('/'));
    if (wanted != "*" && wanted != part) return false;
    name.remove_prefix(std::min(part.size() + 1, name.size()));
    pattern.remove_prefix(std::min(wanted.size() + 1, pattern.size()));
  }
  return name.empty() && pattern.empty();
}

void AgentPatterns::set(const std::set<std::string>& patterns) {
  const bool is_first = !std::exchange(was_set_, true);
  std::erase_if(found_, [&](const auto& entry) {
    if (patterns.contains(entry.first)) return false;
    for (const Id& agent : entry.second)
      notify(entry.first, agent, false);
    return true;
  });
  if (found_.size() == patterns.size()) return;
  for (const std::string& pattern : patterns)
    found_[pattern];
  searched_ = 0;
  search_on();
  while (is_first && is_searching())
    search_on();
}

void AgentPatterns::search_on() {
  constexpr std::size_t kComparisons = std::size_t{1} << 18;
  for (std::size_t work = 0; !found_.empty() && searched_ < agents_.slots_end(); ++searched_) {
    if (work >= kComparisons) return;
    work += found_.size();
    if (agents_.at(searched_).is_used()) agent_added(searched_);
  }
  searched_ = kNoIndex;
}

std::vector<Id> AgentPatterns::find(std::string_view pattern, std::optional<Id> after,
                                    std::size_t limit) const {
  const auto found = found_.find(pattern);
  if (found == found_.end()) return {};
  const std::set<Id>& all = found->second;
  std::vector<Id> ids;
  for (auto at = after ? all.upper_bound(*after) : all.begin();
       at != all.end() && ids.size() < limit; ++at)
    ids.push_back(*at);
  return ids;
}

void AgentPatterns::agent_added(std::uint32_t slot) {
  const Agent& agent = agents_.at(slot);
  for (auto& [pattern, ids] : found_) {
    if (!fits_pattern(agent.name_view(), pattern) || !ids.insert(agent.id).second) continue;
    changed_ = true;
    notify(pattern, agent.id, true);
  }
}

void AgentPatterns::agent_removed(std::uint32_t slot) {
  const Id& agent = agents_.at(slot).id;
  for (auto& [pattern, ids] : found_)
    if (ids.erase(agent) != 0) notify(pattern, agent, false);
}

void AgentPatterns::notify(const std::string& pattern, const Id& agent, bool matches) const {
  for (const Observer& observer : observers_)
    observer(pattern, agent, matches);
}

}  // namespace sluice::controlplane
