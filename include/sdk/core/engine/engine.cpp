#include "sdk/core/engine/engine.hpp"

#include <algorithm>
#include <utility>

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kPiecesNs = 30 * kNsPerSecond;   // time limit for an incomplete message
constexpr std::uint32_t kMostTries = 20;                 // for a reply: 7 s, and then two a second
constexpr std::uint64_t kStoodStillNs = 500 * kNsPerMs;  // if a timer is so late
constexpr std::uint64_t kListNs = kNsPerSecond;

}  // namespace

Engine::Engine(EngineOptions options) : options_(std::move(options)) {}

void Engine::push_event(Event&& event) {
  event.behind = admission_.placed();
  events_.push(std::move(event));
}

std::optional<Event> Engine::take_event(bool own) {
  std::optional<Event> event;  // the only one that is returned, so that it is not moved again
  if (own) {
    if (!own_events_.empty()) event = own_events_.pop();
    return event;
  }
  admission_.resume();
  while (events_.empty() || events_.front().behind > admission_.passed()) {
    MessagePtr message = admission_.fetch(now_ns_);
    if (!message) break;
    if (!begin_handler(*message) || (access_.has_lists() && drop_if_denied(*message))) continue;
    event.emplace();
    event->id = message->id;
    event->message = std::move(message);
    return event;
  }
  if (events_.empty()) return event;
  event.emplace(std::move(events_.front()));
  events_.drop_front();
  fetched(*event);
  if (event->kind == SLUICE_EVENT_WARNING) {
    event->failure = {.reason = SLUICE_BUSY, .text = tally_.take_warning(now_ns_)};
  }
  return event;
}

void Engine::fetched(const Event& event) noexcept {
  if (event.message) memory_ -= event.message->size;
  if (event.kind != SLUICE_EVENT_PART) return;
  if (Call* call = calls_.find(event.id)) --call->unread_parts;
}

ReplyOutcome Engine::reply(std::uint64_t id, Payload& payload, std::uint32_t flags,
                           std::uint16_t code) {
  Request* request = requests_.find(id);
  const bool is_part = (flags & (SLUICE_PART | SLUICE_LAST)) != 0;
  const bool is_last = (flags & SLUICE_LAST) != 0 || !is_part || (flags & SLUICE_REFUSE) != 0;
  if (request == nullptr || request->peer == nullptr) {
    if (is_last) release_slot(id);
    return ReplyOutcome::kNobodyWaits;
  }
  const bool is_full = request->parts_on_way >= kMostParts || request->bytes_on_way >= kMostBytes ||
                       (request->parts_on_way != 0 && !fits(1, kWhole));
  if (is_part && !is_last && is_full) {
    request->wants_room = (flags & SLUICE_DONT_WAIT) != 0;
    return ReplyOutcome::kFull;
  }
  const bool is_error = (flags & SLUICE_REFUSE) != 0;
  if (is_last) note_outcome(is_error);
  send_reply(*request, std::move(payload),
             (is_part ? frame_flag::kPart : 0) | (is_last ? frame_flag::kLastPart : 0) |
                 (is_error ? frame_flag::kError : 0),
             is_error && code != 0 ? error_type::kCode | code : 0);
  return ReplyOutcome::kTaken;
}

void Engine::send_reply(Request& request, Payload&& payload, std::uint8_t flags,
                        std::uint16_t type) {
  Peer& peer = *request.peer;
  auto message = std::make_unique<Outgoing>();
  message->flags = frame_flag::kReply | flags;
  if (request.next_part != 0) message->flags |= frame_flag::kPart;
  // Whoever waits for a turn goes first. As after an accept, a closing agent stays for the request.
  if (request.is_of_run &&
      (flags & (frame_flag::kLastPart | frame_flag::kError)) == frame_flag::kLastPart &&
      !is_draining() && !admission_.has_turns_open()) {
    message->flags |= frame_flag::kAgain;
    peer.promises.add(false, now_ns_);
  }
  // SDKs fail the handlers that outlast a shutdown in several ways, none of which is a job's fault.
  if (peer.sends_jobs && is_draining() && (flags & frame_flag::kError) != 0 &&
      (type & error_type::kCode) == 0 && type != error_type::kReturned)
    type = error_type::kClosed;
  message->is_ordered = (flags & (frame_flag::kPart | frame_flag::kError)) == frame_flag::kPart;
  message->type = type;
  message->priority = request.priority;
  message->part = request.next_part++;
  message->transfer = request.transfer;
  message->key = request.key;
  request.bytes_on_way += payload.size();
  ++request.parts_on_way;
  message->memory = Counted(memory_, payload.size() + sizeof(Outgoing));
  message->payload = std::move(payload);
  peer.sender.add(std::move(message));
  std::erase(peer.accepted, request.transfer);  // the reply says it, too
  if ((flags & frame_flag::kLastPart) != 0) {
    if (request.input) close_input(peer, request);
    peer.requests.remove(request.transfer);
    erase(request);
  }
  schedule(peer);
}

