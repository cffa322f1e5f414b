#include "sdk/core/engine/peer_lifecycle.hpp"

#include <utility>

namespace sluice::agentlib {

void PeerLifecycle::advance(Peer& peer, std::uint64_t now_ns) {
  const bool has_timed_out = transport_.advance(peer, now_ns);
  if (has_timed_out &&
      (peer.is_unresponsive() || server_.shutdown().delays_successor(peer, now_ns))) {
    // The other calls to the peer end by their own timers.
    for (const std::uint64_t transfer : transport_.drop_followups(peer))
      caller_.recovery().fail_upload(peer, transfer, now_ns);
    server_.requests().cancel_all(peer);
  }
  server_.watch().advance(peer, now_ns);
  server_.records().advance(peer, now_ns);
  for (const std::uint64_t transfer : peer.incoming().expire(peer.reassembly_timeout_ns(), now_ns))
    server_.requests().cancel(peer, transfer);  // The message may be a chunk of an open request.
  if (!ServerSide::has_requests_of(peer)) {
    if (peer.incoming().empty() && peer.sender().idle()) peer.reset_idle_timeout();
    if (transport_.peers().remove_if_idle(peer, now_ns)) return;
  }
  transport_.peers().schedule(peer);
}

void PeerLifecycle::handle_restart(Peer& peer, FrameView frame, std::uint64_t now_ns) {
  const std::uint32_t refused =
      frame.refuses(RefuseReason::kRestarted) ? RefusalView(frame).refused_packet() : 0;
  server_.note_restart(peer);
  CallerSide::note_restart(peer);
  end_transfers(peer, refused != 0 ? refused : peer.sender().next_packet(),
                "the other agent's program has restarted", now_ns);
}

bool PeerLifecycle::renew_incarnation(std::uint64_t known, std::uint64_t now_ns) {
  constexpr const char* kWhy = "another program has used this agent's file";
  const DrainState& drain = server_.drain_state();
  if (drain.is_drained || (drain.is_draining() && drain.has_successor)) return false;
  const bool has_calls = transport_.peers().any_of(
      [](const Peer& peer) { return ServerSide::has_requests_of(peer) || peer.owes_replies(); });
  if (!transport_.renew_incarnation(known, has_calls, now_ns)) return false;
  caller_.recovery().fail_fan_outs(kWhy, now_ns);
  for (Peer* peer : transport_.peers().all()) {
    peer->note_own_restart();
    end_transfers(*peer, peer->sender().next_packet(), kWhy, now_ns);
    // The peer has not restarted, so no refusals of the earlier packets will arrive.
    caller_.recovery().end_uncertain(*peer, kWhy, now_ns);
    transport_.peers().schedule(*peer);
  }
  return true;
}

void PeerLifecycle::end_transfers(Peer& peer, std::uint32_t first_new, const char* why,
                                  std::uint64_t now_ns) {
  peer.acks().clear_accepts();
  peer.incoming().drop_if([](const Incoming&) { return true; });
  server_.requests().cancel_all(peer);
  caller_.recovery().handle_restart(peer, first_new, why, now_ns);
}

}  // namespace sluice::agentlib
