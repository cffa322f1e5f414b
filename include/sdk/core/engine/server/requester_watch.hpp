// Keeps both ends of an open request informed that the other one is alive. It sends each caller the
// list of its open requests, probes silent callers, and cancels the requests of those that are
// gone. Has no clock; one thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/server/requests.hpp"

namespace sluice::agentlib {

class RequesterWatch {
 public:
  RequesterWatch(const EngineInputs& inputs, PeerTransport& transport, Requests& requests)
      : inputs_(inputs), transport_(transport), requests_(requests) {}

  // Starts watching a new request. `is_broadcast` says that all replicas have received it.
  static void watch(Request& request, bool is_broadcast, std::uint64_t now_ns);
  // Answers a probe with the list of open requests, if there are any.
  static void take_probe(Peer& peer);
  // Schedules the next list, and cancels the requests for which the peer no longer waits.
  void advance(Peer& peer, std::uint64_t now_ns);
  static bool is_list_due(const Peer& peer) { return requester_of(peer).liveness.list_now; }
  // Writes the next datagram of the list.
  void write_list(Peer& peer, Datagram& out, std::uint64_t now_ns);

 private:
  void check_deadlines(Peer& peer, std::uint64_t now_ns);
  void check_silence(Peer& peer, std::uint64_t now_ns);
  // Cancels a request although its caller has not asked for that.
  void expire(Peer& peer, std::uint64_t transfer);

  const EngineInputs& inputs_;
  PeerTransport& transport_;
  Requests& requests_;
};

}  // namespace sluice::agentlib
