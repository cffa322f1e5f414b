#include "sdk/core/engine/caller/call_statistics.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "sdk/core/engine/common/tool_call.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kNsPerUs = 1000;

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

CallKind kind_of(const Call& call) noexcept {
  if (call.options.to.all) return CallKind::kToAll;
  return call.wants_reply() ? CallKind::kRequest : CallKind::kSend;
}

// A routed tool call counts for its function, and also as a tool of its MCP server.
template <class Visit>
void for_each_key(CallKind kind, const CallOptions& options, const Visit& visit) {
  CallKey key = key_of(kind, options);
  if (options.type == tool_call::kRoutedType && options.tool) {
    key.is_routed = true;
    visit(key);
    const std::string server = tool_call::server_of(key.name);
    return visit(CallKey{kind, key.target, server, *options.tool, true});
  }
  if (options.tool) key.tool = *options.tool;
  visit(key);
}

bool is_counted(const Call& call) noexcept {
  return call.options.is_counted && call.collector == 0 && !call.options.is_post;
}

// An agent that was called by name is no member if nothing was ever heard of it.
const Id* member_of(const Call& call) noexcept {
  const Peer* peer = call.peer();
  return peer != nullptr && peer->incarnation() != 0 ? &peer->id() : nullptr;
}

std::uint64_t microseconds_between(std::uint64_t begin_ns, std::uint64_t end_ns) noexcept {
  return (end_ns - std::min(end_ns, begin_ns)) / kNsPerUs;
}

// When an outer call times out, its cancellation races with the same deadline of a nested call.
sluice_reason reason_of(const Call& call, const Failure& failure, std::uint64_t now_ns) noexcept {
  const std::uint64_t deadline_ns =
      call.is_orphan ? call.own_deadline_ns : call.options.deadline_ns;
  const bool is_late = call.options.parent != 0 && now_ns + (50 * kNsPerMs) >= deadline_ns;
  return failure.reason == SLUICE_CANCELLED && is_late ? SLUICE_TIMEOUT : failure.reason;
}

// Other failures are often immediate, and would make the healthy replicas look slow.
void count_time_at_member(const Call& call, sluice_reason reason, std::uint64_t now_ns,
                          MemberCalls& member) noexcept {
  if (!call.wants_reply() ||
      (reason != SLUICE_OK && reason != SLUICE_CANCELLED && reason != SLUICE_TIMEOUT))
    return;
  add_saturating(member.round_trips_ms, call.peer()->sender().path().round_trip_ns() / kNsPerMs);
  ++member.timed;
  member.bucket_sum += time_bucket(microseconds_between(call.attempts.started_ns, now_ns));
}

void count_for_parent(const ParentAddresses& parent, const ParentCalls& outcome, CallRow& row) {
  const auto add = [&](std::uint64_t address) {
    if (ParentCalls* entry = row.parent(address, outcome.has_lost_calls())) entry->add(outcome);
  };
  if (parent.tool_server != 0) add(parent.tool_server);
  add(parent.address);
}

ParentCalls outcome_of(sluice_reason reason, const Failure* failure) noexcept {
  if (failure == nullptr) return {{.calls = 1}};
  if (reason == SLUICE_CANCELLED) return {{.calls = 1, .cancelled = 1}};
  const bool blames_caller = is_caller_fault(counted_as(reason, false), failure->code);
  return {{.calls = 1, .failed = 1, .caller_faults = blames_caller ? 1U : 0U}};
}

}  // namespace

void CallStatistics::count(const Call& call, const Failure* failure, std::uint64_t now_ns) {
  if (!call_counts_.is_on() || !is_counted(call)) return;
  if (failure != nullptr && call.options.tool &&
      (tool_call::is_redirection(failure->code, failure->text) ||
       tool_call::is_misdirected(call.options.has_fallback, failure->reason, failure->delivered)))
    return;
  for_each_key(kind_of(call), call.options, [&](const CallKey& key) {
    if (failure == nullptr)
      return count_in_row(call, key, nullptr, call.options.batch_size, now_ns);
    for (std::uint32_t left = call.options.batch_size; left != 0; --left)
      count_in_row(call, key, failure, 1, now_ns);
  });
}

