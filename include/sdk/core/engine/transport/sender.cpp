// The part of the Sender that queues messages, and decides which fragment is sent next.
#include "sdk/core/engine/transport/sender.hpp"

#include <algorithm>
#include <utility>

#include "sdk/core/engine/common/prefetch.hpp"

namespace sluice::agentlib {

namespace {

constexpr std::size_t kLongQueue = 64;
constexpr std::size_t kPrefetchAhead = 4;

bool is_earlier(const Outgoing* one, const Outgoing* other) noexcept {
  return one->precedes(*other);
}

}  // namespace

void Sender::add(std::unique_ptr<Outgoing> message) {
  message->index = messages_.size();
  Outgoing& added = *messages_.emplace_back(std::move(message));
  open_bytes_ += added.payload.size() + kHeaderBytes;
  if (added.is_numbered()) {
    constexpr std::uint16_t kMostPassed = 1000;  // so that none starves
    waiting_.push_in_order(&added, [](const Outgoing* one, Outgoing* other) {
      if (one->priority <= other->priority || other->passed == kMostPassed) return false;
      ++other->passed;
      return true;
    });
  } else {
    queue(added);
  }
}

std::unique_ptr<Outgoing> Sender::remove(Outgoing* message) {
  if (message->in_flight != 0) settle_all(*message);
  forget_settled();
  forget_probed(*message);
  open_bytes_ -= message->payload.size() + kHeaderBytes;
  if (message->is_reserved) reserved_bytes_ -= message->payload.size();
  const auto is_it = [message](const Outgoing* other) { return other == message; };
  if (message->queued) {
    ready_.erase_if(is_it);
    repairs_.erase_if(is_it);
    deferred_.erase_if(is_it);
  }
  if (!held_parts_.empty() && message->kind == FrameKind::kPiece)
    held_parts_.erase({message->sequence(), message->part});
  if (message->queued || message->is_leader) leave_lane(*message);
  if (message->is_numbered()) {
    if (message->begun) {
      numbers_.end(message->transfer);
    } else {
      waiting_.erase_if(is_it);
    }
  }
  const std::size_t at = message->index;
  std::swap(messages_[at], messages_.back());
  messages_[at]->index = at;
  std::unique_ptr<Outgoing> removed = std::move(messages_.back());
  messages_.pop_back();
  return removed;
}

void Sender::queue(Outgoing& message) {
  if (!std::exchange(message.queued, true)) ready_.push(&message);
}

void Sender::begin_waiting() {
  // Messages take turns, so too many at once would all stay incomplete at the receiver.
  while (
      !waiting_.empty() &&
      numbers_.may_begin(ready_.size() < TransferWindow::kTransfers ? path_.extra_messages() : 0)) {
    Outgoing& message = *waiting_.pop();
    // The messages of a long queue have left the cache since they were submitted.
    if (waiting_.size() > kLongQueue) {
      prefetch_bytes(waiting_[kPrefetchAhead], sizeof(Outgoing));
      if (message.source != nullptr)
        prefetch_bytes(message.source, MessageSource::kPrefetchedBytes);
      prefetch_bytes(message.payload.bytes().data(),
                     std::min<std::size_t>(message.payload.size(), Path::kPiece));
    }
    message.transfer = numbers_.begin();
    message.begun = true;
    queue(message);
  }
}

// Returns false if the message now waits behind the leader. One that has begun never waits, and
// neither does one that precedes the leader, as it can after its receiver's restart.
[[gnu::noinline]] bool Sender::pass_lane(Outgoing& message, bool is_last_piece) {
  const auto at = lanes_.find(message.sequence());
  if (at == lanes_.end()) {
    message.is_leader = !is_last_piece;
    if (message.is_leader) lanes_[message.sequence()].leader = &message;
    return true;
  }
  if (message.sent != 0 || message.precedes(*at->second.leader)) return true;
  message.queued = true;
  at->second.behind.push_in_order(&message, is_earlier);
  return false;
}

void Sender::leave_lane(Outgoing& message) {
  const auto at = lanes_.find(message.sequence());
  if (at == lanes_.end()) return;
  SequenceQueue& lane = at->second;
  if (!std::exchange(message.is_leader, false)) {
    lane.behind.erase_if([&](const Outgoing* other) { return other == &message; });
  } else if (lane.behind.empty()) {
    lanes_.erase(at);
  } else {
    lane.leader = lane.behind.pop();
    lane.leader->is_leader = true;
    ready_.push(lane.leader);
  }
}

std::uint32_t Sender::count_thin_streams() const {
  std::vector<Outgoing::Sequence> streams;
  for (std::size_t i = 0; i < log_.size(); ++i) {
    const Outgoing* message = log_[i].message;
    if (message != nullptr && message->is_chunk() && message->payload.size() < Path::kPiece)
      streams.push_back(message->sequence());
  }
  std::ranges::sort(streams);
  return static_cast<std::uint32_t>(std::ranges::unique(streams).begin() - streams.begin());
}

// The streams are counted again when half of the packets in flight are new, which keeps that cheap.
inline bool Sender::window_admits(std::uint64_t now_ns) {
  if (probes_ != 0 || path_.admits(in_flight_bytes_)) return true;
  return 2 * uncounted_chunks_ > log_.size() && widen_for_streams(now_ns);
}

// Returns whether the window admits another packet afterwards.
[[gnu::noinline]] bool Sender::widen_for_streams(std::uint64_t now_ns) {
  if (path_.may_support_streams()) {
    uncounted_chunks_ = 0;
    path_.support_streams(count_thin_streams());
    return path_.admits(in_flight_bytes_);
  }
  // The streams are a round trip behind. What seems to be a queue may be a longer path.
  if (path_.is_scaled() && ready_.size() > log_.size() && path_.has_queue()) {
    uncounted_chunks_ = 0;
    if (path_.is_too_small_for(count_thin_streams())) path_.capacity().measure_base_again(now_ns);
  }
  return false;
}

[[gnu::noinline]] bool Sender::waits_on_long_path(std::uint64_t now_ns) noexcept {
  if (probes_ != 0 || has_short_probe()) return false;
  if (!ready_.empty() && ready_.front()->is_small_chunk() && waits_for_more_chunks(now_ns))
    return true;
  if (pacer_.admits(path_.pacing_rate(), now_ns)) return false;
  filled_until_ = next_packet_;
  return true;
}

// Headers make up most of a datagram with one small chunk. While the path has a queue, such chunks
// therefore wait for others to share a datagram with. That takes a quarter of the time that they
// would spend in the queue, so the link stays busy.
inline bool Sender::waits_for_more_chunks(std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kMaxWaitNs = 25 * kNsPerMs;
  if (log_.empty() || !repairs_.empty() || !path_.has_queue()) return false;
  if (ready_.size() * (sizeof(Frame) + ready_.front()->payload.size()) >= Path::kPiece)
    return false;
  const std::uint64_t sent_ns = log_[log_.size() - 1].time_ns;
  const std::uint64_t due_ns = sent_ns + std::min(path_.queue_ns() / 4, kMaxWaitNs);
  if (sent_ns == now_ns || now_ns >= due_ns) return false;
  pacer_.pause_until(due_ns);
  return true;
}

// The size of a message must not change once a process has some of it, so the trailer is settled
// before that. Returns true if the message is held until its source can decide.
[[gnu::noinline]] bool Sender::awaits_trailer(Outgoing& message, std::uint64_t now_ns) {
  constexpr std::uint64_t kRetryNs = 10 * kNsPerMs;
  if (message.sent != 0 || message.source->settle_trailer(message, now_ns)) return false;
  hold(message, kRetryNs, now_ns);
  return true;
}

// Returns nullopt if all bytes were sent, or if the message must wait for its sequence.
inline std::optional<Range> Sender::pop_unsent(Outgoing& message, std::uint32_t most) {
  std::uint32_t end = message.size();
  if (message.begun && message.sent != 0 && message.next == end) return std::nullopt;
  if (message.isolates_trailer && message.next < message.block_offset())
    end = std::min(end, message.block_offset());
  const std::uint32_t room = most - message.options_at(message.next);
  const Range piece{message.next, message.next + std::min(end - message.next, room)};
  if (message.is_ordered) {
    const bool is_last = piece.to == message.payload.size();
    if (message.is_leader) {
      if (is_last) leave_lane(message);
    } else if (!lanes_.empty() || (!is_last && !ready_.empty())) {  // It has competitors.
      if (!pass_lane(message, is_last)) return std::nullopt;
    }
  }
  message.next = piece.to;
  return piece;
}

std::optional<Sender::Piece> Sender::next(std::uint32_t most, std::uint64_t now_ns,
                                          bool is_follower) {
  if (short_probe_for_.message != nullptr) return next_short_probe(now_ns);
  if (!is_follower && !window_admits(now_ns)) return std::nullopt;
  most = std::min(most, size_.most(now_ns) - head_bytes_);
  if (!deferred_.empty() && !must_wait(*deferred_.front())) ready_.push(deferred_.pop());
  if (!waiting_.empty()) begin_waiting();
  while (!repairs_.empty() || !ready_.empty()) {
    Outgoing& message = *(repairs_.empty() ? ready_ : repairs_).pop();
    message.queued = false;
    if (must_wait(message)) {
      message.queued = true;
      deferred_.push_in_order(&message, is_earlier);
      continue;
    }
    if (message.hold_ns > now_ns) continue;  // advance() queues it again
    if (!message.lost.empty()) {
      Range& range = message.lost.back();
      // Rules of routers see the first fragment, so that one is never shortened.
      const std::uint32_t room =
          message.is_stalled() && range.from != 0 ? 1 : most - message.options_at(range.from);
      const Range piece{range.from, range.from + std::min(range.to - range.from, room)};
      range.from = piece.to;
      if (range.from == range.to) message.lost.pop_back();
      Piece again = send(message, piece, is_follower, now_ns);
      again.is_repeated = true;
      if (message.first_repeat == 0) message.first_repeat = again.packet;
      return again;
    }
    if (!held_parts_.empty() && message.sent == 0 && message.is_ordered &&
        follows_held_part(message)) {
      hold_part(message, now_ns);  // It would be refused too.
      continue;
    }
    if (message.may_have_trailer && awaits_trailer(message, now_ns)) continue;
    if (const auto piece = pop_unsent(message, most))
      return send(message, *piece, is_follower, now_ns);
  }
  return std::nullopt;
}

bool Sender::has_follower(const Piece& first, std::uint32_t used, std::uint32_t most,
                          std::uint64_t now_ns) const noexcept {
  const Fifo<Outgoing*>& queue = repairs_.empty() ? ready_ : repairs_;
  if (queue.empty() || short_probe_for_.message != nullptr ||
      next_packet_ == 0) {  // the numbers in a datagram have no gap
    return false;
  }
  const auto is_plain = [](const Outgoing& message) {
    return message.kind == FrameKind::kPiece && !message.payload.is_compressed() &&
           message.option_bytes == 0 && !message.is_recorded && !message.may_have_trailer;
  };
  const Outgoing& head = *first.message;
  const Outgoing& next = *queue.front();
  if (std::uint64_t{used} + sizeof(Frame) + next.payload.size() >
      std::min(most, size_.most(now_ns) - head_bytes_))
    return false;
  // Later copies travel alone, because the path may be too narrow for a full datagram.
  const bool may_follow =
      next.sent == 0 ? path_.tries() == 0 && (lanes_.empty() || !next.is_ordered || next.is_leader)
                     : next.sent == 1 && next.is_chunk() && !next.lost.empty() &&
                           next.next == next.payload.size();
  const bool may_lead = !first.is_repeated || (head.sent == 2 && head.is_chunk());
  return may_follow && may_lead && next.hold_ns <= now_ns && !next.is_stalled() &&
         (held_parts_.empty() || !follows_held_part(next)) && !must_wait(next) && is_plain(next) &&
         is_plain(head) && first.bytes.to - first.bytes.from == head.payload.size() &&
         next.priority == head.priority && next.key == head.key;
}

void Sender::note_shared(std::uint32_t followers, std::uint32_t bytes) noexcept {
  const std::size_t first = log_.size() - 1 - followers;
  for (std::size_t i = first; i < log_.size(); ++i) {
    log_[i].shared_bytes = bytes;
    if (i == first) continue;
    log_[i].message->follows = next_packet_ - 1 - followers;
    log_[i].message->follower = log_[i].message->last_packet;
  }
}

std::vector<std::uint32_t> Sender::followers_of(std::uint32_t packet) const {
  std::vector<std::uint32_t> found;
  for (const auto& message : messages_)
    if (message->follows == packet && packet != 0) found.push_back(message->follower);
  return found;
}

Sender::Piece Sender::send(Outgoing& message, Range bytes, bool is_follower, std::uint64_t now_ns) {
  const Piece piece =
      enter({.message = &message, .bytes = bytes, .time_ns = now_ns, .is_follower = is_follower});
  if (message.needs_reservation()) {
    message.is_reserved = true;
    reserved_bytes_ += message.payload.size();
  }
  if (message.sent == 0) message.first_packet = piece.packet;
  if (message.sent < Outgoing::kTracked) {
    message.packets[message.sent] = piece.packet;
  } else if (message.sent - message.denied < Outgoing::kTracked) {
    // A message that is refused again and again stays certainly missing.
    const auto denied = std::ranges::find(message.packets, 0u);
    if (denied != message.packets.end()) *denied = piece.packet;
  }
  ++message.sent;
  message.begun = true;
  if (probes_ != 0 && !is_follower) --probes_;
  if (message.is_chunk()) ++uncounted_chunks_;
  if (message.has_bytes_to_send() && !message.is_stalled()) queue(message);
  if (wants_short_probe_ && datagram_bytes({&message, bytes}) > PathSize::kLeast) {
    wants_short_probe_ = false;
    short_probe_for_ = {&message, bytes};
  }
  return piece;
}

// Numbers a packet, and counts it as in flight.
Sender::Piece Sender::enter(Sent sent) {
  if (next_packet_ == 0) {  // means: not numbered
    log_.push({});
    ++next_packet_;
  }
  if (in_flight_bytes_ == 0) path_.capacity().note_idle();
  ++sent.message->in_flight;
  sent.message->last_packet = next_packet_;
  sent.header_bytes = static_cast<std::uint16_t>(
      sent.is_follower ? sizeof(Frame) : head_bytes_ + sent.message->options_at(sent.bytes.from));
  in_flight_bytes_ += sent.sent_bytes();
  pacer_.note_sent(sent.sent_bytes());
  log_.push(sent);
  return {sent.message, next_packet_++, sent.bytes};
}

// Repeats the last byte of a long probe in a short datagram. If only that one arrives, the path is
// too narrow. Rules of routers see the first piece of a message, which this never is.
Sender::Piece Sender::next_short_probe(std::uint64_t now_ns) {
  const Sent probe = std::exchange(short_probe_for_, {});
  ++probe.message->short_probes;
  return enter({probe.message, {probe.bytes.to - 1, probe.bytes.to}, now_ns, true});
}

}  // namespace sluice::agentlib
