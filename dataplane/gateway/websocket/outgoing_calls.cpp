#include "dataplane/gateway/websocket/outgoing_calls.hpp"

#include <algorithm>
#include <limits>
#include <type_traits>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/websocket/incoming_calls.hpp"
#include "sluice/agent/conversation.hpp"

namespace sluice::gateway {
namespace {

// `to` keeps the text to which the result points.
std::optional<Ask> ask_in(const ClientFrame& frame, std::string& to) {
  Ask ask{.to = {}, .payload = frame.payload, .conversation = 0, .more = !frame.is_last};
  const auto read = [](const Json& value, auto& number) {
    using Number = std::remove_reference_t<decltype(number)>;
    const auto found = number_up_to(value, std::numeric_limits<Number>::max());
    if (found && !value.is_null()) number = static_cast<Number>(*found);
    return found.has_value();
  };
  bool has_address = false;
  for (const auto& [key, value] : frame.json.members()) {
    const std::string_view name = key;
    bool is_valid = true;
    if (name == "to") {
      has_address = value.is_text();
      to = value.text().value_or("");
    } else if (name == "mode") {
      const std::string text = value.text().value_or("");
      const auto mode = mode_of(text) ? mode_of(text) : selector_mode_of(text);
      is_valid = mode.has_value();
      ask.mode = mode.value_or(Mode::kRequest);
    } else if (name == "conversation") {
      const auto text = value.text();
      if (text) ask.conversation = agent::conversation_key(*text);
      is_valid = text || read(value, *ask.conversation);
    } else if (name == "repeatable") {
      ask.repeatable = value.is_true();
    } else if (name == "eager") {
      ask.eager = value.is_true();
    } else if (name == "reroute") {
      ask.reroute = value.is_true();
    } else if (name == "final") {
      ask.is_final = value.is_true();
    } else if (name == "trace") {
      ask.traces_route = value.is_true();
    } else if (name == "traceparent") {
      ask.context = parse_traceparent(value.text().value_or(""),
                                      frame.json["tracestate"].text().value_or(""));
    } else if (name == "record_bytes") {
      is_valid = value.is_null() || read(value, ask.record_bytes.emplace());
    } else {
      is_valid = name == "timeout_ms"    ? read(value, ask.timeout_ms)
                 : name == "type"        ? read(value, ask.type)
                 : name == "priority"    ? read(value, ask.priority)
                 : name == "wait_ms"     ? read(value, ask.wait_ms)
                 : name == "silence_ms"  ? read(value, ask.silence_ms)
                 : name == "lifetime_ms" ? read(value, ask.lifetime_ms)
                                         : true;
    }
    if (!is_valid) return std::nullopt;
  }
  if (!has_address && !is_pubsub(ask.mode)) return std::nullopt;
  ask.to = to;
  return ask;
}

std::expected<GivenContext, Failure> context_in_frame(const ClientFrame& frame, Mode mode) {
  GivenContext given{.is_carried = carries_context(mode)};
  for (const auto& [name, value] : frame.json.members()) {
    std::optional<std::string>* field = name == "metadata"             ? &given.metadata
                                        : name == "for_user"           ? &given.user
                                        : name == "inherited_metadata" ? &given.default_metadata
                                        : name == "inherited_user"     ? &given.default_user
                                                                       : nullptr;
    if (field == nullptr || value.is_null()) continue;
    *field = value.text();
    if (!*field)
      return std::unexpected(refused(Refusal::kInvalid, "'" + name + "' must be a string"));
  }
  return given;
}

void record_part(CallRecord& record, Mode mode, const std::expected<Part, Failure>& part) {
  if (!part) return record.end(part.error());
  record.out_bytes += part->data.size();
  if (record.member.empty() && part->from != Id{} && !record.to.starts_with('*'))
    record.member = to_string(part->from);
  if (part->is_last)
    record.end("ok", mode == Mode::kPost ? SLUICE_MAYBE_DELIVERED : SLUICE_DELIVERED);
}

// Applies the incoming call in the frame's field `parent`, if any. Its priority and trace context
// are defaults for `ask`, and it becomes `ask.parent` only if it wants a reply. Fails if the
// field is invalid, or if the parent has ended and `ask` is a request.
std::optional<Failure> follow_parent(const ClientFrame& frame, const IncomingCalls& parents,
                                     Ask& ask) {
  const auto number = number_up_to(frame.json["parent"], parents.last_call());
  if (!number || *number % 2 != 0)
    return refused(Refusal::kInvalid, "'parent' must be the id of a call to this client");
  if (*number == 0) return std::nullopt;
  const Delivery* parent = parents.find(static_cast<std::uint32_t>(*number));
  if (parent == nullptr) {
    if (ask.mode != Mode::kRequest) return std::nullopt;
    return Failure{.reason = SLUICE_CANCELLED,
                   .detail = "the parent request of this call is no longer active"};
  }
  if (!frame.json["priority"].is_number()) ask.priority = parent->priority;
  if (!ask.context) ask.context = parent->context;
  if (parent->wants_reply) ask.parent = parent->request;
  return std::nullopt;
}

}  // namespace

OutgoingCalls::OutgoingCalls(Services& services, Authentication& authentication,
                             const IpAddress& from, FrameChannel& channel, ClientInput& input,
                             const ClientHandover& handover, BatchSettlement& settlement)
    : clock_(services.pool.clock()),
      call_log_(services.calls),
      authentication_(authentication),
      from_(from),
      channel_(channel),
      input_(input),
      handover_(handover),
      settlement_(settlement),
      long_call_timer_(clock_, [this] { log_running_calls(); }) {}

std::unique_ptr<CallRecord> OutgoingCalls::record_of(const ClientFrame& frame, const Ask& ask,
                                                     const CallTrace& trace,
                                                     std::string_view for_user) const {
  const bool has_user = authentication_.is_user() || !for_user.empty();
  if (!call_log_.needs_record(has_user, trace)) return nullptr;
  return std::make_unique<CallRecord>(CallRecord{
      .began_ns = clock_.now_ns(),
      .from = from_,
      .to = is_pubsub(ask.mode) ? frame.json["mode"].text().value_or("") : for_record(ask.to),
      .for_user = for_record(for_user),
      .trace = trace,
      .in_bytes = frame.payload.size()});
}

std::expected<std::unique_ptr<CallHandle>, Failure> OutgoingCalls::begin_call(
    std::uint32_t call, Ask ask, const std::expected<CheckedContext, Failure>& context) {
  if (const Failure* access_error = authentication_.access_error())
    return std::unexpected(*access_error);
  if (!context) return std::unexpected(context.error());
  if (context->omits_user) authentication_.agent().engine().tally().omit_user(context->has_claim);
  if (!context->is_empty()) ask.call_context = &*context;
  return authentication_.agent().ask(ask,
                                     [this, call](const auto& part) { forward_reply(call, part); });
}

void OutgoingCalls::handle_call(const ClientFrame& frame, const IncomingCalls& parents) {
  const std::uint32_t number = frame.call;
  std::string to;
  auto ask = ask_in(frame, to);
  if (!ask) {
    return channel_.refuse(
        number, refused(Refusal::kInvalid,
                        "a call needs the field 'to', and valid values for its mode and options"));
  }
  if (const auto failure = follow_parent(frame, parents, *ask))
    return channel_.refuse(number, *failure);
  const CallTrace trace = call_log_.spans.follow(ask->context);
  ask->context = trace.onward;
  auto given = context_in_frame(frame, ask->mode);
  const auto context = given ? authentication_.agent().context_for(*given)
                             : std::unexpected(std::move(given.error()));
  // The line of a rejected call shows which user the client has tried to name.
  auto record = record_of(
      frame, *ask, trace,
      context ? std::string(context->user()) : frame.json["for_user"].text().value_or(""));
  if (record) record->read_payload(frame.payload);
  auto call = begin_call(number, *ask, context);
  if (!call && record) {
    record->end(call.error());
    call_log_.add_finished(authentication_.principal(), std::move(*record));
  }
  if (!call) return channel_.refuse(number, call.error());
  if (ask->mode == Mode::kEnqueue) settlement_.add(frame.json["batch"].number().value_or(0));
  if (record && long_call_timer_.due_ns == kNever) long_call_timer_.after(CallLog::kLongCallNs);
  Call& asked = calls_[number];
  asked.record = std::move(record);
  asked.call = std::move(*call);
  asked.mode = ask->mode;
  asked.to = std::move(to);
  asked.is_whole = frame.is_last;
  if (!asked.is_whole && asked.credit.charge(channel_, frame))
    asked.credit.replenish(channel_, number);
}

void OutgoingCalls::handle_frame(const ClientFrame& frame) {
  frame.kind == Kind::kPart ? handle_upload(calls_.at(frame.call), frame) : forget(frame.call);
}

void OutgoingCalls::handle_credit(std::uint32_t call, std::uint64_t bytes) {
  const auto asked = calls_.find(call);
  if (asked == calls_.end()) return;
  asked->second.credit.add(bytes);
  if (asked->second.credit.may_send()) asked->second.call->resume();
}

void OutgoingCalls::handle_upload(Call& asked, const ClientFrame& frame) {
  if (asked.is_whole) return channel_.close_for_violation("a chunk was sent after the final chunk");
  if (!asked.credit.charge(channel_, frame)) return;
  asked.is_whole = frame.is_last;
  if (const auto refusal = input_.try_add_unsent(frame.payload.size()))
    return abandon(frame.call, *refusal);
  if (asked.record) asked.record->in_bytes += frame.payload.size();
  asked.unsent.emplace_back(frame.payload);
  if (asked.unsent.size() == 1) upload(frame.call);
}

void OutgoingCalls::upload(std::uint32_t call) {
  Call& asked = calls_.at(call);
  for (; !asked.unsent.empty(); asked.unsent.pop_front()) {
    const std::string& part = asked.unsent.front();
    const bool is_last = asked.is_whole && asked.unsent.size() == 1;
    if (!asked.call->write(part, is_last, [this, call] { upload(call); })) return;
    input_.remove_unsent(part.size());
  }
  if (!asked.is_whole) asked.credit.replenish(channel_, call);
}

void OutgoingCalls::forward_reply(std::uint32_t call, const std::expected<Part, Failure>& part) {
  Call& asked = calls_.at(call);
  if (asked.record) record_part(*asked.record, asked.mode, part);
  if (!part) {
    channel_.refuse(call, part.error());
  } else if (asked.mode != Mode::kPost) {
    auto json = JsonWriter::object();
    const bool names = (asked.to.starts_with('*') || !asked.has_answer) && part->from != Id{};
    if (names) write_sender(json, part->from, part->caller);
    if (part->type != 0) json.member("type", part->type);
    channel_.send(Kind::kPart, call, names || part->type != 0 ? json.take() : "", part->is_last,
                  part->data);
    asked.has_answer = true;
    asked.credit.spend(part->data, part->is_last);
    if (!asked.credit.may_send()) asked.call->pause();
  }
  if (!part || part->is_last) forget(call);
}

void OutgoingCalls::log_running_calls() {
  constexpr std::uint64_t kMinPauseNs = 100 * kNsPerMs;  // because each run visits all open calls
  const std::uint64_t now_ns = clock_.now_ns();
  std::uint64_t next_ns = kNever;
  for (auto& [number, asked] : calls_) {
    if (!asked.record || asked.is_logged) continue;
    const std::uint64_t due_ns = asked.record->began_ns + CallLog::kLongCallNs;
    asked.is_logged = due_ns <= now_ns;
    if (asked.is_logged) {
      call_log_.add_running(authentication_.principal(), *asked.record);
    } else {
      next_ns = std::min(next_ns, due_ns);
    }
  }
  long_call_timer_.at(std::max(next_ns, now_ns + kMinPauseNs));
}

void OutgoingCalls::abandon(std::uint32_t call, Failure refusal) {
  refusal.delivered = SLUICE_MAYBE_DELIVERED;
  if (const auto& record = calls_.at(call).record) record->end(refusal);
  forget(call);
  channel_.refuse(call, refusal);
}

void OutgoingCalls::abandon_denied() {
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto& [number, asked] = *next++;
    if (auto denial = authentication_.denial_of(AccessTarget{asked.to}))
      abandon(number, *std::move(denial));
  }
}

void OutgoingCalls::cancel_all() {
  while (!calls_.empty())
    forget(calls_.begin()->first);
}

void OutgoingCalls::forget(std::uint32_t call) {
  std::size_t unsent_bytes = 0;
  for (const std::string& part : calls_.at(call).unsent)
    unsent_bytes += part.size();
  input_.remove_unsent(unsent_bytes);
  if (const auto& record = calls_.at(call).record)
    call_log_.add_finished(authentication_.principal(), std::move(*record));
  calls_.erase(call);
  if (authentication_.access_error() != nullptr || handover_.has_begun())
    authentication_.agent().touch();
}

}  // namespace sluice::gateway
