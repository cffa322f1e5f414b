// Counts each call of the program when it ends, for the reports to the router.
#include <algorithm>
#include <memory>
#include <string>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {
namespace {

// A2A bridges greet each other with an empty request of this type. Any other message of the type is
// a program's own.
bool is_greeting(const Call& call) noexcept {
  constexpr std::uint16_t kGreetingType = 0xfffe;
  return call.options.type == kGreetingType && call.wants_reply() && !call.upload &&
         call.options.payload.size() == 0;
}

// For CallOptions and PostOptions.
template <class Options>
CallKey key_of(CallKind kind, const Options& options) noexcept {
  if (options.capability) return {kind, CallTarget::kCapability, *options.capability};
  if (!options.expression.empty()) return {kind, CallTarget::kExpression, options.expression};
  if (options.service) return {kind, CallTarget::kService, *options.service};
  return {kind, CallTarget::kId};
}

}  // namespace

CallFailure counted_as(sluice_reason reason, bool is_missing) noexcept {
  switch (reason) {
    case SLUICE_UNREACHABLE:
      return is_missing ? CallFailure::kNoMember : CallFailure::kUnreachable;
    case SLUICE_REFUSED:
      return CallFailure::kHandlerError;
    case SLUICE_BUSY:
      return CallFailure::kBusy;
    case SLUICE_TIMEOUT:
      return CallFailure::kTimeout;
    case SLUICE_LOST_CONTACT:
      return CallFailure::kLostContact;
    case SLUICE_RESTARTED:
      return CallFailure::kRestarted;
    case SLUICE_TOO_LARGE:
      return CallFailure::kTooLarge;
    case SLUICE_DENIED:
      return CallFailure::kDenied;
    case SLUICE_CANCELLED:
      return CallFailure::kCancelled;
    default:
      return CallFailure::kOther;
  }
}

std::shared_ptr<const std::string> service_of(std::string_view agent) {
  const std::size_t end = agent.rfind('/');
  if (end == std::string_view::npos) return nullptr;
  return std::make_shared<const std::string>(agent.substr(0, end));
}

// `failure` nullptr: it has succeeded.
void Engine::count(const Call& call, const Failure* failure, std::uint64_t now_ns) {
  for (std::uint32_t left = std::max(call.options.records, 1U); left != 0; --left)
    count_one(call, failure, now_ns);
}

void Engine::count_one(const Call& call, const Failure* failure, std::uint64_t now_ns) {
  constexpr std::uint64_t kNsPerUs = 1000;
  const CallOptions& given = call.options;
  if (!call_counts_.is_on() || !given.is_counted || call.collector != 0 || given.is_post) return;
  const Peer* peer = call.peer();
  const bool is_missing = given.to.capability && call.attempts.missing_ns != 0 && peer == nullptr;
  // A bridge greets before the call itself, which is not made if the greeting finds nobody.
  if (is_greeting(call) && !(failure != nullptr && is_missing)) return;
  CallKey key = key_of(given.to.all         ? CallKind::kToAll
                       : call.wants_reply() ? CallKind::kRequest
                                            : CallKind::kSend,
                       given);
  if (given.tool) key.tool = *given.tool;
  CountedCalls& row = call_counts_.row(key, now_ns);
  ++row.calls;
  // An agent that was called by name is no member if nothing was ever heard of it.
  const Id* member = peer != nullptr && peer->incarnation != 0 ? &peer->id : nullptr;
  if (member != nullptr) {
    MemberCalls* one = row.member(*member);
    ++(one != nullptr ? one->calls : row.calls_at_other_members);
  }
  if (!given.to.all) {
    const std::uint64_t begin_ns = call.attempts.first_ns;
    const std::uint64_t taken_ns = now_ns - std::min(now_ns, begin_ns);
    const std::uint64_t waited_ns =
        call.attempts.started_ns - std::min(call.attempts.started_ns, begin_ns);
    row.waited.add((member != nullptr ? waited_ns : taken_ns) / kNsPerUs);
    row.taken.add(taken_ns / kNsPerUs);
  }
  // A reader that leaves a stream has had its answer.
  if (failure == nullptr || (failure->reason == SLUICE_CANCELLED && call.has_parts)) return;
  // By default, routers do not learn from a report what they cannot read in a reply.
  const bool has_replies = peer != nullptr || call.attempts.rejections != 0 ||
                           (call.is<FanOut>() && call.as<FanOut>()->has_replicas());
  const bool is_hidden =
      options_.sealed_bytes != 0 && has_replies && !call_counts_.reveals_errors();
  call_counts_.fail(row, counted_as(failure->reason, is_missing), failure->code, member,
                    is_hidden ? std::string_view() : failure->text, now_ns);
}

void Engine::count_post(const PostOptions& options, std::uint64_t now_ns) {
  if (call_counts_.is_on()) ++call_counts_.row(key_of(CallKind::kPost, options), now_ns).calls;
}

void Engine::count_failure(const CallOptions& given, CallFailure failure,
                           const std::optional<Id>& member, std::string_view why,
                           std::uint64_t now_ns) {
  if (!call_counts_.is_on()) return;
  CallKey key = key_of(CallKind::kRequest, given);
  if (given.tool) key.tool = *given.tool;
  CountedCalls& row = call_counts_.row(key, now_ns);
  if (!member) ++row.calls;
  call_counts_.fail(row, failure, 0, member && *member != Id{} ? &*member : nullptr, why, now_ns);
}

}  // namespace sluice::agentlib