void Engine::send_error(Request& request, std::string_view text, std::uint16_t type) {
  send_reply(request, Payload::borrow(std::as_bytes(std::span(text))),
             frame_flag::kLastPart | frame_flag::kError, type);
}

bool Engine::expands(const Id& agent) const noexcept {
  const Peer* peer = find_peer(agent);
  return peer != nullptr && peer->expands();
}

bool Engine::expands(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request != nullptr && request->peer != nullptr && expands(request->peer->id);
}

bool Engine::has_room(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request == nullptr || request->parts_on_way == 0 ||
         (request->parts_on_way <= kMostParts / 2 && request->bytes_on_way < kMostBytes &&
          fits(1, kWhole));
}

EngineStatus Engine::status() const noexcept {
  EngineStatus status = counters_;
  status.memory = memory_;
  status.peers = peers_.size();
  return status;
}

std::vector<sluice_counter> Engine::counters() const {
  std::vector<sluice_counter> all = tally_.list();
  all.insert(all.end(), {{"dropped_malformed", counters_.malformed},
                         {"dropped_stale", counters_.stale},
                         {"dropped_misaddressed", counters_.misaddressed},
                         {"waiting", waiting()},
                         {"memory", memory_ + admission_.handled_bytes()}});
  return all;
}

void Engine::repeat_all(std::uint64_t now_ns) {
  for (auto& [id, peer] : peers_) {
    if (peer->sender.idle()) continue;
    peer->sender.repeat_all();
    schedule(*peer);
  }
  calls_.for_each([&](Call& call) {
    call.attempts.missing_ns = 0;
    if (Offer* offer = call.offer()) {
      offer->due_ns = now_ns;
      offer->unanswered = 0;  // the member may need a moment to change its router, too
    }
    set_timer(call, now_ns);
  });
}

std::uint64_t Engine::next_ns() const noexcept {
  const std::uint64_t offer_ns = offers_.empty() ? kNever : offers_throttled_ns_;
  return std::min({peer_timers_.next_ns(), call_timers_.next_ns(), offer_ns, admission_.next_ns(),
                   closing_.look_ns, options_.warns ? tally_.warning_ns() : kNever});
}

void Engine::advance(std::uint64_t now_ns) {
  now_ns_ = now_ns;
  shared_.clear();
  if (router_.is_silent) outage_ns_ = now_ns;
  if (admission_.is_watch_due(now_ns)) return_stalled(now_ns);
  if (now_ns >= closing_.look_ns) watch_drain(now_ns);
  if (options_.warns && now_ns >= tally_.warning_ns()) {
    tally_.begin_warning();  // it gets its text when the program fetches it
    push_event({.kind = SLUICE_EVENT_WARNING});
  }
  const std::uint64_t due_ns = std::min(peer_timers_.next_ns(), call_timers_.next_ns());
  if (now_ns < due_ns) return;
  if (now_ns - due_ns >= kStoodStillNs && due_ns > 1) {  // 1: a Sender means "at once"
    stood_still_ns_ = now_ns - due_ns;
    resumed_ns_ = now_ns;
  }
  while (Peer* peer = peer_timers_.take_due(now_ns))
    advance(*peer, now_ns);
  while (Call* call = call_timers_.take_due(now_ns))
    advance(*call, now_ns);
}

// ---- Peers.

Peer* Engine::find_peer(const Id& id) const {
  if (last_peer_ != nullptr && last_peer_->id == id) return last_peer_;
  const auto at = peers_.find(id);
  return last_peer_ = at == peers_.end() ? nullptr : at->second.get();
}

