#include "dataplane/gateway/agents/pubsub_calls.hpp"

#include <algorithm>
#include <string>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/agents/published_records.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/record.hpp"
#include "sluice/base/subscription.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {

class PubSubCalls::OperationHandle final : public CallHandle {
 public:
  OperationHandle(Operation& its_operation, OnReply callback)
      : operation(&its_operation), on_reply(std::move(callback)) {
    operation->call = this;
  }
  ~OperationHandle() override {
    if (operation == nullptr) return;
    operation->call = nullptr;
    if (operation->publication) operation->publication->is_cancelled = true;
  }
  OperationHandle(const OperationHandle&) = delete;
  OperationHandle& operator=(const OperationHandle&) = delete;

  void pause() override {}
  void resume() override {}
  bool write(std::string_view, bool, std::function<void()>) override { return true; }

  Operation* operation;
  OnReply on_reply;  // may destroy this
};

std::optional<Failure> PubSubCalls::refusal_of(const Ask& ask) const {
  if (ask.priority > SLUICE_HIGHEST_PRIORITY)
    return refused(Refusal::kInvalid, "'priority' must be a number from 0 to 7");
  if (ask.more || ask.record_bytes.value_or(0) > ask.payload.size())
    return refused(Refusal::kInvalid,
                   "subscription and publish requests must be sent whole, not in chunks");
  if (account_->is_user())
    return refused(Refusal::kDenied,
                   "signed-in users cannot subscribe to selectors or publish records");
  if (ask.mode != Mode::kWant && ask.mode != Mode::kUnwant && agent_.limits_calls())
    return refused(
        Refusal::kDenied,
        "a pass that is limited by --call cannot publish records or look up their subscribers");
  const auto& limits = account_->pool.limits();
  if (operations_.size() >= limits.pass_calls + 4 * std::max(limits.pass_connections, 100U))
    return refused(Refusal::kPassCalls, "this agent has too many open publish/subscribe calls");
  return agent_.refusal_of_call();
}

std::expected<std::unique_ptr<CallHandle>, Failure> PubSubCalls::begin(const Ask& ask,
                                                                       OnReply on_reply) {
  if (auto refusal = refusal_of(ask)) return std::unexpected(std::move(*refusal));
  Operation& operation = operations_.emplace_back(account_);
  operation.mode = ask.mode;
  operation.is_final = ask.is_final;
  if (ask.timeout_ms != 0)
    operation.deadline_ns = account_->pool.clock().now_ns() + ask.timeout_ms * kNsPerMs;
  if (auto refusal = begin_operation(operation, ask)) {
    operations_.pop_back();
    return std::unexpected(std::move(*refusal));
  }
  ++account_->pool.counters().calls;
  agent_.touch();
  return std::make_unique<OperationHandle>(operation, std::move(on_reply));
}

std::optional<Failure> PubSubCalls::begin_operation(Operation& operation, const Ask& ask) {
  if (ask.mode >= Mode::kPublish) {
    if (auto refusal = operation.memory.excess(kOperationBytes + ask.payload.size()))
      return refusal;
    operation.memory.set(kOperationBytes);
    if (ask.mode == Mode::kPublish) return publish(operation, ask);
    if (ask.mode == Mode::kEnqueue) return enqueue(operation, ask);
    operation.id = agent_.driver().publisher().begin_flush();
    return std::nullopt;
  }
  if (auto refusal = account_->pool.count_request(*account_)) return refusal;
  return ask.mode == Mode::kAffected ? begin_search(operation, ask) : begin_change(operation, ask);
}

// Records whose subscribers are cached do not count as queries to the router.
std::optional<Failure> PubSubCalls::publish(Operation& operation, const Ask& ask) {
  auto selectors = agentlib::selectors_of_record(
      ask.payload.substr(0, ask.record_bytes.value_or(std::string_view::npos)));
  if (!selectors) return refused(Refusal::kInvalid, selectors.error().message());
  agentlib::Publisher& publisher = agent_.driver().publisher();
  const std::uint64_t now_ns = account_->pool.clock().now_ns();
  if (publisher.count_unknown(*selectors, now_ns) != 0) {
    if (auto refusal = account_->pool.count_request(*account_)) return refusal;
  }
  operation.publication = publisher.publish(
      *std::move(selectors),
      {.payload =
           agentlib::Payload::copy(bytes_in(ask.payload.substr(ask.record_bytes.value_or(0)))),
       .deadline_ns = operation.deadline_ns,
       .flags = ask.traces_route ? std::uint32_t{SLUICE_TRACE} : 0,
       .priority = ask.priority,
       .trace = ask.context},
      now_ns);
  return std::nullopt;
}

// The reply waits until the pass's rate has allowed for the lookups, which slows the client down. A
// query counts for as many values as a single record may have.
std::optional<Failure> PubSubCalls::enqueue(Operation& operation, const Ask& ask) {
  constexpr std::size_t kMaxOwedQueries = 1000;
  if (owed_queries_ >= kMaxOwedQueries)
    return refused(Refusal::kPassRequests,
                   "too many queued records are waiting for lookups of their subscribers");
  const auto records = records_of(ask.payload);
  if (!records) return refused(Refusal::kInvalid, records.error().message());
  agentlib::Publisher& publisher = agent_.driver().publisher();
  const std::uint64_t now_ns = account_->pool.clock().now_ns();
  std::size_t unknown = 0;
  for (const ClientRecord& record : *records) {
    auto selectors = agentlib::selectors_of_record(record.json);
    if (!selectors) {
      publisher.count_dropped();
      operation.problem = selectors.error().message();
      continue;
    }
    unknown += publisher.count_unknown(*selectors, now_ns);
    publisher.enqueue(*std::move(selectors), agentlib::Payload::copy(bytes_in(record.message)),
                      record.trace, now_ns);
  }
  owed_queries_ += (unknown + Record::kMaxValues - 1) / Record::kMaxValues;
  return std::nullopt;
}

