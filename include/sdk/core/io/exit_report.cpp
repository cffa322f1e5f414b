#include "sdk/core/io/exit_report.hpp"

#include <atomic>
#include <chrono>
#include <cstdio>
#include <exception>
#include <mutex>
#include <string>
#include <thread>

#include "sdk/core/io/core.hpp"

namespace sluice::agentlib {
namespace {

// The entries are reused but never freed. The list therefore needs no destructor, and no lock that
// a child of fork() could inherit in its locked state. All accesses are sequentially consistent:
// the flag orders the uses of `agent`, and the list's head publishes `next`.
struct ExitEntry {
  std::atomic_flag is_locked;  // This guards `agent`, and nobody waits for it.
  std::weak_ptr<Core> agent;
  ExitEntry* next = nullptr;
};

std::atomic<ExitEntry*> exit_entries = nullptr;

[[gnu::destructor]] void report_open_agents() noexcept {
  try {
    for (ExitEntry* entry = exit_entries; entry != nullptr; entry = entry->next) {
      if (entry->is_locked.test_and_set()) continue;
      const std::shared_ptr<Core> agent = entry->agent.lock();
      const std::string report = agent && agent->is_usable() ? agent->abandon() : "";
      if (!report.empty()) std::fprintf(stderr, "sluice: %s\n", report.c_str());
    }
  } catch (const std::exception&) {  // There is no memory for the report.
    return;
  }
}

}  // namespace

void report_at_exit(const std::shared_ptr<Core>& agent) {
  for (ExitEntry* entry = exit_entries; entry != nullptr; entry = entry->next) {
    if (entry->is_locked.test_and_set()) continue;
    const bool is_free = entry->agent.expired();
    if (is_free) entry->agent = agent;
    entry->is_locked.clear();
    if (is_free) return;
  }
  auto* entry = new ExitEntry{.is_locked = {}, .agent = agent, .next = exit_entries};
  while (!exit_entries.compare_exchange_weak(entry->next, entry)) {
  }
}

std::string Core::abandon() {
  // A signal handler may have called exit() in a thread that holds the lock.
  constexpr int kMaxWaitMs = 1000;
  Lock lock(mutex_, std::defer_lock);
  for (int waited_ms = 0; !lock.try_lock(); ++waited_ms) {
    if (waited_ms == kMaxWaitMs) return {};
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  const std::uint64_t now_ns = monotonic_ns();
  driver_.publisher().close(now_ns);
  engine_.finish(now_ns);
  std::string losses = engine_.tally().pop_warning(now_ns);
  if (engine_.waiting() != 0) {
    losses += losses.empty() ? "" : "; ";
    losses += "handlers interrupted: " + std::to_string(engine_.waiting());
  }
  if (losses.empty()) return {};
  return "the program is exiting without closing the agent " + session_.identity().name + "; " +
         losses;
}

}  // namespace sluice::agentlib