Peer* Engine::add_peer(const Id& id, std::uint64_t now_ns) {
  if (Peer* known = find_peer(id)) return known;
  if (peers_.size() >= options_.max_peers) return nullptr;
  auto& peer = peers_[id];
  peer = std::make_unique<Peer>(id, first_transfer_, first_packet_,
                                sizeof(Datagram::Head) + options_.sealed_bytes);
  peer->sender.path().guess(router_.round_trip_ns);
  peer->heard_ns = now_ns;
  set_timer(*peer);  // so that the peer is forgotten in any case
  return peer.get();
}

// Call this after each change of a peer, because it may now have something to send.
void Engine::schedule(Peer& peer) {
  const bool expected = !peer.incoming.empty() || !peer.calls.empty();
  if (expected != peer.expected) expected ? ++expected_peers_ : --expected_peers_;
  peer.expected = expected;
  if (!std::exchange(peer.ready, true)) ready_.push(&peer);
}

void Engine::set_timer(Peer& peer) {
  std::uint64_t due = std::min(
      {peer.sender.next_ns(), peer.ack_due_ns, peer.list_due_ns, peer.look_ns, peer.early.due_ns});
  for (const Incoming& incoming : peer.incoming)
    due = std::min(due, incoming.last_ns + std::max(kPiecesNs, peer.borne_ns));
  if (peer.is_throttled) due = std::min(due, peer.throttled_ns);
  if (due == kNever) due = peer.heard_ns + kForgetNs;
  peer_timers_.set(peer, due);
}

void Engine::advance(Peer& peer, std::uint64_t now_ns) {
  if (peer.sender.advance(now_ns)) {
    ++counters_.timeouts;
    const std::uint32_t tries = peer.sender.path().tries();
    peer.echo_now = peer.incarnation == 0 && tries >= 3;
    const std::uint64_t borne_ns = std::max(peer.borne_ns, peer.patience_s * kNsPerSecond);
    // All other senders wait for the successor, which a caller that has ended must not delay.
    const bool delays_successor =
        is_drained() && closing_.has_successor && now_ns >= peer.heard_ns + kSilenceNs;
    if (delays_successor ||
        tries >= kMostTries + 2 * (std::max(borne_ns, kSilenceNs) - kSilenceNs) / kNsPerSecond)
      drop_replies(peer, now_ns);
  }
  if (now_ns >= peer.ack_due_ns) peer.ack_now = true;
  if (now_ns >= peer.list_due_ns) {
    peer.list_now = !peer.requests.empty();
    peer.list_due_ns = peer.requests.empty() ? kNever : now_ns + kListNs;
    watch_caller(peer, now_ns);
  }
  if (now_ns >= peer.look_ns) watch_deadlines(peer, now_ns);
  if (now_ns >= peer.early.due_ns) release_records(peer, true);
  if (!peer.incoming.empty()) drop_old_pieces(peer, now_ns);
  if (peer.requests.empty() && peer.incoming.empty() && peer.sender.idle()) peer.borne_ns = 0;
  if (!forget(peer, now_ns)) schedule(peer);
}

bool Engine::forget(Peer& peer, std::uint64_t now_ns) {
  if (now_ns < peer.heard_ns + kForgetNs || !peer.sender.idle() || !peer.calls.empty() ||
      !peer.requests.empty() || !peer.incoming.empty() || peer.ready) {
    return false;
  }
  // The forgotten agent may still remember this agent's transfer numbers, and would ignore a new
  // message with an old number. So numbers are never reused.
  first_transfer_ = std::max(first_transfer_, peer.sender.next_transfer());
  if (packets_between(first_packet_, peer.sender.next_packet()) > 0) {
    first_packet_ = peer.sender.next_packet();
  }
  if (peer.expected) --expected_peers_;
  peer_timers_.remove(peer);
  last_peer_ = nullptr;
  peers_.erase(Id(peer.id));
  return true;
}