std::optional<Failure> PubSubCalls::begin_change(Operation& operation, const Ask& ask) {
  constexpr std::size_t kBesideBytes = 200;  // of the containers that have a selector
  const bool is_only_change =
      std::ranges::all_of(operations_, [](const Operation& one) { return one.selectors.empty(); });
  agent::SelectorChanges changes;
  for (std::string_view rest = ask.payload; !rest.empty();) {
    const std::string_view text = cut(rest, '\n');
    if (const auto ok = check_subscription(text); !ok)
      return refused(Refusal::kInvalid, ok.error().message());
    const std::size_t bytes = 2 * text.size() + kBesideBytes;
    // A pass whose selectors have filled its memory must be able to remove some.
    const bool frees =
        ask.mode == Mode::kUnwant && operation.selectors.size() < wanted_.size() && is_only_change;
    if (auto refusal =
            frees ? std::nullopt : operation.memory.try_set(operation.memory.bytes() + bytes))
      return refusal;
    operation.selectors.emplace_back(id_of_name(text), bytes);
    (ask.mode == Mode::kWant ? changes.add : changes.remove).emplace_back(text);
  }
  operation.id = agent_.session().selectors().change(std::move(changes), operation.deadline_ns,
                                                     account_->pool.clock().now_ns());
  return std::nullopt;
}

std::optional<Failure> PubSubCalls::begin_search(Operation& operation, const Ask& ask) {
  const auto record =
      Record::from_json(ask.payload.substr(0, ask.record_bytes.value_or(std::string_view::npos)));
  if (!record) return refused(Refusal::kInvalid, "the record: " + record.error().message());
  auto selectors = record->selectors();
  if (!selectors) return refused(Refusal::kInvalid, selectors.error().message());
  if (auto refusal = operation.memory.try_set(selectors->size() * sizeof(Id))) return refusal;
  operation.id = agent_.session().selectors().search(std::move(*selectors), operation.deadline_ns,
                                                     account_->pool.clock().now_ns());
  return std::nullopt;
}

void PubSubCalls::note_change(const Operation& operation) {
  std::size_t total = wanted_memory_.bytes();
  for (const auto& [id, bytes] : operation.selectors) {
    if (operation.mode == Mode::kWant && wanted_.insert(id).second) total += bytes;
    if (operation.mode == Mode::kUnwant && wanted_.erase(id) != 0) total -= bytes;
  }
  wanted_memory_.set(total);
}

// Returns nullopt until the operation has ended.
std::optional<PubSubCalls::Reply> PubSubCalls::take_reply(const Operation& operation) {
  AgentPool& pool = account_->pool;
  if (operation.mode == Mode::kEnqueue)
    return owed_queries_ == 0 ? std::optional<Reply>(operation.problem) : std::nullopt;
  if (operation.mode == Mode::kFlush) {
    agentlib::Publisher& publisher = agent_.driver().publisher();
    if (operation.call == nullptr) return std::string();  // The next flush reports its count.
    const bool is_done =
        operation.is_final ? !publisher.is_busy() : publisher.is_flushed(operation.id);
    if (owed_queries_ == 0 && is_done) {
      // The remaining records were reported as failed, and would arrive behind the client's next
      // ones.
      if (operation.is_final) publisher.close(pool.clock().now_ns());
      return std::to_string(publisher.pop_unconfirmed());
    }
    if (pool.clock().now_ns() < operation.deadline_ns) return std::nullopt;
    return std::unexpected(failure_from(agentlib::flush_timeout()));
  }
  if (operation.publication) {
    if (!operation.publication->is_done()) return std::nullopt;
    for (const auto& [id, outcome] : operation.publication->outcomes) {
      ++pool.counters().calls;
      if (outcome.reason != SLUICE_OK) ++pool.counters().failed_calls;
    }
    return recipients_json(*operation.publication);
  }
  const auto outcome = agent_.session().selectors().pop_outcome(operation.id);
  if (!outcome) return std::nullopt;
  if (!*outcome) return std::unexpected(failure_from(agentlib::failure_of(outcome->error())));
  if (operation.mode == Mode::kAffected)
    return recipients_json(agentlib::Publication::of(**outcome));
  note_change(operation);
  return std::string();
}

void PubSubCalls::deliver_events() {
  while (owed_queries_ != 0 && !account_->pool.count_request(*account_))
    --owed_queries_;
  for (auto operation = operations_.begin(); operation != operations_.end();) {
    const std::optional<Reply> reply = take_reply(*operation);
    if (!reply) {
      ++operation;
      continue;
    }
    OperationHandle* call = operation->call;
    operation = operations_.erase(operation);
    if (call == nullptr) continue;
    call->operation = nullptr;
    if (!*reply) ++account_->pool.counters().failed_calls;
    const OnReply on_reply = std::move(call->on_reply);
    *reply ? on_reply(Part{.data = **reply, .is_last = true})
           : on_reply(std::unexpected(reply->error()));
    agent_.touch();  // A publication ends late in the agent's turn.
  }
}

std::uint64_t PubSubCalls::next_ns() const noexcept {
  std::uint64_t next =
      owed_queries_ == 0 ? kNever : account_->pool.clock().now_ns() + 10 * kNsPerMs;
  for (const Operation& operation : operations_)
    if (operation.mode == Mode::kFlush) next = std::min(next, operation.deadline_ns);
  return next;
}

}  // namespace sluice::gateway
