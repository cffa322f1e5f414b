#include "dataplane/gateway/agents/selector_jobs.hpp"

#include <algorithm>
#include <map>
#include <string>

#include "dataplane/gateway/agents/agent.hpp"
#include "sluice/base/json_writer.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/record.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {

// Waits for its job. A publication then sends its message to the agents that were found.
class SelectorJobs::JobCall final : public Call {
 public:
  JobCall(Agent& agent, const std::shared_ptr<Account>& account, std::uint64_t deadline_ns,
          OnReply on_reply)
      : agent_(agent),
        options_{.deadline_ns = deadline_ns},
        on_reply_(std::move(on_reply)),
        memory_(account) {}
  ~JobCall() override {
    if (job != nullptr) job->call = nullptr;
    if (publication_) agent_.touch();  // Its open calls are cancelled.
  }
  JobCall(const JobCall&) = delete;
  JobCall& operator=(const JobCall&) = delete;

  void pause() override {}
  void resume() override {}
  bool write(std::string_view, bool, std::function<void()>) override { return true; }

  std::optional<Failure> keep_message(const Ask& ask) {
    const std::string_view message = ask.payload.substr(ask.record_bytes.value_or(0));
    if (auto refusal = memory_.try_set(message.size())) return refusal;
    message_ = message;
    options_.payload = bytes_in(message_);
    options_.priority = ask.priority;
    options_.trace = ask.context;
    if (ask.wants_records) options_.flags = SLUICE_TRACE;
    return std::nullopt;
  }

  // Each message counts as a call of the pass.
  void publish(std::span<const Id> agents) {
    options_.agents = agents;
    options_.has_quota = [this] { return !agent_.refusal_of_call(); };
    options_.count = [&account = memory_.account()](int step) {
      account.usage->calls += static_cast<std::size_t>(step);
      account.pool.counters().open_calls += static_cast<std::size_t>(step);
      if (step > 0) ++account.pool.counters().calls;
    };
    publication_ = agent_.driver().publish(options_);
    agent_.touch();
  }
  bool is_publishing() const noexcept { return publication_ && !publication_->is_done(); }

  // These may destroy this.
  void end(const std::expected<Part, Failure>& outcome) {
    std::exchange(on_reply_, nullptr)(outcome);
  }
  void answer(const agent::Affected& found) {
    std::map<Id, std::string> failed;  // as JSON
    for (const Id& id : found.unreachable) {
      failed[id] = to_json({.reason = SLUICE_UNREACHABLE,
                            .retryable = true,
                            .detail = "the router cannot reach this agent at the moment"});
    }
    for (std::size_t i = 0; publication_ && i < found.agents.size(); ++i) {
      const agentlib::Failure& outcome = publication_->outcomes()[i];
      if (outcome.reason == SLUICE_OK) continue;
      ++agent_.account().pool.counters().failed_calls;
      failed[found.agents[i]] = to_json(failure_from(outcome));
    }
    publication_.reset();
    auto json = JsonWriter::object();
    json.key("agents").begin_array();
    for (const Id& id : found.agents)
      if (!failed.contains(id)) json.value(to_string(id));
    json.end_array().key("failed").begin_object();
    for (const auto& [id, failure] : failed)
      json.raw(to_string(id), failure);
    const std::string text = json.end_object().list("silent_routers", found.silent_routers).take();
    if (text.size() <= SLUICE_MAX_MESSAGE_BYTES) return end(Part{.data = text, .is_last = true});
    end(std::unexpected(Failure{.reason = SLUICE_TOO_LARGE,
                                .delivered = SLUICE_MAYBE_DELIVERED,
                                .detail = "the list of the recipients has more than 16 MiB"}));
  }

  Job* job = nullptr;

 private:
  Agent& agent_;
  agentlib::Publication::Options options_;
  OnReply on_reply_;
  MemoryCharge memory_;
  std::string message_;
  std::shared_ptr<agentlib::Publication> publication_;  // borrows the message and the job's agents
};

