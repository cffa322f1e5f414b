#include "sdk/core/engine/caller/held_records.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

namespace sluice::agentlib {
namespace {

auto calls_from(const Peer& peer, std::uint64_t transfer) {
  const ByTransfer<Call>& calls = callee_of(peer).calls;
  return std::ranges::subrange(
      std::ranges::lower_bound(calls, transfer, {}, [](const auto& item) { return item.first; }),
      calls.end());
}

// Returns the first call between these transfers, excluding `end`, whose message is held.
Call* find_held_record(const Peer& peer, std::uint64_t first, std::uint64_t end) {
  for (const auto& [transfer, call] : calls_from(peer, first)) {
    if (transfer >= end) break;
    if (is_held_record(*call)) return call;
  }
  return nullptr;
}

}  // namespace

// The receiver keeps waiting for a cancelled transfer until the cancellation arrives.
std::uint64_t first_awaited_transfer(const Peer& peer) noexcept {
  std::uint64_t first = peer.sender().oldest_transfer();
  for (const auto& message : peer.sender().messages())
    if (message->kind == FrameKind::kCancel) first = std::min(first, message->transfer);
  return first;
}

bool delays_records(const Peer& peer, std::uint64_t transfer) {
  return std::ranges::any_of(calls_from(peer, transfer + 1),
                             [](const auto& item) { return item.second->options.is_ordered; });
}

bool may_be_skipped(const Call& call, std::uint64_t now_ns) noexcept {
  const Receiver& receiver = *call.receiver();
  return call.options.is_ordered && now_ns >= call.attempts.started_ns + limits::kOutageNs &&
         receiver.transfer < callee_of(std::as_const(*receiver.peer)).last_record;
}

void note_gap(Peer& peer, std::uint64_t transfer) {
  auto& gaps = callee_of(peer).gaps;
  gaps.push_back(transfer);
  std::erase_if(gaps, [&](std::uint64_t gap) { return gap <= peer.sender().oldest_transfer(); });
}

void note_gaps_after_restart(Peer& peer) {
  callee_of(peer).gaps = peer.sender().ended_transfers();
}

void cancel_gaps_before(Peer& peer, std::uint64_t transfer) {
  auto& gaps = callee_of(peer).gaps;
  for (const std::uint64_t gap : gaps)
    if (gap > peer.sender().oldest_transfer() && gap < transfer) peer.queue_cancel(gap);
  std::erase_if(gaps, [transfer](std::uint64_t gap) { return gap < transfer; });
}

void confirm_released_records(Calls& calls, const Peer& peer, std::uint64_t first) {
  if (find_held_record(peer, first, peer.sender().oldest_transfer()) == nullptr) return;
  const std::uint64_t end = first_awaited_transfer(peer);
  while (Call* call = find_held_record(peer, first, end)) {
    first = call->receiver()->transfer;
    calls.succeed(SLUICE_EVENT_DELIVERED, *call, nullptr);
  }
}

}  // namespace sluice::agentlib
