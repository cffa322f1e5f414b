// Calls to all replicas (fan_out.hpp). An encrypted post is a call whose outcome is only counted.
#include "sdk/core/engine/caller/fan_out.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "sdk/core/engine/engine.hpp"
#include "sluice/base/stand_in.hpp"

namespace sluice::agentlib {

void FanOut::Reply::fail(sluice_reason why, std::string text) {
  has_ended = true;
  reason = why;
  problem = text.empty() ? "refused" : std::move(text);
}

FanOut::Reply& FanOut::reply_of(const Id& replica) {
  const auto known = std::ranges::find(replies_, replica, &Reply::from);
  return known != replies_.end() ? *known : replies_.emplace_back(replica);
}

// A tag is not authenticated, so it never keeps a broadcast from an agent that encrypts.
bool FanOut::claim_program(const Peer& member) {
  Program claimed{.member = member.id, .replica = std::nullopt, .tag = member.replica_tag};
  if (member.caller) claimed.replica = replica_id(member.id, member.caller->name);
  const auto tag_of = [](const Program& one) {
    return one.tag != 0 ? one.tag : load<Big32>(one.member.bytes.data()).get();
  };
  const auto known = std::ranges::find_if(programs_, [&](const Program& one) {
    if (one.member == claimed.member) return true;
    if (one.replica || claimed.replica) return one.replica == claimed.replica;
    return (one.tag != 0 || claimed.tag != 0) && tag_of(one) == tag_of(claimed);
  });
  if (known != programs_.end()) return known->member == member.id;
  programs_.push_back(claimed);
  return true;
}

// An empty offer can be repeated for the members that have missed it. A whole message cannot,
// because the others would get it twice.
void FanOut::schedule_offer(std::uint64_t now_ns, std::uint64_t round_trip_ns,
                            std::uint64_t duration_ns) noexcept {
  constexpr std::uint32_t kOffers = 4;
  due_ns = kNever;
  if (is_direct || unanswered >= kOffers) return;
  const std::uint64_t wait_ns = std::max((10 * kNsPerMs) << 2 * unanswered, 4 * round_trip_ns);
  due_ns = now_ns + std::min(wait_ns, duration_ns / kOffers);
}

std::optional<Failure> FanOut::conclude() {
  constexpr std::size_t kMostEach = 500;
  Failure failure;
  std::vector<MemberFailure> failed;
  for (Reply& reply : replies_) {
    if (reply.reason == SLUICE_OK && reply.has_ended) continue;
    if (reply.reason == SLUICE_OK)
      reply.fail(SLUICE_TIMEOUT, "its reply was not finished within the time limit");
    if (failed.empty() || reply.reason == SLUICE_REFUSED) failure.reason = reply.reason;
    std::string line = shortened(reply.problem, kMostEach);
    std::ranges::replace_if(line, [](char one) { return one == '\n' || one == '\r'; }, ' ');
    failure.text += '\n' + to_string(reply.from) + ": " + line;
    failed.push_back({reply.from, reply.reason, std::move(line)});
  }
  if (failed.empty()) return std::nullopt;
  failure.retryable = failure.reason != SLUICE_REFUSED;
  failure.text =
      shortened(std::to_string(failed.size()) + " of " + std::to_string(replies_.size()) +
                    " replicas sent no complete reply:" + failure.text,
                SLUICE_MAX_ERROR_BYTES);
  failure.members = std::make_shared<const std::vector<MemberFailure>>(std::move(failed));
  return failure;
}

void Engine::end_collection(Call& call, std::uint64_t now_ns) {
  if (auto failure = call.as<FanOut>()->conclude()) {
    failure->delivered = was_delivered(call);
    return fail(call, *std::move(failure), now_ns);
  }
  tell(SLUICE_EVENT_REPLY, call, nullptr, {});  // no more replies
  end(call);
}

void Engine::submit_post(CallOptions&& options, std::uint64_t now_ns) {
  constexpr std::size_t kMostCalls = 20'000;  // nothing makes a program that posts wait
  if (calls_.size() >= kMostCalls || !fits(options.payload.size(), kWhole)) {
    return tally_.lose(Counter::kDroppedPost);
  }
  options.is_post = true;
  submit(std::move(options), now_ns);
}

void Engine::ask_member(Call& call, Peer& member, std::uint64_t now_ns) {
  if (!call.as<FanOut>()->claim_program(member)) return;
  FanOut::Reply& reply = call.as<FanOut>()->reply_of(member.id);
  if (reply.child != 0) return;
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
  one.attempts.first_ns = now_ns;
  reply.child = one.id;
  reply.reason = SLUICE_OK;  // it may have refused an earlier offer
  reply.has_ended = given.is_post;
  call.attempts.may_have_run = true;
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
  FanOut::Reply& reply = collector->as<FanOut>()->reply_of(call.options.to.id);
  if (message) {
    reply.has_ended = kind == SLUICE_EVENT_REPLY;
    return tell_part(*collector, std::move(message));
  }
  if (now_ns_ >= collector->options.deadline_ns) return;  // end_collection() says so
  reply.has_ended = true;
  if (failure.reason != SLUICE_UNREACHABLE || failure.delivered != SLUICE_NOT_DELIVERED)
    reply.fail(failure.reason, std::move(failure.text));
}

// The call whose parts the program reads.
const Call& Engine::reader_of(const Call& call) const noexcept {
  const Call* collector = call.collector == 0 ? nullptr : calls_.find(call.collector);
  return collector != nullptr ? *collector : call;  // NOLINT(*-ref-from-parameter): no temporary
}

}  // namespace sluice::agentlib
