#include "sdk/core/engine/server/requester_watch.hpp"

#include <algorithm>
#include <memory>
#include <span>
#include <vector>

namespace sluice::agentlib {
namespace {
constexpr std::uint64_t kListIntervalNs = kNsPerSecond;

// Returns whether the message is a reply that its caller cannot see yet, although it is on its way.
bool is_queued_reply(const std::unique_ptr<Outgoing>& message) noexcept {
  return (message->flags & frame_flag::kReply) != 0 && message->is_waiting_for_turn();
}

}  // namespace

void RequesterWatch::watch(Request& request, bool is_broadcast, std::uint64_t now_ns) {
  Liveness& liveness = requester_of(*request.peer).liveness;
  if (request.deadline_ns != kNever) {
    request.check_ns = request.deadline_ns + limits::kCancelNs;
    liveness.check_ns = std::min(liveness.check_ns, request.check_ns);
    request.peer->extend_idle_timeout(limits::kOutageNs);
  }
  if (liveness.list_due_ns == kNever) liveness.list_due_ns = now_ns + kListIntervalNs;
  // Nothing else tells the sender of a broadcast which replicas are working on it.
  if (is_broadcast)
    liveness.list_due_ns = std::min(liveness.list_due_ns, now_ns + limits::kCancelNs);
}

void RequesterWatch::handle_probe(Peer& peer) {
  Requester& requester = requester_of(peer);
  requester.liveness.list_now =
      !requester.requests.empty() || std::ranges::any_of(peer.sender().messages(), is_queued_reply);
}

void RequesterWatch::advance(Peer& peer, std::uint64_t now_ns) {
  Requester& requester = requester_of(peer);
  Liveness& liveness = requester.liveness;
  if (now_ns >= liveness.list_due_ns) {
    liveness.list_now = !requester.requests.empty();
    liveness.list_due_ns = liveness.list_now ? now_ns + kListIntervalNs : kNever;
    check_silence(peer, now_ns);
  }
  if (now_ns >= liveness.check_ns) check_deadlines(peer, now_ns);
}

// A caller that lives cancels its request at the deadline, unless the deadline was only inherited
// and holds no longer. So this ends only the requests of callers that are silent since then.
void RequesterWatch::check_deadlines(Peer& peer, std::uint64_t now_ns) {
  Liveness& liveness = requester_of(peer).liveness;
  constexpr std::uint64_t kApartNs = 20 * kNsPerMs;  // between two searches
  constexpr std::uint8_t kProbes = 3;
  liveness.check_ns = kNever;
  std::vector<std::uint64_t> over;
  for (const auto& [transfer, request] : requester_of(peer).requests) {
    if (now_ns >= request->check_ns) {
      request->check_ns = kNever;
      const bool is_queued = !request->is_fetched && !request->input;  // see drop_if_late()
      if (is_queued) continue;
      if (peer.heard_ns() > request->deadline_ns) {
        request->deadline_ns = kNever;
      } else if (request->probes++ == kProbes) {
        over.push_back(transfer);
      } else {
        peer.request_probe();
        request->check_ns = now_ns + limits::kCancelNs + peer.sender().path().round_trip_ns();
      }
    }
    liveness.check_ns = std::min(liveness.check_ns, std::max(request->check_ns, now_ns + kApartNs));
  }
  for (const std::uint64_t transfer : over)
    expire(peer, transfer);
}

// Probes a silent caller, and ends its requests if it stays so. The sender of an incomplete message
// gets less time, because it would be sending.
void RequesterWatch::check_silence(Peer& peer, std::uint64_t now_ns) {
  const Interruptions& interruptions = transport_.interruptions();
  Requester& requester = requester_of(peer);
  constexpr std::uint64_t kGoneNs = 10 * kNsPerSecond;
  if (requester.requests.empty()) requester_of(peer).liveness.check_ns = kNever;
  if (requester.requests.empty() || now_ns < peer.heard_ns() + limits::kProbeAfterNs) return;
  peer.request_probe();
  const std::uint64_t interrupted_ns =
      std::min(std::max(interruptions.outage_ns, interruptions.limited_ns),
               peer.heard_ns() + limits::kMaxExtensionNs);
  const std::uint64_t silent_ns =
      now_ns - std::max({peer.heard_ns(), interruptions.resumed_ns, interrupted_ns});
  const bool is_unknown = peer.missing_ns() != 0 &&
                          now_ns >= peer.missing_ns() + limits::kMissingNs &&
                          peer.idle_timeout_ns() <= limits::kOutageNs;
  std::vector<std::uint64_t> over;
  for (const auto& [transfer, request] : requester.requests) {
    const bool is_sending = request->input && !request->input->has_ended;
    if (is_unknown ||
        silent_ns >= std::max(peer.idle_timeout_ns(), is_sending ? limits::kSilenceNs : kGoneNs))
      over.push_back(transfer);
  }
  for (const std::uint64_t transfer : over)
    expire(peer, transfer);
}

void RequesterWatch::expire(Peer& peer, std::uint64_t transfer) {
  const Request& request = *requester_of(peer).requests.find(transfer);
  if (request.input && !request.input->has_ended) peer.incoming().abandon(transfer);
  requests_.cancel(peer, transfer);
}

// A long list needs several datagrams.
void RequesterWatch::write_list(Peer& peer, Datagram& out, std::uint64_t now_ns) {
  Liveness& liveness = requester_of(peer).liveness;
  if (liveness.listed == liveness.list.size()) {
    liveness.listed = 0;
    liveness.list.clear();
    for (const auto& [transfer, request] : requester_of(peer).requests)
      liveness.list.push_back(host_to_network(transfer));
    for (const auto& message : peer.sender().messages()) {
      if (is_queued_reply(message) && (message->flags & frame_flag::kLastPart) != 0)
        liveness.list.push_back(host_to_network(message->transfer));
    }
  }
  // Nobody would notice that a list is lost because of its length.
  const std::size_t most = std::min<std::size_t>(
      transport_.size_limit().fragment_bytes(),
      PathSize::kLeast - sizeof(Datagram::Head) - inputs_.options.sealed_bytes);
  const std::size_t count = std::min(liveness.list.size() - liveness.listed, most / sizeof(Big64));
  transport_.writer().write_head(out, peer.id(), FrameKind::kAtWork, &peer, now_ns);
  out.body = std::as_bytes(std::span(liveness.list).subspan(liveness.listed, count));
  liveness.listed += count;
  liveness.list_now = liveness.listed < liveness.list.size();
  out.head.envelope.payload_length.set(static_cast<std::uint16_t>(sizeof(Frame) + out.body.size()));
}

}  // namespace sluice::agentlib
