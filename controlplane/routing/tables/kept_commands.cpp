#include "controlplane/routing/tables/kept_commands.hpp"

#include <algorithm>
#include <cstring>

namespace sluice::controlplane {

namespace {

// Removes the fields that an older dataplane does not support and would refuse.
link::Command fitting(link::Command command, const Connection& connection) {
  if (command.header.kind == link::CommandKind::kTenantSet &&
      !connection.has_feature(link::kDeadLetters)) {
    command.body.tenant_set.flags = 0;
  }
  if (command.header.kind == link::CommandKind::kSettings &&
      !connection.has_feature(link::kShortHeartbeats)) {
    command.body.settings.heartbeats = {};
  }
  if (command.header.kind == link::CommandKind::kSettings &&
      !connection.has_feature(link::kCallReports)) {
    command.body.settings.heartbeats.reports = 0;
  }
  return command;
}

}  // namespace

void KeptCommands::change(const CommandKey& key, const link::Command& command, bool removal) {
  auto [it, fresh] = items_.try_emplace(key);
  Item& item = it->second;
  const bool same = !fresh && item.removal == removal &&
                    std::memcmp(&item.command, &command, sizeof command) == 0;
  if (same) return;
  if (removal && !connection_.is_up()) {
    items_.erase(it);
    return;
  }
  item.command = command;
  item.removal = removal;
  if (!connection_.is_up()) return;
  if (!item.queued) queue_.push_back(key);
  item.queued = true;
  connection_.notify();
}

bool KeptCommands::has_room(const CommandKey& key, std::size_t limit) const {
  const auto known = items_.find(key);
  if (known != items_.end() && !known->second.removal) return true;
  const auto used = std::ranges::count_if(items_, [&](const auto& item) {
    return item.first.kind == key.kind && item.first.a == key.a && !item.second.removal;
  });
  return static_cast<std::size_t>(used) < limit;
}

void KeptCommands::queue_all() {
  for (auto& [key, item] : items_) {
    item.queued = true;
    queue_.push_back(key);
  }
}

void KeptCommands::drop_queue() {
  queue_.clear();
  std::erase_if(items_, [](const auto& item) { return item.second.removal; });
  for (auto& [key, item] : items_)
    item.queued = false;
}

bool KeptCommands::stage_next(Stage& stage) {
  if (queue_.empty()) return false;
  const auto it = items_.find(queue_.front());
  queue_.pop_front();
  if (it == items_.end() || !it->second.queued) return true;
  stage.add(fitting(it->second.command, connection_));
  it->second.queued = false;
  if (it->second.removal) items_.erase(it);
  return true;
}

}  // namespace sluice::controlplane
