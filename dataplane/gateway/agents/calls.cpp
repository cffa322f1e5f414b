// The calls of an agent, with the limits of its pass.
#include <fmt/format.h>

#include <algorithm>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/agents/pubsub_calls.hpp"
#include "sdk/core/engine/common/tool_call.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::gateway {
namespace {

// How long the router's answer about a member holds. Clients may go on naming one that has gone.
constexpr std::uint64_t kMemberNs = 10 * kNsPerSecond;
constexpr std::uint64_t kNoMemberNs = 500 * kNsPerMs;

std::string_view id_bytes(const Id& id) noexcept {
  return {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()};
}

// Whether a ResolveReply describes this agent, with capabilities that fit the address.
bool is_member_in(std::string_view reply, const Id& member, const Expression& address) {
  enum : std::uint8_t { kId = 1, kMembers = 3, kCapabilities = 5 };
  ProtobufReader members(reply);
  while (const auto one = members.next()) {
    if (one->number != kMembers) continue;
    bool is_meant = false;
    std::vector<std::string_view> offered;
    ProtobufReader fields(one->bytes);
    while (const auto field = fields.next()) {
      if (field->number == kId) is_meant = field->bytes == id_bytes(member);
      if (field->number == kCapabilities) offered.push_back(field->bytes);
    }
    const auto has = [&](std::size_t i) {
      return std::ranges::any_of(offered, [&](std::string_view name) {
        return agent::detail::fits_offer(address.names()[i], name);
      });
    };
    if (is_meant) return address.holds(has);
  }
  return false;
}

}  // namespace

class ClientAgent::OpenCall final : public CallHandle {
 public:
  OpenCall(ClientAgent& agent, OnReply on_reply) : agent_(agent), on_reply_(std::move(on_reply)) {}
  ~OpenCall() override {
    set_counted(false);
    if (agent_.called_ == this) agent_.called_ = nullptr;
    if (is_due_) std::ranges::replace(agent_.due_, this, static_cast<OpenCall*>(nullptr));
    while (id_ != 0 && !held_.empty())
      agent_.engine().fetched(held_.pop());
    if (id_ == 0) return;
    agent_.calls_.erase(id_);
    if (!agent_.engine().is_open(id_)) return;
    if (is_concluded_) {
      agent_.concluded_.emplace_back(id_, agent_.now_ns() + kNsPerSecond);
    } else {
      agent_.engine().cancel(id_, agent_.now_ns());
    }
    agent_.touch();
  }
  OpenCall(const OpenCall&) = delete;
  OpenCall& operator=(const OpenCall&) = delete;

  std::optional<Failure> begin(const Ask& ask, agentlib::CallOptions&& options) {
    // The engine holds the metadata as entries, as text, and in the block that it sends.
    const std::size_t bytes = (ask.borrows ? 0 : ask.payload.size()) +
                              (options.context ? 3 * options.context->metadata.text().size() : 0);
    if (auto refusal = ask.borrows && bytes == 0 ? std::nullopt : memory_.try_set(bytes))
      return refusal;
    const agentlib::Bytes payload = bytes_in(ask.payload);
    const bool is_quick = ask.mode == Mode::kPost && options.expression.empty();
    options.payload = ask.borrows || is_quick ? agentlib::Payload::borrow(payload)
                                              : agentlib::Payload::copy(payload);
    to_ = ask.to;
    function_ = ask.function;
    tool_ = options.tool;
    trace_ = options.trace;
    is_reported_ = ask.is_reported;
    may_move_ = ask.may_move;
    lifetime_ms_ = ask.lifetime_ms;
    set_counted(true);
    if (ask.member) return ask_member(*ask.member, ask.to.substr(1), std::move(options));
    if (ask.mode != Mode::kPost) {
      submit(std::move(options));
      return std::nullopt;
    }
    options.deadline_ns = agent_.now_ns() + kLookupNs;
    waiting_ = std::make_unique<agentlib::CallOptions>(std::move(options));
    post();
    agent_.touch();
    return std::nullopt;
  }

