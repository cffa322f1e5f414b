// Queries to the router's control plane, which are repeated until it answers them.
#include <algorithm>
#include <utility>

#include "sdk/core/driver/driver.hpp"
#include "sluice/agent/refusal.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib {

std::uint32_t Driver::resolve(Lookup lookup, std::uint64_t now_ns) {
  const std::uint32_t number = session_.new_question();
  send_lookup(number, lookups_[number] = {std::move(lookup)}, now_ns);
  return number;
}

void Driver::send_lookup(std::uint32_t number, OpenLookup& open, std::uint64_t now_ns) {
  constexpr std::uint64_t kLookupPauseNs = 200 * kNsPerMs;
  if (now_ns >= open.due_ns) {
    open.due_ns = now_ns + kLookupPauseNs;
    if (open.may_send())
      send_request({session_.router(), session_.question(number, open.query, time_at(now_ns))});
  }
  lookups_due_ns_ = std::min(lookups_due_ns_, open.due_ns);
}

void Driver::repeat_lookups(std::uint64_t now_ns) {
  lookups_due_ns_ = kNever;
  std::erase_if(lookups_, [&](const auto& open) { return now_ns >= open.second.expires_ns; });
  for (auto& [number, open] : lookups_)
    send_lookup(number, open, now_ns);
}

// Looks the agent itself up. Invitations do not wait long for a slow or stopped control plane.
void Driver::check_drain(std::uint64_t now_ns) {
  constexpr std::uint64_t kWaitNs = 50 * kNsPerMs;
  constexpr std::uint64_t kPauseNs = kNsPerSecond;  // This follows a check without a result.
  const auto conclude = [this](std::uint64_t for_ns) {
    drain_check_.due_ns = kNever;
    engine_.set_drained_at_router(drain_check_.is_drained, for_ns);
  };
  if (drain_check_.due_ns != kNever) {
    if (now_ns < drain_check_.due_ns) return;
    engine_.set_time(now_ns);
    return conclude(kPauseNs);
  }
  if (drain_check_.lookup) cancel_lookup(*drain_check_.lookup);
  drain_check_.due_ns = now_ns + kWaitNs + (2 * engine_.router().round_trip_ns);
  const auto on_reply = [this, conclude](const Result<std::string_view>& payload) {
    const auto reply = payload ? read_resolve_reply(*payload) : std::nullopt;
    if (reply) drain_check_.is_drained = reply->lists_draining;
    conclude(reply ? Rotation::kFreshNs : kPauseNs);
  };
  const Id& self = engine_.options().self;
  drain_check_.lookup = resolve(
      {.query =
           ProtobufWriter().bytes(2, {reinterpret_cast<const char*>(&self), sizeof self}).take(),
       .on_reply = on_reply,
       .may_send = [this] { return drain_check_.due_ns != kNever; },
       .expires_ns = drain_check_.due_ns + kPauseNs},
      now_ns);
}

// Returns whether the reply belongs to a lookup.
bool Driver::handle_lookup_reply(const Received& in) {
  const auto open = lookups_.find(in.envelope.sequence.get());
  if (open == lookups_.end()) return false;
  const std::string_view payload(reinterpret_cast<const char*>(in.payload.data()),
                                 in.payload.size());
  const auto reply = read_resolve_reply(payload);
  if (!reply) return true;
  using enum agent::Refusal;
  const auto is = [status = reply->status](agent::Refusal one) {
    return status == std::to_underlying(one);
  };
  if (is(kNotReady) || is(kBadTime)) return true;
  Result<std::string_view> outcome = payload;
  if (!is(kNone) && !is(kNotFound)) outcome = std::unexpected(reply->error());
  lookups_.extract(open).mapped().on_reply(outcome);
  return true;
}

}  // namespace sluice::agentlib
