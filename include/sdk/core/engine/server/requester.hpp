// What the server part knows about an agent that calls this one, grouped by the class that
// maintains it. It lives as long as the transport's Peer. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sdk/core/engine/common/by_transfer.hpp"
#include "sdk/core/engine/server/intake.hpp"
#include "sdk/core/engine/server/received_records.hpp"
#include "sdk/core/engine/server/request.hpp"
#include "sdk/core/engine/server/request_policy.hpp"
#include "sdk/core/engine/transport/peer.hpp"

namespace sluice::agentlib {

// The Gatekeeper's memory of its answers to the agent.
struct AdmissionHistory {
  AcceptedOffers accepted_offers;  // the messages that the agent is expected to send
  RefusedOffers refused_offers;    // tells the age of offers from release 0.2.0
  std::uint64_t invited_ns = 0;    // the time of the first unanswered invitation, or 0
  std::uint64_t answer_ns = 0;     // how long the agent last needed to follow an invitation
  // Until this time, late copies of the packets up to `refused_packet` are refused as well.
  std::uint64_t refused_until_ns = 0;
  std::uint32_t refused_packet = 0;
  // The agent has offered a routed tool call, so accept frames to it announce support for those.
  bool routes_tools = false;
  // The rules for admitting the agent's requests and reporting their errors. Its first job sets
  // kJobPolicy for good, which is correct because such agents of sluice-jobs send nothing else.
  RequestPolicy policy;
  bool may_run = false;  // Acknowledgements allow it to skip its next offer.
};

// The RequesterWatch's timers, and the list of open requests that it sends as a sign of life.
struct Liveness {
  std::uint64_t check_ns = kNever;  // the earliest Request::check_ns
  // When to send the next list, and to check the agent's silence.
  std::uint64_t list_due_ns = kNever;
  std::vector<std::uint64_t> list;  // transfer numbers in network byte order
  std::size_t listed = 0;           // This many entries of the list were sent.
  bool list_now = false;            // The list is sent in the peer's next turn.
};

struct Requester final : PeerExtension {
  static constexpr Slot kSlot = kServer;

  ByTransfer<Request> requests;  // the agent's open requests, by transfer number
  AdmissionHistory history;
  Liveness liveness;
  ReceivedRecords records;
  ReadAhead read_ahead;  // for its streamed requests
};

// Returns the peer's Requester, and creates it on first use.
inline Requester& requester_of(Peer& peer) {
  return peer.extension<Requester>();
}
// Returns an empty Requester if the peer has none yet.
inline const Requester& requester_of(const Peer& peer) noexcept {
  return peer.extension<Requester>();
}

}  // namespace sluice::agentlib
