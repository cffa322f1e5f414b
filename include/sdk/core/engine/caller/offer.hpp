// The state of a call that has no receiver yet, and asks for one with offers. Plain data; one
// thread.
#pragma once

#include <cstdint>
#include <utility>

#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

// The capability and the conversation, which together determine the router's choice of a replica.
using OfferRoute = std::pair<Id, std::uint64_t>;

// Explains why the answer to an offer has not led to an encrypted channel.
struct HandshakeProblem {
  const char* text = nullptr;  // a static text for the call's error, or null
  bool is_denial = false;      // The call fails as denied, because repeating it would not help.
};

struct Offer {
  std::uint64_t transfer = 0;  // Offers::add() assigns this number.
  std::uint64_t due_ns = 0;    // The offer is repeated at this time.
  // The number of offers since the latest busy answer or change of routers. As it grows, offers
  // become rarer and shorter.
  std::uint32_t unanswered = 0;
  // The number of an unanswered direct offer that preceded this one, or 0.
  std::uint64_t superseded = 0;
  bool is_direct = false;         // The offer contains the whole message.
  bool may_have_arrived = false;  // Neither a router nor a replica has rejected the latest offer.
  HandshakeProblem problem = {};
};

}  // namespace sluice::agentlib
