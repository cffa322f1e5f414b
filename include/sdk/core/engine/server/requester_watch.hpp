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

  // Starts watching a new request. `is_broadcast` says that all replicas have received it. It
  // schedules the list, sooner for a broadcast. A request with a deadline is checked after that
  // deadline, and lets its caller be silent for as long as a router outage may last.
  static void watch(Request& request, bool is_broadcast, std::uint64_t now_ns);
  // Answers a probe with the list of open requests and queued replies, if there are any.
  static void handle_probe(Peer& peer);
  // Makes the list due once a second, and runs check_silence() and check_deadlines() when due.
  void advance(Peer& peer, std::uint64_t now_ns);
  static bool is_list_due(const Peer& peer) { return requester_of(peer).liveness.list_now; }
  // Writes the next datagram of the list.
  void write_list(Peer& peer, Datagram& out, std::uint64_t now_ns);

 private:
  // Probes the caller of running requests whose deadline has passed, and expires them after three
  // unanswered probes. If the caller was heard after the deadline, that deadline is lifted instead.
  void check_deadlines(Peer& peer, std::uint64_t now_ns);
  // Probes a caller that has been silent for 2 s. Expires its requests if routers report it as
  // unknown, or after 10 s of silence (5 s for an unfinished stream) or its longer idle timeout.
  // This agent's own interruptions do not count.
  void check_silence(Peer& peer, std::uint64_t now_ns);
  // Cancels a request although its caller has not asked for that. Further chunks of an unfinished
  // stream are then refused.
  void expire(Peer& peer, std::uint64_t transfer);

  const EngineInputs& inputs_;  // supplies the encryption overhead, which limits a list's length
  PeerTransport& transport_;    // writes the lists, and knows this agent's interruptions
  Requests& requests_;
};

}  // namespace sluice::agentlib