  void pause() override { is_paused_ = true; }
  void resume() override {
    if (std::exchange(is_paused_, false) && !held_.empty()) set_due(true);
  }
  bool write(std::string_view part, bool is_last, std::function<void()> on_room) override {
    agentlib::Engine& engine = agent_.engine();
    const bool has_room = is_last || engine.is_writable(id_);
    agentlib::Payload payload;
    if (has_room) payload = agentlib::Payload::copy(bytes_in(part));
    agent_.touch();
    const std::uint32_t flags = is_last ? SLUICE_LAST : SLUICE_DONT_WAIT;
    if (engine.write(id_, payload, flags, agent_.now_ns()) != agentlib::ReplyOutcome::kFull)
      return true;
    on_room_ = std::move(on_room);
    return false;
  }
  void conclude(std::optional<CallFailure> failure, std::string_view why,
                std::uint16_t code) override {
    is_concluded_ = true;
    if (failure && is_reported_)
      agent_.count_failure(to_, tool_, *failure, from_, why, trace_, code, function_);
  }
  void notify_writable() {
    if (on_room_) std::exchange(on_room_, nullptr)();
  }

  // Both return false if the callback has destroyed this.
  bool take(agentlib::Event&& event) {
    if (!is_paused_ && held_.empty()) return tell(std::move(event));
    held_.push(std::move(event));
    return true;
  }
  bool catch_up() {
    is_due_ = false;
    if (waiting_ && !lookup_) post();
    while (!is_paused_ && !held_.empty())
      if (!tell(held_.pop())) return false;
    return true;
  }

 private:
  void set_counted(bool is_counted) noexcept {
    if (std::exchange(is_counted_, is_counted) == is_counted) return;
    const std::size_t step = is_counted ? 1 : SIZE_MAX;
    memory_.account().usage->calls += step;
    agent_.pool_.counters().open_calls += step;
  }
  void set_due(bool at_once) {
    if (!std::exchange(is_due_, true)) agent_.due_.push_back(this);
    if (at_once) agent_.touch();
  }
  // For a call that the engine does not have.
  void end_with(sluice_event_kind kind, agentlib::Failure failure = {}) {
    waiting_.reset();
    set_counted(false);
    held_.push({.kind = kind, .failure = std::move(failure)});
    set_due(true);
  }

  void submit(agentlib::CallOptions&& options) {
    id_ = agent_.driver_.submit(std::move(options), agent_.now_ns());
    agent_.calls_.emplace(id_, this);
    agent_.touch();
  }

  void post() {
    agentlib::CallOptions& options = *waiting_;
    const std::uint64_t now = agent_.now_ns();
    std::optional<Result<Id>> id = options.to.id;
    if (!options.expression.empty()) id = agent_.session().address_of(options.expression, now);
    if (!id && now < options.deadline_ns) return set_due(false);
    if (!id) id = sluice::fail(ErrorCode::kTimeout, no_router().detail, ErrorSource::kRemote, true);
    if (!*id) return end_with(SLUICE_EVENT_FAILED, agentlib::failure_of(id->error()));
    options.to.id = **id;
    const Status sent =
        agent_.driver_.post(options.to, options.payload.bytes(), options.type, now,
                            {.conversation = options.conversation,
                             .priority = options.priority.value_or(SLUICE_NORMAL_PRIORITY),
                             .lifetime_ms = lifetime_ms_,
                             .capability = options.capability,
                             .service = options.service,
                             .expression = options.expression,
                             .trace = options.trace,
                             .is_recorded = (options.flags & SLUICE_TRACE) != 0});
    if (!sent) return end_with(SLUICE_EVENT_FAILED, agentlib::failure_of(sent.error()));
    end_with(SLUICE_EVENT_DELIVERED);
  }

