// Compiles the content rules of each tenant in the background, with one run of sluice-rules per
// tenant, and retries until it succeeds. A slow or hung compilation does not delay the others. All
// calls come from the manager thread, and none of them waits for a compilation.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <future>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/rules/rule_set.hpp"

namespace sluice::dataplane {

class RuleCompiler {
 public:
  struct Failure {
    std::optional<std::size_t> rule;  // its position in the tenant's text; nullopt: no rule's fault
    std::string what;
  };
  using Compiled = std::expected<std::shared_ptr<const RuleSet>, Failure>;
  // Runs in a background thread, and must return soon after `cancel` has become true.
  using Compile = std::function<Compiled(std::string_view text, const std::atomic<bool>& cancel)>;
  static Compiled run_program(std::string_view text, const std::atomic<bool>& cancel);

  struct Outcome {
    std::uint16_t tenant;
    Compiled compiled;
  };

  explicit RuleCompiler(Compile compile) : compile_(std::move(compile)) {}
  ~RuleCompiler();
  RuleCompiler(const RuleCompiler&) = delete;
  RuleCompiler& operator=(const RuleCompiler&) = delete;

  // Replaces the tenant's compilation. `is_urgent`: messages are rejected until it has finished,
  // so the first attempt runs at normal priority.
  void start(std::uint16_t tenant, std::string text, bool is_urgent);
  void cancel(std::uint16_t tenant);
  void retry_now();  // ends the pauses after failed attempts
  // Starts the attempts that are due, and returns the outcomes of those that have ended.
  std::vector<Outcome> turn(std::uint64_t now_ns);

 private:
  struct Job {
    std::uint16_t tenant = 0;
    std::string text;
    bool is_urgent = false;
    std::atomic<bool> is_cancelled{false};
    // The manager uses these fields while the job is neither waiting nor running.
    unsigned failures = 0;
    std::uint64_t took_ns = 0;
    Compiled compiled;
  };
  using Jobs = std::deque<std::shared_ptr<Job>>;

  void add_thread(std::uint64_t now_ns);
  std::shared_ptr<Job> take_job();
  void work();

  const Compile compile_;
  std::map<std::uint16_t, std::shared_ptr<Job>> jobs_;
  std::multimap<std::uint64_t, std::shared_ptr<Job>> paused_;  // by the time of the next attempt
  std::uint64_t progress_ns_ = 0;  // when a thread last started or finished an attempt

  std::mutex mutex_;  // protects the next four members
  Jobs waiting_;      // for their first attempt
  Jobs retries_;
  Jobs ended_;
  unsigned running_retries_ = 0;

  std::list<std::future<void>> threads_;  // last, because destroying them waits for work()
};

}  // namespace sluice::dataplane
