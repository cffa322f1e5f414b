// The part of the Sender that handles acknowledgements, losses and timeouts (RFC 9002).
#include <algorithm>
#include <utility>

#include "sdk/core/engine/transport/sender.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

void Sender::forget_probed(const Outgoing& message) {
  if (short_probe_for_.message == &message) short_probe_for_ = {};
  if (probed_.empty()) return;
  std::erase_if(probed_, [&](const Probed& one) { return one.sent.message == &message; });
}

void Sender::settle(Sent& sent) {
  Outgoing& message = *std::exchange(sent.message, nullptr);
  --message.in_flight;
  if (sent.is_short_probe) --message.short_probes;
  in_flight_bytes_ -= sent.sent_bytes();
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
  if (sent.is_short_probe) return;
  message.lost.push_back(sent.bytes);
  if (!std::exchange(message.queued, true)) repairs_.push(&message);
}

void Sender::note_loss(std::uint32_t packet, const Sent& sent) {
  constexpr std::size_t kMaxSuspects = 64;
  size_.lost(datagram_bytes(sent), sent.time_ns);
  if (suspects_.empty()) {
    path_.remember();
    may_undo_ = true;
  }
  if (suspects_.size() < kMaxSuspects) {
    suspects_.push_back({packet, sent.time_ns});
  } else {
    may_undo_ = false;
  }
  if (path_.overflows().explain(packet, sent.sent_bytes(), sent.time_ns)) return;
  if (!sent.is_follower) path_.loss_rate().record_loss();
  delivery_.lost_bytes += sent.sent_bytes();
  note_congestion(packet);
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
    if (!has_arrived) return false;
    path_.reordered(now_ns - suspect.sent_ns);
    ++delivery_.late_packets;
    return true;
  });
  if (suspects_.empty() && may_undo_) path_.restore();
}

void Sender::note_congestion(std::uint32_t packet) {
  if (packets_between(recovery_, packet) < 0 && recovery_ != 0) return;
  path_.congested(was_full(), path_.may_support_streams() ? count_thin_streams() : 0);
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

inline void Sender::note_arrival(Outgoing& message, std::uint64_t now_ns) {
  message.heard_ns = progress_ns_ = now_ns;
  if (message.is_stalled() && message.has_bytes_to_send()) queue(message);
  message.holds = 0;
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
    if (!sent.is_follower) path_.loss_rate().record_arrival();
    size_.arrived(datagram_bytes(sent), sent.time_ns);
    settle(sent);
    if (sent.is_short_probe) {
      short_probe_acked_ns_ = now_ns;
      continue;
    }
    note_arrival(*message, now_ns);
    if (is_complete(*message)) complete_.push_back(message);
  }
  if (packets == 0) return has_gaps;
  delivery_.arrived_bytes += before - in_flight_bytes_;
  if (path_.is_filled_by(before)) filled_until_ = next_packet_;
  path_.capacity().note_acknowledged(before - in_flight_bytes_, packets, was_full(), now_ns);
  path_.acknowledged(before - in_flight_bytes_, was_full());
  return has_gaps;
}