// Drops the replies to an agent that is down. Calls to it end by their own timers.
void Engine::drop_replies(Peer& peer, std::uint64_t now_ns) {
  std::vector<std::uint64_t> in_parts;
  for (std::size_t i = peer.sender.messages().size(); i-- > 0;) {
    Outgoing* message = peer.sender.messages()[i].get();
    if (message->call != nullptr) continue;
    constexpr std::uint8_t kEnd = frame_flag::kReply | frame_flag::kLastPart;
    if ((message->flags & kEnd) == kEnd) tally_.lose(Counter::kDroppedReply);
    if (message->is_own_part()) in_parts.push_back(message->transfer);
    peer.sender.remove(message);
  }
  for (const std::uint64_t transfer : in_parts) {
    Call* call = peer.calls.find(transfer);
    if (call == nullptr) continue;
    fail(*call,
         {.reason = SLUICE_LOST_CONTACT,
          .delivered = SLUICE_MAYBE_DELIVERED,
          .retryable = true,
          .text = with_cause(*call, "the other agent does not acknowledge a chunk of the stream")},
         now_ns);
  }
  while (!peer.requests.empty())
    end_request(peer, peer.requests.begin()->first);
}

void Engine::drop_old_pieces(Peer& peer, std::uint64_t now_ns) {
  std::vector<std::uint64_t> abandoned;
  drop_incoming(peer, [&](const Incoming& incoming) {
    if (now_ns < incoming.last_ns + std::max(kPiecesNs, peer.borne_ns)) return false;
    if (!incoming.is_reply) {
      // Its sender must learn that the message was not delivered, although some pieces were
      // acknowledged.
      abandoned.push_back(incoming.transfer);
    }
    return true;
  });
  for (const std::uint64_t transfer : abandoned) {
    abandon(peer, transfer);
    end_request(peer, transfer);  // if it is a later part that is incomplete
  }
}

// The other agent's program has restarted and remembers nothing.
void Engine::restarted(Peer& peer, std::uint32_t first_new, std::uint64_t now_ns) {
  release_records(peer, true);
  peer.early = {};
  // Records in flight keep their order. A probe finds out whether the new process supports that.
  const bool orders_records = std::exchange(peer.is_moving, false) || peer.orders_records();
  peer.stated_room = orders_records ? std::optional(1U) : std::nullopt;
  peer.probe_now |= orders_records;
  peer.stated_backlog = 0;
  peer.packets = {};
  peer.overdue.clear();
  peer.features = 0;
  peer.knows_features = false;
  peer.knew_me_ns = 0;
  peer.finished = {};
  peer.finished_calls = {};
  peer.abandoned.clear();
  peer.turned_away = {};
  peer.refused_until_ns = 0;
  end_transfers(peer, first_new, "the other agent's program has restarted", now_ns);
}

// Ends all messages to and from an agent, except those that only packets from `first_new` on had.
void Engine::end_transfers(Peer& peer, std::uint32_t first_new, const char* why,
                           std::uint64_t now_ns) {
  peer.accepted.clear();
  drop_incoming(peer, [](const Incoming&) { return true; });
  while (!peer.requests.empty())
    end_request(peer, peer.requests.begin()->first);
  const std::uint64_t doubt_ns = now_ns + std::max(kNsPerSecond, peer.sender.path().timeout_ns());
  const Sender::Arrived old = peer.sender.restart(first_new, doubt_ns);
  for (const auto& message : peer.sender.messages())
    if (message->doubt_ns != kNever) set_timer(*message->call, now_ns);
  for (const auto& message : old) {
    Call* call = message->call;
    if (call == nullptr) continue;
    const sluice_delivered delivered = was_delivered(*call);
    call->as<Sending>()->message = nullptr;  // The sender has already removed it.
    fail_or_ask_next(*call, restart_failure(why, delivered), now_ns);
  }
  for (const auto& [sequence, call] : offered_) {
    if (!call->is<FanOut>()) continue;
    for (FanOut::Reply& reply : call->as<FanOut>()->replies()) {
      if (reply.from != peer.id || reply.has_ended || reply.child != 0) continue;
      drop(reply);
      reply.fail(SLUICE_RESTARTED, why);
    }
  }
  std::vector<Call*> waiting;
  for (const auto& [transfer, call] : peer.calls)
    if (call->is<AwaitingReply>()) waiting.push_back(call);
  for (Call* call : waiting)
    fail_or_ask_next(*call, restart_failure(why, was_delivered(*call)), now_ns);
}

}  // namespace sluice::agentlib
