// The part of the Sender that handles refused packets, paused messages and restarts of the
// receiver.
#include <algorithm>
#include <utility>

#include "sdk/core/engine/transport/sender.hpp"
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

}  // namespace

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
  if (sent != nullptr && sent->is_short_probe) {
    // No acknowledgement will show what has become of the packets that it was sent for.
    for (std::size_t i = 0; i < log_.size(); ++i)
      if (log_[i].message == message) lose(log_[i]);
  } else if (sent != nullptr) {
    lose(*sent);
  }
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
  constexpr std::uint8_t kMaxTimes = 6;
  if (now_ns < message.hold_ns) return;  // several packets of one burst were refused
  // Long pauses end together, because advance() then looks at all messages.
  const std::uint64_t wait_ns = kFirstNs << message.holds;
  const bool is_long = message.holds == kMaxTimes && message.is_chunk();
  hold(message, wait_ns - (is_long ? now_ns % (wait_ns / 4) : 0), now_ns);
  message.holds = std::min<std::uint8_t>(message.holds + 1, kMaxTimes);
}

void Sender::hold_part(Outgoing& part, std::uint64_t now_ns) {
  const bool is_first =
      !follows_held_part(part) && std::ranges::none_of(messages_, [&](const auto& other) {
        return other->part < part.part && other->is_beside(part);
      });
  is_first ? hold_longer(part, now_ns) : hold(part, kLongHoldNs, now_ns);
  if (part.kind == FrameKind::kPiece) held_parts_[{part.sequence(), part.part}] = &part;
}

bool Sender::follows_held_part(const Outgoing& part) const noexcept {
  if (!part.is_chunk()) return false;
  auto before = held_parts_.lower_bound({part.sequence(), part.part});
  if (before == held_parts_.begin()) return false;
  --before;
  return before->first.first == part.sequence() && before->second->hold_ns != 0;
}

void Sender::end_hold(Outgoing& message) {
  message.hold_ns = 0;
  if (message.has_bytes_to_send()) queue(message);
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
