// Finds the replica of a capability whose server has an A2A task or context, by asking all
// replicas. It changes nothing and needs no state from earlier calls, so every gateway finds the
// same replica. Use it from one thread only.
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
  // The query is repeated at this interval, and a search never gives up sooner.
  static constexpr std::uint64_t kRoundNs = 500 * kNsPerMs;

  // The search begins at `from_ns`. `on_end` gets the replica's id, or nullopt at `until_ns`. It is
  // called once, from a timer, and may destroy the search. `rpc` must outlive the search.
  TaskSearch(Exchange& exchange, std::string_view capability, const Rpc& rpc, std::uint64_t from_ns,
             std::uint64_t until_ns, std::function<void(std::optional<Id>)> on_end);

 private:
  // Ends the search if it has succeeded or timed out, and otherwise sends the query again.
  void run_round();
  // Returns whether a server's response contains the wanted task or context.
  bool has_subject(std::string_view response) const;

  Exchange& exchange_;
  const Rpc& rpc_;
  const std::string to_;         // This is the broadcast address, "*CAPABILITY".
  const std::uint16_t version_;  // The query uses this version of A2A.
  const std::string query_;      // This JSON-RPC request is sent in every round.
  const std::uint64_t until_ns_;
  std::function<void(std::optional<Id>)> on_end_;
  std::optional<Id> found_;
  // The rounds overlap, because servers may answer slowly.
  std::deque<std::unique_ptr<CallHandle>> rounds_;
  Timer timer_;
};

}  // namespace sluice::gateway::a2a