void CallStatistics::count_in_row(const Call& call, const CallKey& key, const Failure* failure,
                                  std::uint32_t messages, std::uint64_t now_ns) {
  const CallOptions& given = call.options;
  const Peer* peer = call.peer();
  const bool is_missing = given.to.capability && call.attempts.missing_ns != 0 && peer == nullptr;
  // A bridge greets before the call itself, which is not made if the greeting finds nobody.
  if (is_greeting(call) && !(failure != nullptr && is_missing)) return;
  CallRow& row = call_counts_.row(key, now_ns);
  row.calls += messages;
  const Id* member = member_of(call);
  MemberCalls* one = member != nullptr ? row.member(*member) : nullptr;
  if (member != nullptr) (one != nullptr ? one->calls : row.calls_at_other_members) += messages;
  const sluice_reason reason = failure != nullptr ? reason_of(call, *failure, now_ns) : SLUICE_OK;
  if (one != nullptr) count_time_at_member(call, reason, now_ns, *one);
  const std::uint64_t begin_ns = call.attempts.first_ns;
  const std::uint64_t taken_us = microseconds_between(begin_ns, now_ns);
  if (!given.to.all) {
    const std::uint64_t waited_us =
        member != nullptr ? microseconds_between(begin_ns, call.attempts.started_ns) : taken_us;
    row.waited.add_repeated(waited_us, messages);
    row.taken.add_repeated(taken_us, messages);
  }
  // A reader that leaves a stream has had its answer.
  if (reason == SLUICE_CANCELLED && call.has_parts) failure = nullptr;
  if (call.awaited_by) count_for_parent(*call.awaited_by, outcome_of(reason, failure), row);
  if (failure == nullptr) return call_counts_.note_success(given.to.id, begin_ns, now_ns);
  if (reason == SLUICE_CANCELLED && !given.to.all &&
      call_counts_.is_abandoned(given.to.id, begin_ns, now_ns)) {
    ++row.abandoned;
    if (one != nullptr) ++one->abandoned;
  }
  // By default, routers do not learn from a report what they cannot read in a reply.
  const bool has_replies = peer != nullptr || call.attempts.rejections != 0 ||
                           (call.is<FanOut>() && call.as<FanOut>()->has_replicas());
  const bool is_hidden =
      inputs_.options.sealed_bytes != 0 && has_replies && !call_counts_.reveals_errors();
  call_counts_.fail(row, counted_as(reason, is_missing), failure->code, member,
                    is_hidden ? std::string_view() : failure->text, now_ns,
                    trace_id_of(given.trace));
}

void CallStatistics::count_open(const Call& call, std::uint64_t now_ns) {
  constexpr std::uint64_t kLongCallUs = 1'000'000;  // Shorter calls are counted soon enough.
  if (!is_counted(call) || is_greeting(call) || !call.takes_turns() || member_of(call) == nullptr)
    return;
  const std::uint64_t age_us = microseconds_between(call.attempts.started_ns, now_ns);
  if (age_us < kLongCallUs) return;
  for_each_key(kind_of(call), call.options, [&](const CallKey& key) {
    CallRow& row = call_counts_.row(key, now_ns);
    ++row.open;
    if (age_us < kOverdueAfterUs || call.has_parts || call.upload) return;
    ++row.overdue;
    if (MemberCalls* one = row.member(*member_of(call))) ++one->overdue;
    if (call.awaited_by) count_for_parent(*call.awaited_by, {{.overdue = 1}}, row);
  });
}

void CallStatistics::count_post(const PostOptions& options, std::uint64_t now_ns) {
  if (call_counts_.is_on()) ++call_counts_.row(key_of(CallKind::kPost, options), now_ns).calls;
}

void CallStatistics::count_failure(const CallOptions& given, CallFailure failure,
                                   const std::optional<Id>& member, std::string_view why,
                                   std::uint64_t now_ns, std::uint16_t code) {
  if (!call_counts_.is_on()) return;
  for_each_key(CallKind::kRequest, given, [&](const CallKey& key) {
    CallRow& row = call_counts_.row(key, now_ns);
    if (!member) ++row.calls;
    call_counts_.fail(row, failure, code, member && *member != Id{} ? &*member : nullptr, why,
                      now_ns, trace_id_of(given.trace));
  });
}

}  // namespace sluice::agentlib
