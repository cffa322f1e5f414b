#include "dataplane/gateway/agents/selector_jobs.hpp"

#include <algorithm>
#include <string>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/agents/published_records.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/record.hpp"
#include "sluice/base/subscription.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {

class SelectorJobs::JobCall final : public Call {
 public:
  JobCall(Job& its_job, OnReply callback) : job(&its_job), on_reply(std::move(callback)) {
    job->call = this;
  }
  ~JobCall() override {
    if (job == nullptr) return;
    job->call = nullptr;
    if (job->publication) job->publication->is_cancelled = true;
  }
  JobCall(const JobCall&) = delete;
  JobCall& operator=(const JobCall&) = delete;

  void pause() override {}
  void resume() override {}
  bool write(std::string_view, bool, std::function<void()>) override { return true; }

  Job* job;
  OnReply on_reply;  // may destroy this
};

std::optional<Failure> SelectorJobs::refusal_of(const Ask& ask) const {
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
  if (jobs_.size() >= limits.pass_calls + 4 * std::max(limits.pass_connections, 100U))
    return refused(Refusal::kPassCalls, "this agent has too many open publish/subscribe calls");
  return agent_.refusal_of_call();
}

std::expected<std::unique_ptr<Call>, Failure> SelectorJobs::begin(const Ask& ask,
                                                                  OnReply on_reply) {
  if (auto refusal = refusal_of(ask)) return std::unexpected(std::move(*refusal));
  Job& job = jobs_.emplace_back(account_);
  job.mode = ask.mode;
  if (ask.timeout_ms != 0)
    job.deadline_ns = account_->pool.clock().now_ns() + ask.timeout_ms * kNsPerMs;
  if (auto refusal = begin_job(job, ask)) {
    jobs_.pop_back();
    return std::unexpected(std::move(*refusal));
  }
  ++account_->pool.counters().calls;
  agent_.touch();
  return std::make_unique<JobCall>(job, std::move(on_reply));
}

std::optional<Failure> SelectorJobs::begin_job(Job& job, const Ask& ask) {
  if (ask.mode >= Mode::kPublish) {
    if (auto refusal = job.memory.excess(kJobBytes + ask.payload.size())) return refusal;
    job.memory.set(kJobBytes);
    if (ask.mode == Mode::kPublish) return publish(job, ask);
    if (ask.mode == Mode::kEnqueue) return enqueue(job, ask);
    job.id = agent_.driver().publisher().begin_flush();
    return std::nullopt;
  }
  if (auto refusal = account_->pool.count_request(*account_)) return refusal;
  return ask.mode == Mode::kAffected ? begin_search(job, ask) : begin_change(job, ask);
}

// Records whose subscribers are cached do not count as queries to the router.
std::optional<Failure> SelectorJobs::publish(Job& job, const Ask& ask) {
  auto selectors = agentlib::selectors_of_record(
      ask.payload.substr(0, ask.record_bytes.value_or(std::string_view::npos)));
  if (!selectors) return refused(Refusal::kInvalid, selectors.error().message());
  agentlib::Publisher& publisher = agent_.driver().publisher();
  const std::uint64_t now_ns = account_->pool.clock().now_ns();
  if (publisher.count_unknown(*selectors, now_ns) != 0) {
    if (auto refusal = account_->pool.count_request(*account_)) return refusal;
  }
  job.publication = publisher.publish(
      *std::move(selectors),
      {.payload =
           agentlib::Payload::copy(bytes_in(ask.payload.substr(ask.record_bytes.value_or(0)))),
       .deadline_ns = job.deadline_ns,
       .flags = ask.wants_records ? std::uint32_t{SLUICE_TRACE} : 0,
       .priority = ask.priority,
       .trace = ask.context},
      now_ns);
  return std::nullopt;
}

// The reply waits until the pass's rate has allowed for the lookups, which slows the client down. A
// query counts for as many values as a single record may have.
std::optional<Failure> SelectorJobs::enqueue(Job& job, const Ask& ask) {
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
      job.problem = selectors.error().message();
      continue;
    }
    unknown += publisher.count_unknown(*selectors, now_ns);
    publisher.enqueue(*std::move(selectors), agentlib::Payload::copy(bytes_in(record.message)),
                      record.trace, now_ns);
  }
  owed_queries_ += (unknown + Record::kMaxValues - 1) / Record::kMaxValues;
  return std::nullopt;
}

