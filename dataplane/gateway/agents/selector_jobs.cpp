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
    if (job != nullptr) job->call = nullptr;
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
  if (ask.mode == Mode::kPublish || ask.mode == Mode::kEnqueue) return publish(job, ask);
  if (ask.mode == Mode::kFlush) {
    job.id = agent_.driver().publisher().begin_flush();
    return job.memory.try_set(kJobBytes);
  }
  if (auto refusal = account_->pool.count_request(*account_)) return refusal;
  return ask.mode == Mode::kAffected ? begin_search(job, ask) : begin_change(job, ask);
}

// Records whose subscribers are cached do not count as queries to the router.
std::optional<Failure> SelectorJobs::publish(Job& job, const Ask& ask) {
  if (auto refusal = job.memory.excess(kJobBytes + ask.payload.size())) return refusal;
  auto records = records_of(ask);
  if (!records) return refused(Refusal::kInvalid, records.error().message());
  agentlib::Publisher& publisher = agent_.driver().publisher();
  const std::uint64_t now_ns = account_->pool.clock().now_ns();
  const bool needs_query = std::ranges::any_of(*records, [&](const ClientRecord& record) {
    return record.selectors && !publisher.knows(*record.selectors, now_ns);
  });
  if (auto refusal = needs_query ? account_->pool.count_request(*account_) : std::nullopt) {
    constexpr int kMaxDelayed = 64;
    if (ask.mode == Mode::kPublish || std::ranges::count_if(jobs_, &Job::is_delayed) >= kMaxDelayed)
      return refusal;
    job.is_delayed = true;
  }
  job.memory.set(kJobBytes);
  for (ClientRecord& record : *records) {
    agentlib::RecordOptions options{.payload = agentlib::Payload::copy(bytes_in(record.message)),
                                    .deadline_ns = job.deadline_ns,
                                    .flags = ask.wants_records ? std::uint32_t{SLUICE_TRACE} : 0,
                                    .priority = ask.priority,
                                    .trace = record.trace};
    if (!record.selectors) {
      publisher.count_dropped();
      job.problem = record.selectors.error().message();
    } else if (ask.mode == Mode::kEnqueue) {
      publisher.enqueue(*std::move(record.selectors), std::move(options), now_ns);
    } else {
      job.publication = publisher.publish(*std::move(record.selectors), std::move(options), now_ns);
    }
  }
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
  if (job.is_delayed && pool.count_request(*account_)) return std::nullopt;
  if (job.mode == Mode::kEnqueue) return job.problem;
  if (job.mode == Mode::kFlush) {
    agentlib::Publisher& publisher = agent_.driver().publisher();
    if (job.call == nullptr) return std::string();  // The next flush reports its count.
    const auto first =
        std::ranges::find_if(jobs_, [&](const Job& one) { return one.is_delayed || &one == &job; });
    if (&*first == &job && publisher.is_flushed(job.id))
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
  std::uint64_t next = kNever;
  for (const Job& job : jobs_) {
    if (job.mode == Mode::kFlush) next = std::min(next, job.deadline_ns);
    if (job.is_delayed) next = std::min(next, account_->pool.clock().now_ns() + 10 * kNsPerMs);
  }
  return next;
}

}  // namespace sluice::gateway