  std::optional<Failure> ask_member(const Id& member, std::string_view text,
                                    agentlib::CallOptions&& options) {
    auto address = Expression::parse(text);
    if (!address) return refused(Refusal::kInvalid, address.error().message());
    options.to = {.id = member};
    options.handler = address->id();
    options.expression.clear();
    member_.emplace(member, address->text());
    const auto known = agent_.members_.find(*member_);
    waiting_ = std::make_unique<agentlib::CallOptions>(std::move(options));
    if (known != agent_.members_.end() && agent_.now_ns() < known->second.until_ns) {
      ask_if(known->second.is_member, *address);
      return std::nullopt;
    }
    lookup_ = agent_.resolve(
        ProtobufWriter().bytes(2, id_bytes(member)).bytes(24, member_->second).take(),
        [this, meant = std::move(*address)](const auto& reply) { take_member(reply, meant); });
    return std::nullopt;
  }

  void take_member(const std::expected<std::string_view, Failure>& reply,
                   const Expression& address) {
    constexpr std::size_t kMostKnown = 1000;
    if (!reply) {
      refusal_ = reply.error().refusal;
      return end_with(SLUICE_EVENT_FAILED, {.reason = reply.error().reason,
                                            .retryable = reply.error().retryable,
                                            .text = reply.error().detail});
    }
    const Id member = waiting_->to.id;
    const bool is_member = is_member_in(*reply, member, address);
    if (agent_.members_.size() >= kMostKnown) agent_.members_.clear();
    agent_.members_[{member, address.text()}] = {
        agent_.now_ns() + (is_member ? kMemberNs : kNoMemberNs), is_member};
    ask_if(is_member, address);
  }

  void ask_if(bool is_member, const Expression& address) {
    if (is_member) return submit(std::move(*std::exchange(waiting_, nullptr)));
    member_.reset();
    std::string why =
        fmt::format("no agent {} offers '{}'", to_string(waiting_->to.id), address.text());
    if (is_reported_ && !may_move_)
      agent_.count_failure(to_, tool_, CallFailure::kUnreachable, std::nullopt, why, trace_);
    end_with(SLUICE_EVENT_FAILED, {.reason = SLUICE_UNREACHABLE, .text = std::move(why)});
  }

  // The engine has only the id of a name, which may be mistyped.
  void explain(std::string& text) const {
    const bool is_capability = to_.starts_with('@') || to_.starts_with('*');
    if (text.ends_with(to_string(NoticeReason::kUnknownDestination)))
      text += fmt::format(" '{}'", std::string_view(to_).substr(is_capability ? 1 : 0));
    if (is_capability) text += "; GET /capabilities lists what is offered";
  }

  bool is_retried(const agentlib::Failure& why) const {
    return tool_ && (agentlib::tool_call::is_redirection(why.code, why.text) ||
                     agentlib::tool_call::is_misdirected(may_move_, why.reason, why.delivered));
  }

  bool tell(agentlib::Event event) {
    ClientAgent& agent = agent_;
    if (id_ != 0) agent.engine().fetched(event);
    // The part is about to be counted by whoever takes it.
    agent.memory_.set(agent.engine().status().memory + agent.unsent_bytes_);
    if (event.kind != SLUICE_EVENT_PART) {
      set_counted(false);
      memory_.set(0);
    }
    constexpr std::uint32_t kEnd = SLUICE_PART | SLUICE_LAST;
    if (event.kind == SLUICE_EVENT_PART && event.message && event.message->size == 0 &&
        (event.message->flags & kEnd) == kEnd) {
      return true;  // it only ends the reply of one of all members
    }
    std::expected<Part, Failure> outcome = Part{.is_last = event.kind != SLUICE_EVENT_PART};
    if (event.kind == SLUICE_EVENT_FAILED) {
      if (!is_retried(event.failure)) ++agent.pool_.counters().failed_calls;
      if (member_ && event.failure.reason == SLUICE_UNREACHABLE) agent.members_.erase(*member_);
      if (event.failure.notice == NoticeReason::kUnknownDestination) explain(event.failure.text);
      outcome = std::unexpected(failure_from(std::move(event.failure)));
      outcome.error().refusal = refusal_;
    } else if (event.message) {
      outcome->data = text_in(*event.message);
      from_ = outcome->from = event.message->sender();
      outcome->caller = event.message->caller.get();
      outcome->type = static_cast<std::uint16_t>(event.message->type);
    }
    OnReply on_reply = std::move(on_reply_);
    agent.called_ = this;
    on_reply(outcome);
    if (agent.called_ == nullptr) return false;
    on_reply_ = std::move(on_reply);
    return true;
  }

