// Manages the capabilities that a WebSocket client offers, with their limits and access lists. Each
// offer frame replaces the whole set. Frames go to the router one at a time, and a rejected frame
// restores the last confirmed set. The frames are untrusted. Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "dataplane/gateway/agents/authentication.hpp"
#include "dataplane/gateway/common/json.hpp"
#include "sdk/core/engine/server/access.hpp"

namespace sluice::gateway {

// A client that drains its agent ends the drain by closing, so it needs no real time limit.
inline constexpr std::uint64_t kOwnDrainNs = 86'400 * kNsPerSecond;

class OfferSet {
 public:
  // This is called once for each frame, possibly before take() returns.
  using Answer = std::function<void(std::uint32_t call, const std::optional<Failure>& refusal)>;

  // The first three arguments must outlive the set.
  OfferSet(Services& services, Authentication& authentication, const IpAddress& from,
           Answer answer);

  // Queues the offer frame with the id `call`. The client must have been admitted. `default_limit`
  // replaces a concurrency limit of 0. A frame without fields has its JSON in the payload, which
  // can be longer.
  void take(std::uint32_t call, const JsonObject& frame, std::string_view payload,
            std::uint32_t default_limit);
  // Withdraws all capabilities, but keeps the access lists for messages to the agent's name.
  void withdraw_all();
  bool is_pending() const noexcept { return !offers_.empty(); }
  // Answers the first offer once the router has decided or timed out, and starts the next. Call
  // this after each turn of the agent while is_pending(). `serving` counts the messages that the
  // client is handling, and `has_moved` says whether it has connected to another gateway.
  void advance(std::size_t serving, bool has_moved);

 private:
  // Each pair has the engine's key for a capability, and the callers that may use it.
  using Lists = std::vector<std::pair<std::uint64_t, agentlib::CallerList>>;
  struct Offer {
    std::uint32_t call = 0;  // The frame's id is 0 for withdraw_all(), which gets no answer.
    std::vector<std::string> capabilities;  // The names are sorted.
    // Each pair has a capability and its concurrency limit. The empty name sets the default.
    std::vector<std::pair<std::string, std::uint32_t>> limits;
    Lists callers;
    bool drains = false;  // The client wants its agent to drain instead of changing the set.
  };

  // Validates a frame against the pass, and queues or refuses it.
  void read(std::uint32_t call, const JsonObject& frame, std::uint32_t default_limit);
  Status read_callers(Json value, Offer& wanted) const;
  // Refuses a frame with a forbidden capability, and records that for the audit log.
  void deny(std::uint32_t call, std::string_view capability, std::string why);
  void add(Offer&& wanted);
  void begin_next();
  // Makes the agent offer these capabilities to these callers, in place of all others.
  std::optional<Failure> offer(const std::vector<std::string>& capabilities, const Lists& callers);

  Services& services_;
  Authentication& authentication_;
  const IpAddress& from_;
  Answer answer_;
  std::list<Offer> offers_;           // The first one awaits the router's answer.
  std::vector<std::string> offered_;  // The router has confirmed these capabilities.
  Lists allowed_;                     // These lists belong to the confirmed capabilities.
  // These capabilities have had a limit. The engine never forgets one, so their number is bounded.
  std::vector<std::string> limited_;
  std::uint64_t deadline_ns_ = 0;  // The first offer times out at this time.
  bool is_paused_ = false;  // The first offer has not begun, and instead begins at the deadline.
  Timer timer_;
};

}  // namespace sluice::gateway
