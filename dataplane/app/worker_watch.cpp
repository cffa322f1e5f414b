#include "dataplane/app/worker_watch.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <span>
#include <utility>

namespace sluice::dataplane {

bool WorkerWatch::check(std::uint64_t now_ns) {
  if (now_ns < next_check_ns_) return false;
  next_check_ns_ = now_ns + kPeriodNs;
  for (unsigned index = 0; index < status_.workers; ++index)
    check_worker(index);
  readers_.start();  // Workers acknowledge the new token at the end of their next loop.
  const auto workers = std::span(seen_).first(status_.workers);
  if (!std::ranges::all_of(workers, &Seen::has_advanced)) return false;
  for (Seen& seen : workers)
    seen.has_advanced = false;
  ++rounds_;
  return true;
}

// A worker publishes its number of loops after each sleep, but only seldom while it is busy. A busy
// worker therefore shows its progress by acknowledging tokens.
void WorkerWatch::check_worker(unsigned index) {
  Seen& seen = seen_[index];
  const std::uint64_t loops = link::read(status_.counters[index].loops);
  const Readers::Token token = readers_.acknowledged(index);
  const bool has_looped = std::exchange(seen.loops, loops) != loops;
  const bool has_acknowledged = std::exchange(seen.token, token) != token;
  const unsigned core = status_.worker[index].core;
  if (has_looped || has_acknowledged) {
    seen.has_advanced = true;
    if (std::exchange(seen.idle_checks, 0) >= kHungChecks)
      spdlog::info("event=worker_resumed worker={} core={}", index, core);
  } else if (++seen.idle_checks == kHungChecks) {
    spdlog::error("event=worker_hangs worker={} core={} effect=\"its queues are not served\"",
                  index, core);
  }
}

Status WorkerWatch::require_progress() const {
  for (unsigned index = 0; index < status_.workers; ++index) {
    if (seen_[index].idle_checks < kHungChecks) continue;
    return fail(ErrorCode::kUnavailable,
                fmt::format("the worker on core {} hangs; run: systemctl restart sluice-dataplane",
                            status_.worker[index].core));
  }
  return {};
}

}  // namespace sluice::dataplane
