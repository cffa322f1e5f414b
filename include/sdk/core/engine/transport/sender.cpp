#include "sdk/core/engine/transport/sender.hpp"

#include <algorithm>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

namespace {

// False if the agent or a router has refused all packets of the message before this one.
bool may_have_arrived_before(std::uint32_t packet, const Outgoing& message) noexcept {
  if (packets_between(packet, message.first_packet) >= 0) return false;
  const auto later = std::ranges::count_if(message.packets, [packet](std::uint32_t one) {
    return one != 0 && packets_between(packet, one) >= 0;
  });
  return message.denied + later != message.sent;
}

bool is_earlier(const Outgoing* one, const Outgoing* other) noexcept {
  return one->precedes(*other);
}

}  // namespace

void Sender::add(std::unique_ptr<Outgoing> message) {
  message->index = messages_.size();
  Outgoing& added = *messages_.emplace_back(std::move(message));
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
  if (message->is_reserved) reserved_bytes_ -= message->payload.size();
  const auto is_it = [message](const Outgoing* other) { return other == message; };
  if (message->queued) {
    ready_.erase_if(is_it);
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

std::optional<Sender::Piece> Sender::next(std::uint32_t most, std::uint64_t now_ns) {
  if (to_sound_.message != nullptr) return sound(now_ns);
  if (!may_send()) return std::nullopt;
  most = std::min(most, size_.most(now_ns) - head_bytes_);
  if (!deferred_.empty() && !must_wait(*deferred_.front())) ready_.push(deferred_.pop());
  if (!waiting_.empty()) begin_waiting();
  while (!ready_.empty()) {
    Outgoing& message = *ready_.pop();
    message.queued = false;
    if (must_wait(message)) {
      message.queued = true;
      deferred_.push_in_order(&message, is_earlier);
      continue;
    }
    if (message.hold_ns > now_ns) continue;  // advance() queues it again
    if (!message.lost.empty()) {
      Range& range = message.lost.back();
      const Range piece{range.from, range.from + std::min(range.to - range.from,
                                                          most - message.options_at(range.from))};
      range.from = piece.to;
      if (range.from == range.to) message.lost.pop_back();
      Piece again = send(message, piece, now_ns);
      again.is_repeated = true;
      if (message.first_repeat == 0) message.first_repeat = again.packet;
      return again;
    }
    if (message.begun && message.sent != 0 && message.next == message.payload.size()) continue;
    const std::uint32_t room = most - message.options_at(message.next);
    const Range piece{message.next,
                      message.next + std::min(message.payload.size() - message.next, room)};
    if (message.is_ordered) {
      const bool is_last = piece.to == message.payload.size();
      if (message.is_leader) {
        if (is_last) leave_lane(message);
      } else if (!lanes_.empty() || (!is_last && !ready_.empty())) {  // It has competitors.
        if (!pass_lane(message, is_last)) continue;
      }
    }
    message.next = piece.to;
    return send(message, piece, now_ns);
  }
  return std::nullopt;
}

bool Sender::has_follower(const Piece& first, std::uint32_t used, std::uint32_t most,
                          std::uint64_t now_ns) const noexcept {
  if (ready_.empty() || !may_send() || path_.tries() != 0 || to_sound_.message != nullptr ||
      next_packet_ == 0) {  // the numbers in a datagram have no gap
    return false;
  }
  const auto is_plain = [](const Outgoing& message) {
    return message.kind == FrameKind::kPiece && !message.payload.is_compressed() &&
           message.option_bytes == 0 && !message.is_recorded;
  };
  const Outgoing& head = *first.message;
  const Outgoing& next = *ready_.front();
  return next.sent == 0 && next.hold_ns <= now_ns && !must_wait(next) && is_plain(next) &&
         is_plain(head) && !first.is_repeated &&
         first.bytes.to - first.bytes.from == head.payload.size() &&
         next.priority == head.priority && next.key == head.key &&
         (lanes_.empty() || !next.is_ordered || next.is_leader) &&
         std::uint64_t{used} + sizeof(Frame) + next.payload.size() <=
             std::min(most, size_.most(now_ns) - head_bytes_);
}

void Sender::note_shared(std::uint32_t followers, std::uint32_t bytes) noexcept {
  const std::size_t first = log_.size() - 1 - followers;
  for (std::size_t i = first; i < log_.size(); ++i) {
    log_[i].shared_bytes = bytes;
    if (i != first) log_[i].message->follows = next_packet_ - 1 - followers;
  }
}

std::vector<std::uint32_t> Sender::followers_of(std::uint32_t packet) const {
  std::vector<std::uint32_t> found;
  for (const auto& message : messages_)
    if (message->follows == packet && packet != 0) found.push_back(message->first_packet);
  return found;
}

Sender::Piece Sender::send(Outgoing& message, Range bytes, std::uint64_t now_ns) {
  const Piece piece = enter({&message, bytes, now_ns});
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
  probes_ -= std::min(probes_, 1u);
  if (!message.lost.empty() || message.next < message.payload.size()) queue(message);
  if (sounds_ && datagram_bytes({&message, bytes}) > PathSize::kLeast) {
    sounds_ = false;
    to_sound_ = {&message, bytes};
  }
  return piece;
}

// Numbers a packet, and counts it as in flight.
Sender::Piece Sender::enter(const Sent& sent) {
  if (next_packet_ == 0) {  // means: not numbered
    log_.push({});
    ++next_packet_;
  }
  if (in_flight_bytes_ == 0) path_.capacity().note_idle();
  ++sent.message->in_flight;
  sent.message->last_packet = next_packet_;
  in_flight_bytes_ += sent.bytes.to - sent.bytes.from + kOverhead;
  pacer_.note_sent(sent.bytes.to - sent.bytes.from + kOverhead);
  log_.push(sent);
  return {sent.message, next_packet_++, sent.bytes};
}

// Repeats the last byte of a long probe in a short datagram. If only that one arrives, the path is
// too narrow. Rules of routers see the first piece of a message, which this never is.
Sender::Piece Sender::sound(std::uint64_t now_ns) {
  const Sent probe = std::exchange(to_sound_, {});
  ++probe.message->soundings;
  return enter({probe.message, {probe.bytes.to - 1, probe.bytes.to}, now_ns, true});
}

void Sender::forget_probed(const Outgoing& message) {
  if (to_sound_.message == &message) to_sound_ = {};
  if (probed_.empty()) return;
  std::erase_if(probed_, [&](const Probed& one) { return one.sent.message == &message; });
}

void Sender::settle(Sent& sent) {
  Outgoing& message = *std::exchange(sent.message, nullptr);
  --message.in_flight;
  if (sent.is_sounding) --message.soundings;
  in_flight_bytes_ -= sent.bytes.to - sent.bytes.from + kOverhead;
}

void Sender::settle_all(const Outgoing& message) {
  const std::size_t age =
      std::min<std::size_t>(next_packet_ - 1 - message.last_packet, log_.size());
  for (std::size_t i = log_.size() - age; message.in_flight != 0 && i-- > 0;)
    if (log_[i].message == &message) settle(log_[i]);
}

void Sender::lose(Sent& sent) {
  Outgoing& message = *sent.message;
  settle(sent);
  if (sent.is_sounding) return;
  message.lost.push_back(sent.bytes);
  queue(message);
}

void Sender::note_loss(std::uint32_t packet, const Sent& sent) {
  constexpr std::size_t kMostSuspects = 64;
  size_.lost(datagram_bytes(sent), sent.time_ns);
  if (suspects_.empty()) {
    path_.remember();
    may_undo_ = true;
  }
  if (suspects_.size() < kMostSuspects) {
    suspects_.push_back({packet, sent.time_ns});
  } else {
    may_undo_ = false;
  }
  if (!path_.may_have_overflowed(sent.time_ns)) note_congestion(packet);
}

// Learns from losses that prove false, and restores the window if all of them do.
void Sender::clear_suspects(std::uint32_t next, std::uint64_t map, std::uint64_t now_ns) {
  const std::uint64_t late_ns = 100 * kNsPerMs + 3 * path_.round_trip_ns();
  std::erase_if(suspects_, [&](const Suspect& suspect) {
    const std::uint32_t age = next - 1 - suspect.packet;
    if (now_ns > suspect.sent_ns + late_ns) {
      may_undo_ = false;
      path_.really_lost();
      return true;
    }
    const bool has_arrived = age < 64 && (map >> age & 1) != 0;
    if (has_arrived) path_.reordered(now_ns - suspect.sent_ns);
    return has_arrived;
  });
  if (suspects_.empty() && may_undo_) path_.restore();
}

void Sender::note_congestion(std::uint32_t packet) {
  if (packets_between(recovery_, packet) < 0 && recovery_ != 0) return;
  path_.congested(was_full());
  recovery_ = next_packet_;
}

void Sender::forget_settled() {
  while (!log_.empty() && log_.front().message == nullptr)
    log_.pop();
}

Sender::Sent* Sender::find(std::uint32_t packet) noexcept {
  const std::uint32_t age = next_packet_ - packet;
  if (age == 0 || age > log_.size()) return nullptr;
  Sent& sent = log_[log_.size() - age];
  return sent.message == nullptr ? nullptr : &sent;
}

inline bool Sender::settle_acknowledged(std::size_t newest, std::uint64_t map,
                                        std::uint64_t now_ns) {
  const std::uint32_t before = in_flight_bytes_;
  std::uint32_t packets = 0;
  bool has_gaps = false;
  for (std::size_t i = 0; i <= newest; ++i) {
    Sent& sent = log_[i];
    Outgoing* message = sent.message;
    if (message == nullptr) continue;
    const std::size_t age = newest - i;
    if (age >= 64 || (map >> age & 1) == 0) {
      has_gaps = true;
      continue;
    }
    ++packets;
    size_.arrived(datagram_bytes(sent), sent.time_ns);
    settle(sent);
    if (sent.is_sounding) continue;
    message->heard_ns = progress_ns_ = now_ns;
    message->holds = 0;
    if (is_complete(*message)) complete_.push_back(message);
  }
  if (packets == 0) return has_gaps;
  if (path_.is_filled_by(before)) filled_until_ = next_packet_;
  path_.capacity().note_acknowledged(before - in_flight_bytes_, packets, was_full(), now_ns);
  path_.acknowledged(before - in_flight_bytes_, was_full());
  return has_gaps;
}

void Sender::acknowledge(std::uint32_t next, std::uint64_t map, std::uint64_t now_ns,
                         Arrived& arrived) {
  if (map == 0) return;
  if (!suspects_.empty()) clear_suspects(next, map, now_ns);
  if (!probed_.empty() && packets_between(next, next_packet_) >= 0) take_probed(next, map, now_ns);
  const std::uint32_t newest_age = next_packet_ - next;  // 0: the last packet that was sent
  if (newest_age < log_.size()) {
    const std::size_t newest = log_.size() - 1 - newest_age;
    if (log_[newest].message != nullptr) measure(log_[newest], now_ns);
    sounds_ = false;
    if (settle_acknowledged(newest, map, now_ns)) {
      if (loss_ns_ == kNever || packets_between(highest_, next - 1) > 0) highest_ = next - 1;
      find_losses(now_ns);
    }
  }
  forget_settled();
  for (Outgoing* message : complete_) {
    arrived.push_back(remove(message));
    const bool is_part = (message->flags & frame_flag::kPart) != 0;
    if (is_part && !held_parts_.empty()) go_on_after(*message);
  }
  complete_.clear();
}

// Settles the packets that were probed for, as far as the acknowledgement tells of them.
void Sender::take_probed(std::uint32_t next, std::uint64_t map, std::uint64_t now_ns) {
  constexpr std::uint64_t kPersistent = 3;  // timeouts: RFC 9002, 7.6.1
  std::uint64_t first_lost_ns = kNever;
  bool is_persistent = false;
  std::size_t done = 0;
  for (; done < probed_.size() && packets_between(probed_[done].packet, next) > 0; ++done) {
    const auto& [sent, packet] = probed_[done];
    const std::uint32_t age = next - 1 - packet;
    if (age < 64 && (map >> age & 1) != 0) {
      if (age == 0) measure(sent, now_ns);
      confirm(sent, now_ns);
      continue;
    }
    note_loss(packet, sent);
    first_lost_ns = std::min(first_lost_ns, sent.time_ns);
    is_persistent = sent.time_ns > first_lost_ns + kPersistent * path_.first_timeout_ns();
  }
  if (is_persistent && path_.is_measured()) path_.congestion().collapse();
  probed_.erase(probed_.begin(), probed_.begin() + static_cast<std::ptrdiff_t>(done));
}

// A packet has arrived late, so nothing waits for the copies of its bytes any more.
void Sender::confirm(const Sent& probed, std::uint64_t now_ns) {
  Outgoing& message = *probed.message;
  const bool was_complete = is_complete(message);
  const auto is_copy = [&](const Range& bytes) {
    return bytes.from >= probed.bytes.from && bytes.to <= probed.bytes.to;
  };
  std::erase_if(message.lost, is_copy);
  for (std::size_t i = 0; i < log_.size(); ++i)
    if (log_[i].message == &message && is_copy(log_[i].bytes)) settle(log_[i]);
  path_.acknowledged(0, false);
  size_.arrived(datagram_bytes(probed), probed.time_ns);
  message.heard_ns = progress_ns_ = now_ns;
  if (!was_complete && is_complete(message)) complete_.push_back(&message);
}

// Packets before the highest acknowledged one are lost if they are too far behind it, or too old
// (RFC 9002, 6.1).
void Sender::find_losses(std::uint64_t now_ns) {
  constexpr std::int32_t kReordered = 3;
  loss_ns_ = kNever;
  std::uint32_t packet = next_packet_ - static_cast<std::uint32_t>(log_.size());
  for (std::size_t i = 0; i < log_.size() && packets_between(packet, highest_) > 0; ++i, ++packet) {
    Sent& sent = log_[i];
    if (sent.message == nullptr) continue;
    const std::uint64_t due_ns = sent.time_ns + path_.loss_delay_ns();
    if ((packets_between(packet, highest_) < kReordered || path_.reorders()) && now_ns < due_ns) {
      loss_ns_ = std::min(loss_ns_, due_ns);
      continue;
    }
    note_loss(packet, sent);
    lose(sent);
  }
  forget_settled();
  if (!size_.narrow(now_ns)) return;
  path_.congestion().restart();
  recovery_ = next_packet_;
}

Outgoing* Sender::deny(std::uint32_t packet, bool congested) {
  // The packet may already have been treated as lost and sent again.
  Sent* sent = find(packet);
  Outgoing* message = sent != nullptr ? sent->message : find_message(packet);
  std::erase_if(probed_, [packet](const Probed& one) { return one.packet == packet; });
  if (message == nullptr) return nullptr;
  if (congested) {
    may_undo_ = false;
    note_congestion(packet);
  }
  const auto tracked = std::ranges::find(message->packets, packet);
  if (tracked != message->packets.end()) {
    *tracked = 0;
    ++message->denied;
  }
  if (sent != nullptr) lose(*sent);
  if (message->proof_due_ns != kNever) begin_again_if_missing(*message);
  forget_settled();
  return message;
}

void Sender::hold(Outgoing& message, std::uint64_t wait_ns, std::uint64_t now_ns) {
  message.hold_ns = now_ns + wait_ns;
  held_ns_ = std::min(held_ns_, message.hold_ns);
}

void Sender::hold_longer(Outgoing& message, std::uint64_t now_ns) {
  constexpr std::uint64_t kFirstNs = 10 * kNsPerMs;
  constexpr std::uint8_t kMostTimes = 6;
  if (now_ns < message.hold_ns) return;  // several packets of one burst were refused
  hold(message, kFirstNs << message.holds, now_ns);
  message.holds = std::min<std::uint8_t>(message.holds + 1, kMostTimes);
}

void Sender::hold_part(Outgoing& part, std::uint64_t now_ns) {
  constexpr std::uint64_t kLongNs = 10 * kNsPerSecond;
  const bool is_first = std::ranges::none_of(messages_, [&](const auto& other) {
    return other->part < part.part && other->is_beside(part);
  });
  is_first ? hold_longer(part, now_ns) : hold(part, kLongNs, now_ns);
  if (part.kind == FrameKind::kPiece) held_parts_[{part.sequence(), part.part}] = &part;
}

void Sender::end_hold(Outgoing& message) {
  message.hold_ns = 0;
  if (!message.lost.empty() || message.next < message.payload.size()) queue(message);
}

// Each part that has arrived lets two others go on, so few are sent in vain.
void Sender::go_on_after(const Outgoing& part) {
  auto next = held_parts_.lower_bound({part.sequence(), 0});
  for (int count = 0;
       count < 2 && next != held_parts_.end() && next->first.first == part.sequence();
       next = held_parts_.erase(next)) {
    if (next->second->hold_ns == 0) continue;
    end_hold(*next->second);
    ++count;
  }
}

Outgoing* Sender::find_message(std::uint32_t packet) const noexcept {
  const auto at = std::ranges::find_if(messages_, [packet](const auto& message) {
    return std::ranges::find(message->packets, packet) != message->packets.end();
  });
  return packet == 0 || at == messages_.end() ? nullptr : at->get();
}

std::uint64_t Sender::next_ns() const noexcept {
  if (log_.empty()) return std::min(held_ns_, pacer_.next_ns());
  return std::min({held_ns_, pacer_.next_ns(), loss_ns_, overdue_ns()});
}

bool Sender::advance(std::uint64_t now_ns) {
  pacer_.advance(now_ns);
  if (now_ns >= held_ns_) {
    held_ns_ = kNever;
    for (const auto& message : messages_) {
      if (message->hold_ns > now_ns) {
        held_ns_ = std::min(held_ns_, message->hold_ns);
      } else if (message->hold_ns != 0) {
        end_hold(*message);
      }
    }
  }
  if (now_ns >= loss_ns_) find_losses(now_ns);
  if (log_.empty() || now_ns < overdue_ns()) return false;
  probe(now_ns);
  return true;
}

// Sends the two oldest packets again, whatever the window allows (RFC 9002, 6.2.4).
void Sender::probe(std::uint64_t now_ns) {
  constexpr std::size_t kMostProbed = 64;  // an acknowledgement tells of no more
  timed_out_ns_ = now_ns;
  path_.timed_out();
  sounds_ = path_.tries() >= 2;
  probes_ = 0;  // those left over were for messages that have ended
  std::uint32_t packet = next_packet_ - static_cast<std::uint32_t>(log_.size());
  for (std::size_t i = 0; i < log_.size() && probes_ < 2; ++i, ++packet) {
    Sent& sent = log_[i];
    if (sent.message == nullptr) continue;
    if (!sent.is_sounding) {
      if (probed_.size() == kMostProbed) probed_.erase(probed_.begin());
      probed_.push_back({sent, packet});
      ++probes_;
    }
    lose(sent);
  }
  forget_settled();
}

void Sender::repeat_all() {
  path_.forgive();
  explore_path();
  sounds_ = false;
  for (const auto& message : messages_)
    message->hold_ns = std::min<std::uint64_t>(message->hold_ns, 1);  // it goes on at once
  held_ns_ = 1;
  for (std::size_t i = 0; i < log_.size(); ++i)
    if (log_[i].message != nullptr) lose(log_[i]);
  forget_settled();
}

Sender::Arrived Sender::restart(std::uint32_t first_new, std::uint64_t proof_due_ns) {
  Arrived old;
  explore_path();
  reserved_bytes_ = 0;
  for (std::size_t i = messages_.size(); i-- > 0;) {
    Outgoing& message = *messages_[i];
    message.is_reserved = false;
    if (message.sent == 0) continue;
    // Any frame can show the restart, so the refusals of recent packets may still be on their way.
    const bool is_recent =
        message.in_flight != 0 && (message.first_repeat == 0 || message.sent - message.denied <= 2);
    const bool may_be_refused = message.heard_ns == 0 && (is_recent || first_new == next_packet_);
    if ((may_have_arrived_before(first_new, message) && !may_be_refused) ||
        !message.is_numbered()) {
      old.push_back(remove(&message));
      continue;
    }
    settle_all(message);
    forget_probed(message);
    message.lost.clear();
    message.proof_due_ns = proof_due_ns;
    begin_again_if_missing(message);
  }
  forget_settled();
  return old;
}

void Sender::begin_again_if_missing(Outgoing& message) {
  const bool lacks_piece = message.denied != 0 && message.first_repeat == 0;  // it had no copy
  if (!lacks_piece && !message.is_certainly_missing()) return;
  message.proof_due_ns = kNever;
  message.next = message.sent = message.denied = message.first_repeat = message.follows = 0;
  message.packets = {};
  queue(message);
}

}  // namespace sluice::agentlib