std::optional<Failure> SelectorJobs::begin_change(Job& job, const Ask& ask) {
  constexpr std::size_t kBesideBytes = 200;  // of the containers that have a selector
  const bool is_only_job =
      std::ranges::all_of(jobs_, [](const Job& one) { return one.selectors.empty(); });
  agent::SelectorChanges changes;
  for (std::string_view rest = ask.payload; !rest.empty();) {
    const std::string_view text = cut(rest, '\n');
    if (const auto ok = check_subscription(text); !ok)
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
  job.id = agent_.session().selectors().change(std::move(changes), job.deadline_ns,
                                               account_->pool.clock().now_ns());
  return std::nullopt;
}

std::optional<Failure> SelectorJobs::begin_search(Job& job, const Ask& ask) {
  const auto record =
      Record::from_json(ask.payload.substr(0, ask.record_bytes.value_or(std::string_view::npos)));
  if (!record) return refused(Refusal::kInvalid, "the record: " + record.error().message());
  auto selectors = record->selectors();
  if (!selectors) return refused(Refusal::kInvalid, selectors.error().message());
  if (auto refusal = job.memory.try_set(selectors->size() * sizeof(Id))) return refusal;
  job.id = agent_.session().selectors().search(std::move(*selectors), job.deadline_ns,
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

// Returns nullopt until the job has ended.
std::optional<SelectorJobs::Reply> SelectorJobs::take_reply(const Job& job) {
  AgentPool& pool = account_->pool;
  if (job.mode == Mode::kEnqueue)
    return owed_queries_ == 0 ? std::optional<Reply>(job.problem) : std::nullopt;
  if (job.mode == Mode::kFlush) {
    agentlib::Publisher& publisher = agent_.driver().publisher();
    if (job.call == nullptr) return std::string();  // The next flush reports its count.
    if (owed_queries_ == 0 && publisher.is_flushed(job.id))
      return std::to_string(publisher.take_unconfirmed());
    if (pool.clock().now_ns() < job.deadline_ns) return std::nullopt;
    return std::unexpected(failure_from(agentlib::flush_timeout()));
  }
  if (job.publication) {
    if (!job.publication->is_done()) return std::nullopt;
    for (const auto& [id, outcome] : job.publication->outcomes) {
      ++pool.counters().calls;
      if (outcome.reason != SLUICE_OK) ++pool.counters().failed_calls;
    }
    return recipients_json(*job.publication);
  }
  const auto outcome = agent_.session().selectors().take_outcome(job.id);
  if (!outcome) return std::nullopt;
  if (!*outcome) return std::unexpected(failure_from(agentlib::failure_of(outcome->error())));
  if (job.mode == Mode::kAffected) return recipients_json(agentlib::Publication::of(**outcome));
  note_change(job);
  return std::string();
}

void SelectorJobs::hand_out() {
  while (owed_queries_ != 0 && !account_->pool.count_request(*account_))
    --owed_queries_;
  for (auto job = jobs_.begin(); job != jobs_.end();) {
    const std::optional<Reply> reply = take_reply(*job);
    if (!reply) {
      ++job;
      continue;
    }
    JobCall* call = job->call;
    job = jobs_.erase(job);
    if (call == nullptr) continue;
    call->job = nullptr;
    if (!*reply) ++account_->pool.counters().failed_calls;
    const OnReply on_reply = std::move(call->on_reply);
    *reply ? on_reply(Part{.data = **reply, .is_last = true})
           : on_reply(std::unexpected(reply->error()));
    agent_.touch();  // A publication ends late in the agent's turn.
  }
}

std::uint64_t SelectorJobs::next_ns() const noexcept {
  std::uint64_t next =
      owed_queries_ == 0 ? kNever : account_->pool.clock().now_ns() + 10 * kNsPerMs;
  for (const Job& job : jobs_)
    if (job.mode == Mode::kFlush) next = std::min(next, job.deadline_ns);
  return next;
}

}  // namespace sluice::gateway
