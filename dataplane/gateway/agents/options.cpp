// The engine's options for a call.
#include "dataplane/gateway/agents/agent.hpp"
#include "sdk/core/engine/common/tool_call.hpp"
#include "sluice/agent/conversation.hpp"

namespace sluice::gateway {

Result<agentlib::CallOptions> ClientAgent::target_of(std::string_view to,
                                                     std::string_view function) {
  if (function.empty()) return agentlib::options_for(to);
  auto options = agentlib::options_for(std::string("@").append(function));
  if (options) options->type = agentlib::tool_call::kRoutedType;
  return options;
}

std::expected<CheckedContext, Failure> ClientAgent::context_for(const GivenContext& given) {
  return checked_context(given, account_->pass.claims, engine().sealing().mode != Seal::kOff);
}

std::expected<agentlib::CallOptions, Failure> ClientAgent::options_of(const Ask& ask) const {
  constexpr std::size_t kOnePiece = 1000;  // as in the library
  const auto wrong = [](std::string text, Refusal refusal = Refusal::kInvalid) {
    return std::unexpected(refused(refusal, std::move(text)));
  };
  auto target = target_of(ask.to, ask.function);
  if (!target) return wrong(target.error().message());
  agentlib::CallOptions options = *std::move(target);
  const agentlib::Target& to = options.to;
  if (auto denial = rights_->denial_of(ask.to, ask.is_tool_access))
    return std::unexpected(*std::move(denial));
  if (ask.member && (to.all || !to.capability || ask.mode == Mode::kPost || ask.more))
    return wrong(
        "a call to a specific replica must name a capability, and cannot be a broadcast, a post "
        "(unacknowledged message) or a stream");
  if (to.all && ask.mode == Mode::kSend)
    return wrong(
        "a message to all replicas cannot be acknowledged: use the mode 'post' or 'request'");
  if (ask.more && (to.all || ask.mode == Mode::kPost))
    return wrong(
        "a post (unacknowledged message), or a message to all replicas, cannot be streamed in "
        "chunks");
  if (ask.type == UINT16_MAX) return wrong("the message type can be at most 65534");
  if (ask.priority > SLUICE_HIGHEST_PRIORITY) return wrong("the priority can be at most 7");
  if (ask.lifetime_ms != 0 && ask.mode != Mode::kPost)
    return wrong("a lifetime applies only to the mode 'post'; use a timeout for other calls");
  if (to.all && ask.payload.size() > kOnePiece)
    return wrong("a message to all replicas can have at most 1000 bytes", Refusal::kTooLarge);
  if (ask.payload.size() > SLUICE_MAX_MESSAGE_BYTES)
    return wrong("a message can have at most 16 MiB", Refusal::kTooLarge);
  if (ask.mode == Mode::kRequest) options.flags |= SLUICE_ANSWER_WANTED;
  if (ask.mode == Mode::kRequest && !ask.joined) options.flags |= SLUICE_PART;
  if (ask.more) options.flags |= SLUICE_MORE;
  if (ask.repeatable) options.flags |= SLUICE_REPEATABLE;
  if (ask.eager) options.flags |= SLUICE_EAGER;
  options.reroutes_eager = ask.reroute;
  // The routers keep few records, which are for operators.
  if (ask.traces_route && !limits_calls()) options.flags |= SLUICE_TRACE;
  if (ask.timeout_ms != 0) options.deadline_ns = now_ns() + ask.timeout_ms * kNsPerMs;
  if (ask.function.empty()) options.type = ask.type;
  options.conversation = ask.conversation.value_or(default_conversation());
  if (const CheckedContext* context = ask.call_context; context && carries_context(ask.mode)) {
    options.context = context->values;
    options.flags |= context->flags;
    // The user gets the same key as when signed in, through whichever pass the call comes.
    if (!ask.conversation && !context->user().empty())
      options.conversation = agent::conversation_key(context->user());
  }
  options.priority = ask.priority;
  options.parent = ask.parent;
  options.wait_ns = ask.wait_ms * kNsPerMs;
  options.silence_ns = ask.silence_ms * kNsPerMs;
  options.own = true;
  options.tool = tool_of(ask);
  options.trace = ask.context;
  options.is_counted = ask.is_reported;
  options.has_fallback = ask.may_move && !ask.tool.empty();
  return options;
}

}  // namespace sluice::gateway