std::expected<std::unique_ptr<Call>, Failure> SelectorJobs::begin(const Ask& ask,
                                                                  OnReply on_reply) {
  AgentPool& pool = account_->pool;
  const bool changes = ask.mode == Mode::kWant || ask.mode == Mode::kUnwant;
  const std::uint64_t deadline_ns =
      ask.timeout_ms == 0 ? kNever : pool.clock().now_ns() + ask.timeout_ms * kNsPerMs;
  auto call = std::make_unique<JobCall>(agent_, account_, deadline_ns, std::move(on_reply));
  std::optional<Failure> refusal = agent_.refusal_of_call();
  if (ask.more || ask.record_bytes.value_or(0) > ask.payload.size() ||
      ask.priority > SLUICE_HIGHEST_PRIORITY) {
    refusal = refused(Refusal::kInvalid,
                      ask.priority > SLUICE_HIGHEST_PRIORITY
                          ? "'priority' must be a number from 0 to 7"
                          : "subscription and publish requests must be sent whole, not in chunks");
  } else if (account_->is_user()) {
    refusal = refused(Refusal::kDenied,
                      "signed-in users cannot subscribe to selectors or publish records");
  } else if (!changes && agent_.limits_calls()) {
    refusal = refused(
        Refusal::kDenied,
        "a pass that is limited by --call cannot publish records or look up their subscribers");
  }
  if (!refusal) refusal = pool.count_request(*account_);
  if (!refusal && ask.mode == Mode::kPublish) refusal = call->keep_message(ask);
  if (refusal) return std::unexpected(std::move(*refusal));
  Job& job = jobs_.emplace_back(account_);
  refusal = changes ? begin_change(job, ask, deadline_ns) : begin_search(job, ask, deadline_ns);
  if (refusal) {
    jobs_.pop_back();
    return std::unexpected(std::move(*refusal));
  }
  job.mode = ask.mode;
  job.call = call.get();
  call->job = &job;
  ++pool.counters().calls;
  agent_.touch();
  return call;
}

std::optional<Failure> SelectorJobs::begin_change(Job& job, const Ask& ask,
                                                  std::uint64_t deadline_ns) {
  constexpr std::size_t kBesideBytes = 200;  // of the containers that have a selector
  const bool is_only_job =
      std::ranges::count_if(jobs_, [](const Job& one) { return !one.outcome; }) == 1;
  agent::SelectorChanges changes;
  for (std::string_view rest = ask.payload; !rest.empty();) {
    const std::string_view text = cut(rest, '\n');
    if (const auto ok = check_selector(text); !ok)
      return refused(Refusal::kInvalid, ok.error().message());
    const std::size_t bytes = 2 * text.size() + kBesideBytes;
    // A pass whose selectors have filled its memory must be able to remove some.
    const bool frees =
        ask.mode == Mode::kUnwant && job.selectors.size() < wanted_.size() && is_only_job;
    if (auto refusal = frees ? std::nullopt : job.memory.try_set(job.memory.bytes() + bytes))
      return refusal;
    job.selectors.emplace_back(id_of_name(text), bytes);
    (ask.mode == Mode::kWant ? changes.add : changes.remove).emplace_back(text);
  }
  job.id = agent_.session().selectors().change(std::move(changes), deadline_ns,
                                               account_->pool.clock().now_ns());
  return std::nullopt;
}

std::optional<Failure> SelectorJobs::begin_search(Job& job, const Ask& ask,
                                                  std::uint64_t deadline_ns) {
  const auto record =
      Record::from_json(ask.payload.substr(0, ask.record_bytes.value_or(std::string_view::npos)));
  if (!record) return refused(Refusal::kInvalid, "the record: " + record.error().message());
  auto selectors = record->selectors();
  if (!selectors) return refused(Refusal::kInvalid, selectors.error().message());
  if (auto refusal = job.memory.try_set(selectors->size() * sizeof(Id))) return refusal;
  job.id = agent_.session().selectors().search(std::move(*selectors), deadline_ns,
                                               account_->pool.clock().now_ns());
  return std::nullopt;
}

void SelectorJobs::note_change(const Job& job) {
  std::size_t total = wanted_memory_.bytes();
  for (const auto& [id, bytes] : job.selectors) {
    if (job.mode == Mode::kWant && wanted_.insert(id).second) total += bytes;
    if (job.mode == Mode::kUnwant && wanted_.erase(id) != 0) total -= bytes;
  }
  wanted_memory_.set(total);
}

void SelectorJobs::hand_out() {
  agentlib::Selectors& selectors = agent_.session().selectors();
  for (auto job = jobs_.begin(); job != jobs_.end();) {
    JobCall* call = job->call;
    const Mode mode = job->mode;
    if (auto found = selectors.take_outcome(job->id)) {
      const auto& kept = job->outcome.emplace(*std::move(found));
      if (kept) note_change(*job);
      if (kept && call != nullptr && mode == Mode::kPublish) call->publish(kept->agents);
    }
    if (!job->outcome || (call != nullptr && call->is_publishing())) {
      ++job;
      continue;
    }
    const auto outcome = std::move(job->outcome);
    job = jobs_.erase(job);
    if (call == nullptr) continue;
    call->job = nullptr;
    if (!*outcome) {
      ++account_->pool.counters().failed_calls;
      call->end(std::unexpected(failure_from(agentlib::failure_of(outcome->error()))));
    } else if (mode == Mode::kWant || mode == Mode::kUnwant) {
      call->end(Part{.is_last = true});
    } else {
      call->answer(**outcome);
      agent_.touch();  // A publication ends late in the agent's turn.
    }
  }
}

}  // namespace sluice::gateway