void Sender::acknowledge(std::uint32_t next, std::uint64_t map, std::uint64_t now_ns,
                         Arrived& arrived) {
  if (map == 0) return;
  if (!suspects_.empty()) clear_suspects(next, map, now_ns);
  if (!probed_.empty() && packets_between(next, next_packet_) >= 0)
    settle_probed(next, map, now_ns);
  const std::uint32_t newest_age = next_packet_ - next;  // 0: the last packet that was sent
  if (newest_age < log_.size()) {
    const std::size_t newest = log_.size() - 1 - newest_age;
    if (log_[newest].message != nullptr) {
      measure(log_[newest], now_ns);
      if (path_.has_excessive_queue() && was_full()) note_congestion(next - 1);
    }
    wants_short_probe_ = false;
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
void Sender::settle_probed(std::uint32_t next, std::uint64_t map, std::uint64_t now_ns) {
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
  note_arrival(message, now_ns);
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
    // A small chunk is cheap to repeat, and its reader waits, so one later packet is enough.
    const bool is_cheap = sent.message->is_small_chunk();
    if ((packets_between(packet, highest_) < (is_cheap ? 1 : kReordered) || path_.reorders()) &&
        now_ns < due_ns) {
      loss_ns_ = std::min(loss_ns_, due_ns);
      continue;
    }
    note_loss(packet, sent);
    lose(sent);
  }
  forget_settled();
  if (!size_.narrow(path_.has_small_share(), now_ns)) return;
  path_.congestion().restart();
  recovery_ = next_packet_;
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
      } else if (message->hold_ns > 1 && follows_held_part(*message)) {
        hold(*message, kLongHoldNs, now_ns);
      } else if (message->hold_ns != 0) {
        end_hold(*message);
      }
    }
  }
  if (now_ns >= loss_ns_) find_losses(now_ns);
  if (log_.empty() || now_ns < overdue_ns()) return false;
  // The timeout is limited, so a slow path can exceed it. It then counts from the latest arrival.
  if (path_.first_timeout_ns() > path_.timeout_ns() && now_ns < progress_ns_ + path_.timeout_ns()) {
    timed_out_ns_ = progress_ns_;
    return false;
  }
  probe(now_ns);
  return true;
}

// Long probes would add to an overload, and are wasted on a dead peer. This sends a short probe for
// the oldest packet instead, whose acknowledgement shows what is lost. Returns false if a copy of
// that packet is as good.
bool Sender::probe_briefly() {
  for (std::size_t i = 0; i < log_.size(); ++i) {
    if (log_[i].message == nullptr || !log_[i].is_short_probe) continue;
    settle(log_[i]);
    size_.record_outage(timed_out_ns_);
  }
  forget_settled();
  if (log_.empty()) return false;
  const Sent& oldest = log_.front();
  // The probe repeats the packet's last byte, which must not be the first one of the message.
  const bool avoids_copy = oldest.message->avoids_copies && oldest.bytes.to > 1;
  if (!avoids_copy && datagram_bytes({oldest.message, oldest.bytes}) <= PathSize::kLeast)
    return false;
  wants_short_probe_ = false;
  short_probe_for_ = oldest;
  return true;
}

// Sends the two oldest packets again, whatever the window allows (RFC 9002, 6.2.4). Chunks that
// have shared their datagrams go with them.
void Sender::probe(std::uint64_t now_ns) {
  constexpr std::size_t kMaxProbed = 64;  // an acknowledgement tells of no more
  constexpr std::uint32_t kMaxLongProbes = 4;
  timed_out_ns_ = now_ns;
  path_.timed_out();
  probes_ = 0;  // those left over were for messages that have ended
  const Outgoing* oldest = log_.front().message;
  const bool avoids_copies = oldest != nullptr && oldest->avoids_copies && oldest->heard_ns == 0;
  if ((avoids_copies || path_.has_small_share() || path_.tries() > kMaxLongProbes) &&
      probe_briefly())
    return;
  wants_short_probe_ = path_.tries() >= 2;
  std::uint32_t packet = next_packet_ - static_cast<std::uint32_t>(log_.size());
  for (std::size_t i = 0; i < log_.size(); ++i, ++packet) {
    Sent& sent = log_[i];
    if (sent.message == nullptr) continue;
    const bool is_coalesced = probes_ != 0 && sent.is_follower && sent.message->is_chunk();
    if (probes_ == 2 && !is_coalesced) break;
    if (!sent.is_short_probe) {
      if (probed_.size() == kMaxProbed) probed_.erase(probed_.begin());
      probed_.push_back({sent, packet});
      if (!is_coalesced) ++probes_;
    }
    lose(sent);
  }
  forget_settled();
}

void Sender::repeat_all() {
  path_.forgive();
  explore_path();
  wants_short_probe_ = false;
  for (const auto& message : messages_)
    message->hold_ns = std::min<std::uint64_t>(message->hold_ns, 1);  // it goes on at once
  held_ns_ = 1;
  for (std::size_t i = 0; i < log_.size(); ++i)
    if (log_[i].message != nullptr) lose(log_[i]);
  forget_settled();
}

}  // namespace sluice::agentlib
