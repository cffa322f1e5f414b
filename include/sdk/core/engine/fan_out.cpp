// Messages that go in clear as one datagram, and with sealing as calls: a channel has two ends. A
// call to all members is offered to them, and each one that answers gets a call of its own, whose
// replies are parts of the first. A post is a call whose outcome is only counted.
#include <algorithm>
#include <memory>
#include <utility>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

void Engine::submit_post(CallOptions&& options, std::uint64_t now_ns) {
  constexpr std::size_t kMostCalls = 20'000;  // nothing makes a program that posts wait
  if (calls_.size() >= kMostCalls || !fits(options.payload.size(), kWhole)) {
    return tally_.lose(Counter::kDroppedPost);
  }
  options.is_post = true;
  submit(std::move(options), now_ns);
}

// An empty offer can be repeated for the members that have missed it. A whole message cannot,
// because the others would get it twice.
std::uint64_t Engine::next_offer_to_all_ns(const Call& call, std::uint64_t now_ns) const noexcept {
  constexpr std::uint32_t kOffers = 4;
  if (call.is_direct || call.offers >= kOffers) return kNever;
  const std::uint64_t wait_ns =
      std::max((10 * kNsPerMs) << 2 * call.offers, 4 * options_.router_round_trip_ns);
  return now_ns + std::min(wait_ns, (call.options.deadline_ns - call.started_ns) / kOffers);
}

void Engine::ask_member(Call& call, Peer& member, std::uint64_t now_ns) {
  Reply& reply = reply_of(call, member.id);
  if (reply.call != 0) return;
  const CallOptions& given = call.options;
  Call& one = calls_.add(std::make_unique<Call>(
      CallOptions{.to = {.id = member.id},
                  .payload = Payload::copy(given.payload.bytes()),
                  .flags = given.flags & (SLUICE_ANSWER_WANTED | SLUICE_PART | SLUICE_TRACE),
                  .type = given.type,
                  .deadline_ns = given.is_post ? call.own_deadline_ns : given.deadline_ns,
                  .handler = given.to.id,
                  .priority = given.priority,
                  .silence_ns = given.silence_ns,
                  .is_post = given.is_post,
                  .capability = given.capability,
                  .trace = given.trace}));
  one.collector = given.is_post ? 0 : call.id;
  one.first_offer_ns = now_ns;
  reply.call = one.id;
  reply.reason = SLUICE_OK;  // it may have refused an earlier offer
  reply.has_ended = given.is_post;
  call.may_have_run = true;
  send_to(one, member, now_ns);
}

// Takes an event of a call that the program does not know.
void Engine::tell_collector(sluice_event_kind kind, const Call& call, MessagePtr message,
                            Failure&& failure) {
  if (call.options.is_post && kind == SLUICE_EVENT_FAILED) tally_.count(Counter::kDroppedPost);
  Call* collector = calls_.find(call.collector);
  if (collector == nullptr) {
    if (message) memory_ -= message->size;
    return;
  }
  Reply& reply = reply_of(*collector, call.options.to.id);
  if (message) {
    reply.has_ended = kind == SLUICE_EVENT_REPLY;
    collector->has_parts = true;
    ++collector->unread_parts;
    return tell(SLUICE_EVENT_PART, *collector, std::move(message), {});
  }
  if (now_ns_ >= collector->options.deadline_ns) return;  // end_collection() says so
  reply.has_ended = true;
  if (failure.reason == SLUICE_UNREACHABLE && failure.delivered == SLUICE_NOT_DELIVERED) return;
  reply.reason = failure.reason;
  reply.problem = failure.text.empty() ? "refused" : std::move(failure.text);
}

// The call whose parts the program reads.
const Call& Engine::reader_of(const Call& call) const noexcept {
  const Call* collector = call.collector == 0 ? nullptr : calls_.find(call.collector);
  return collector != nullptr ? *collector : call;  // NOLINT(*-ref-from-parameter): no temporary
}

}  // namespace sluice::agentlib
