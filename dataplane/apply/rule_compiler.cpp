#include "dataplane/apply/rule_compiler.hpp"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <ranges>
#include <system_error>
#include <utility>

#include "config/os/rule_program.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/link/tenant_rules.hpp"

namespace sluice::dataplane {
namespace {

// One thread normally compiles all tenants in turn. Another starts if none has finished an attempt
// for this long. Retries may occupy only half of the threads.
constexpr std::uint64_t kPatienceNs = 250 * kNsPerMs;
constexpr std::size_t kMaxCompilerThreads = 8;
constexpr int kCompilerNice = 10;

// The pause doubles from one second up to four. After a slow attempt it may grow to a minute, so
// that rules that always reach the time limit do not occupy a core.
std::uint64_t retry_pause_ns(unsigned failures, std::uint64_t took_ns) {
  const std::uint64_t longest = std::clamp(4 * took_ns, 4 * kNsPerSecond, 60 * kNsPerSecond);
  return std::min(kNsPerSecond << std::min(failures - 1, 6U), longest);
}

}  // namespace

RuleCompiler::Compiled RuleCompiler::run_program(std::string_view text,
                                                 const std::atomic<bool>& cancel) {
  const auto outcome = RuleProgram().run(RuleTask::kCompile, text, {}, &cancel);
  if (!outcome) return std::unexpected(Failure{std::nullopt, outcome.error().message()});
  if (!outcome->faults.empty())
    return std::unexpected(Failure{outcome->faults.front().rule, outcome->faults.front().what});
  const auto* bytes = reinterpret_cast<const std::uint8_t*>(outcome->output.data());
  auto rules = RuleSet::create({bytes, outcome->output.size()}, 0);
  if (!rules) return std::unexpected(Failure{std::nullopt, rules.error().message()});
  // Unusable output must fail here, not when it is joined with the rules of other tenants.
  const auto tenants = link::split_rules(text).value_or(link::RulesByTenant());
  if (tenants.empty()) return std::unexpected(Failure{std::nullopt, "there are no rules"});
  const auto& [tenant, own] = *tenants.begin();
  const RuleSet::Part part{tenant, std::move(*rules), own.positions};
  if (const auto joined = RuleSet::join({&part, 1}, 0); !joined)
    return std::unexpected(Failure{std::nullopt, joined.error().message()});
  return part.compiled;
}

RuleCompiler::~RuleCompiler() {
  for (const auto& job : jobs_ | std::views::values)
    job->is_cancelled = true;
}

void RuleCompiler::start(std::uint16_t tenant, std::string text, bool is_urgent) {
  cancel(tenant);
  const auto job = jobs_[tenant] = std::make_shared<Job>();
  job->tenant = tenant;
  job->text = std::move(text);
  job->is_urgent = is_urgent;
  const std::lock_guard lock(mutex_);
  waiting_.push_back(job);
}

void RuleCompiler::cancel(std::uint16_t tenant) {
  if (const auto job = jobs_.extract(tenant)) job.mapped()->is_cancelled = true;
}

void RuleCompiler::retry_now() {
  for (const auto& job : std::exchange(paused_, {}) | std::views::values)
    paused_.emplace(0, job);
}

std::vector<RuleCompiler::Outcome> RuleCompiler::turn(std::uint64_t now_ns) {
  std::vector<Outcome> outcomes;
  if (jobs_.empty() && threads_.empty()) return outcomes;
  std::erase_if(threads_, [](const std::future<void>& thread) {
    return thread.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  });
  const std::lock_guard lock(mutex_);
  for (const auto& job : std::exchange(ended_, {})) {
    progress_ns_ = now_ns;
    if (job->is_cancelled) continue;
    if (job->compiled) {
      jobs_.erase(job->tenant);
    } else {
      paused_.emplace(now_ns + retry_pause_ns(++job->failures, job->took_ns), job);
    }
    outcomes.push_back({job->tenant, std::move(job->compiled)});
  }
  while (!paused_.empty() && paused_.begin()->first <= now_ns)
    retries_.push_back(std::move(paused_.extract(paused_.begin()).mapped()));
  if (!waiting_.empty() || !retries_.empty()) add_thread(now_ns);
  return outcomes;
}

void RuleCompiler::add_thread(std::uint64_t now_ns) {
  if (threads_.size() == kMaxCompilerThreads) return;
  if (!threads_.empty() && now_ns < progress_ns_ + kPatienceNs) return;
  progress_ns_ = now_ns;
  // lint: allow catch: forwarding must go on if no thread can be created
  try {
    threads_.push_back(std::async(std::launch::async, [this] { work(); }));
    // lint: allow catch: see above
  } catch (const std::system_error& error) {
    // Without a thread, the attempts count as failed, and are repeated.
    for (const auto& job : std::exchange(waiting_, {})) {
      job->compiled = std::unexpected(Failure{std::nullopt, error.what()});
      ended_.push_back(job);
    }
  }
}

// Returns null if there is nothing to do.
std::shared_ptr<RuleCompiler::Job> RuleCompiler::take_job() {
  const std::lock_guard lock(mutex_);
  const bool may_retry = !retries_.empty() && running_retries_ < kMaxCompilerThreads / 2;
  if (waiting_.empty() && !may_retry) return nullptr;
  Jobs& queue = waiting_.empty() ? retries_ : waiting_;
  auto job = std::move(queue.front());
  queue.pop_front();
  if (job->failures != 0) ++running_retries_;
  return job;
}

void RuleCompiler::work() {
  ::pthread_setname_np(::pthread_self(), "rule-compiler");
  while (const auto job = take_job()) {
    // The program inherits the priority, and must not disturb workers that share its core.
    if (!job->is_urgent || job->failures != 0)
      ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kCompilerNice);
    const std::uint64_t begin_ns = monotonic_ns();
    if (!job->is_cancelled) job->compiled = compile_(job->text, job->is_cancelled);
    job->took_ns = monotonic_ns() - begin_ns;
    const std::lock_guard lock(mutex_);
    if (job->failures != 0) --running_retries_;
    ended_.push_back(job);
  }
}

}  // namespace sluice::dataplane
