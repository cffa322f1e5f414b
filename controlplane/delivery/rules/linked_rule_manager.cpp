#include "controlplane/delivery/rules/linked_rule_manager.hpp"

#include <spdlog/spdlog.h>

#include "config/process/log.hpp"

namespace sluice::controlplane {

LinkedRuleManager::LinkedRuleManager(Registry& registry, Programmer& programmer, Link& link)
    : link_(link), manager_(registry.agents(), programmer.router(), *this) {
  registry.directory.observe(manager_.patterns());
  manager_.patterns().observe([&table = programmer.name_matches()](const std::string& pattern,
                                                                   const Id& agent, bool matches) {
    const Id id = name_pattern_id(pattern);
    matches ? table.hold(id, agent) : table.release(id, agent);
  });
  link.observe(*this);
  manager_.on_log([](const std::string& line, bool warn) {
    spdlog::log(warn ? spdlog::level::warn : spdlog::level::info, "{}", harmless(line));
  });
}

}  // namespace sluice::controlplane
