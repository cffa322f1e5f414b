// Finds the member of a capability whose server has a task or a context of A2A, by asking all of
// them. It only reads, and needs nothing from earlier calls, so every gateway finds the same one.
// One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/a2a/rpc.hpp"
#include "dataplane/gateway/http/exchange.hpp"

namespace sluice::gateway::a2a {

class TaskSearch {
 public:
  static constexpr std::uint64_t kRoundNs = 500 * kNsPerMs;  // the shortest search

  // It begins at `from_ns`. `on_end` is called once, from a timer, and may destroy this. Without a
  // member that has the subject, that is at `until_ns`. `rpc` must outlive this.
  TaskSearch(Exchange& exchange, std::string_view capability, const Rpc& rpc, std::uint64_t from_ns,
             std::uint64_t until_ns, std::function<void(std::optional<Id>)> on_end);

 private:
  void run_round();
  bool has_subject(std::string_view response) const;

  Exchange& exchange_;
  const Rpc& rpc_;
  const std::string to_;
  const std::uint16_t version_;
  const std::string query_;
  const std::uint64_t until_ns_;
  std::function<void(std::optional<Id>)> on_end_;
  std::optional<Id> found_;
  std::deque<std::unique_ptr<CallHandle>> rounds_;  // overlap, for servers that answer slowly
  Timer timer_;
};

}  // namespace sluice::gateway::a2a