  ClientAgent& agent_;
  OnReply on_reply_;
  std::string to_;                                    // as in the Ask
  std::optional<std::pair<Id, std::string>> member_;  // the key in ClientAgent::members_
  std::string function_;
  std::optional<TraceContext> trace_;
  std::shared_ptr<const std::string> tool_;
  Id from_;  // of the last part
  std::function<void()> on_room_;
  MemoryCharge memory_{agent_.account_};
  std::uint64_t id_ = 0;  // in the engine
  std::uint32_t lifetime_ms_ = 0;
  // Until the router has said where the call goes.
  std::unique_ptr<agentlib::CallOptions> waiting_;
  std::unique_ptr<LookupHandle> lookup_;
  std::optional<Refusal> refusal_;        // of the lookup
  agentlib::Fifo<agentlib::Event> held_;  // the engine still counts them, and holds back the sender
  bool is_counted_ = false;
  bool is_reported_ = true;
  bool may_move_ = false;
  bool is_concluded_ = false;
  bool is_paused_ = false;
  bool is_due_ = false;
};

std::optional<Failure> ClientAgent::refusal_of_call() const {
  if (!is_open() || pool_.link().is_lost()) return no_router();
  const std::uint32_t most = pool_.limits().pass_calls;
  if (account_->usage->calls < most) return std::nullopt;
  return refused(Refusal::kPassCalls, fmt::format("one {} may have at most {} concurrent calls",
                                                  account_->kind(), most));
}

std::expected<std::unique_ptr<CallHandle>, Failure> ClientAgent::ask(const Ask& ask,
                                                                     OnReply on_reply) {
  if (is_pubsub(ask.mode)) {
    if (!pubsub_) pubsub_ = std::make_unique<PubSubCalls>(*this, account_);
    return pubsub_->begin(ask, std::move(on_reply));
  }
  auto options = options_of(ask);
  if (!options) return std::unexpected(std::move(options.error()));
  if (auto refusal = refusal_of_call()) return std::unexpected(std::move(*refusal));
  auto call = std::make_unique<OpenCall>(*this, std::move(on_reply));
  if (auto refusal = call->begin(ask, std::move(*options)))
    return std::unexpected(std::move(*refusal));
  if (!ask.is_retry) ++pool_.counters().calls;
  return call;
}

// Returns whether there was anything.
bool ClientAgent::deliver_replies() {
  if (pubsub_) pubsub_->deliver_events();
  // Posts that still wait for the router add themselves again.
  const auto count = static_cast<std::ptrdiff_t>(due_.size());
  for (std::ptrdiff_t i = 0; i < count; ++i)
    if (OpenCall* call = std::exchange(due_.begin()[i], nullptr)) call->catch_up();
  due_.erase(due_.begin(), due_.begin() + count);
  bool has_any = false;
  for (const AgentOwner* owner = sole_owner(); owner == nullptr || owner->has_room();
       owner = sole_owner()) {
    auto event = engine().take_event(true);
    if (!event) break;
    has_any = true;
    if (const auto call = calls_.find(event->id); call != calls_.end()) {
      call->second->take(std::move(*event));
    } else {
      engine().fetched(*event);
    }
  }
  return has_any;
}

void ClientAgent::notify_writable(std::uint64_t id) {
  if (const auto call = calls_.find(id); call != calls_.end()) call->second->notify_writable();
}

}  // namespace sluice::gateway
