// The agents that match the name patterns of content rules, at this router and at others. The feed
// sends these matches before routes and groups, so a rule covers an agent as soon as the agent can
// send or receive. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "controlplane/routing/tables/connection.hpp"
#include "controlplane/routing/tables/stage.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::controlplane {

// Returns the id that stands for a name pattern in rules. No agent or capability has this id.
Id name_pattern_id(std::string_view pattern);

class NameMatchTable {
 public:
  // A released match stays this long, so that it outlasts the agent's route, a move to another
  // router, and the time in which another router sends its list again.
  static constexpr std::uint64_t kLingerNs = 30 * kNsPerSecond;

  explicit NameMatchTable(Connection& connection, std::size_t capacity = kMaxNameMatches)
      : connection_(connection), capacity_(capacity) {}

  // Several routers can report the same agent, so each hold() needs its own release().
  void hold(const Id& pattern, const Id& agent);
  void release(const Id& pattern, const Id& agent);
  void tick(std::uint64_t now_ns);
  std::size_t size() const noexcept { return holders_.size(); }
  std::size_t capacity() const noexcept { return capacity_; }

  // The feed calls these functions.
  void queue_all();
  // Sends all matches again if they fit into the dataplane's table; otherwise, as soon as they do.
  void resend();
  void drop_queue();
  std::size_t waiting() const noexcept { return queue_.size() + (replay_from_ ? 1 : 0); }
  bool stage_next(Stage& stage);

 private:
  using Key = std::pair<Id, Id>;  // pattern and agent

  bool is_supported() const noexcept;
  void queue(const Key& key);

  Connection& connection_;
  std::size_t capacity_;        // of the dataplane's table
  bool is_resend_due_ = false;  // the dataplane may have rejected matches
  std::map<Key, std::uint32_t> holders_;
  std::deque<std::pair<std::uint64_t, Key>> releases_;  // with the time at which each is due
  std::deque<Key> queue_;
  std::optional<Key> replay_from_;
  std::uint64_t now_ns_ = 0;
};

}  // namespace sluice::controlplane
