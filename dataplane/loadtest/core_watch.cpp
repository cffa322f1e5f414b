#include "dataplane/loadtest/core_watch.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace sluice::loadtest {
namespace {

constexpr double kLongestTurnS = 20e-6;  // a turn with full bursts takes less than half of it
constexpr double kPeriodS = 100e-6;
constexpr std::size_t kWorkersPerPeriod = 2;  // limits the generator's time spent on checks

// Reads "ran waited turns".
ThreadTimes times_of(int file) noexcept {
  std::array<char, 80> text{};
  const auto bytes = ::pread(file, text.data(), text.size(), 0);
  const char* end = text.data() + (bytes > 0 ? bytes : 0);
  const char* at = text.data();
  ThreadTimes times;
  for (std::uint64_t* number : {&times.ran_ns, &times.waited_ns, &times.turns}) {
    at = std::from_chars(at, end, *number).ptr;
    if (at != end) ++at;
  }
  return times;
}

// Reads "id (name) state ...". A thread that has ended counts as asleep.
bool is_asleep(int file) noexcept {
  std::array<char, 64> text{};
  return ::pread(file, text.data(), text.size() - 1, 0) <= 0 ||
         std::string_view(text.data()).contains(") S ");
}

}  // namespace

double lost_share(const WorkerTimes& before, const WorkerTimes& after, double seconds) {
  const auto for_others_ns = [](const ThreadTimes& times) {
    return static_cast<double>(times.waited_ns) - static_cast<double>(times.own_ns);
  };
  double most_ns = 0;
  for (std::size_t i = 0; i < after.size(); ++i)
    most_ns = std::max(most_ns, for_others_ns(after[i]) - for_others_ns(before[i]));
  return std::min(1.0, most_ns / 1e9 / std::max(seconds, 1e-3));
}

// A worker that sleeps when idle has many short turns.
bool have_run(const WorkerTimes& before, const WorkerTimes& after) {
  constexpr std::uint64_t kEnoughNs = 5'000'000;
  constexpr std::uint64_t kEnoughTurns = 3;
  for (std::size_t i = 0; i < after.size(); ++i) {
    if (!after[i].is_asleep && after[i].ran_ns < before[i].ran_ns + kEnoughNs &&
        after[i].turns < before[i].turns + kEnoughTurns) {
      return false;
    }
  }
  return true;
}

// Finds the threads of the router's workers, which DPDK names "rte-worker-1" or "dpdk-worker1".
CoreWatch::CoreWatch(int router, double tsc_hz)
    : longest_turn_(static_cast<std::uint64_t>(kLongestTurnS * tsc_hz)),
      period_(static_cast<std::uint64_t>(kPeriodS * tsc_hz)) {
  std::error_code none;
  const std::string tasks = "/proc/" + std::to_string(router) + "/task";
  for (const auto& task : std::filesystem::directory_iterator(tasks, none)) {
    std::string name;
    std::ifstream(task.path() / "comm") >> name;
    if (!name.contains("worker")) continue;
    UniqueFd times(::open((task.path() / "schedstat").c_str(), O_RDONLY | O_CLOEXEC));
    UniqueFd state(::open((task.path() / "stat").c_str(), O_RDONLY | O_CLOEXEC));
    if (times) workers_.push_back({std::move(times), std::move(state)});
  }
  period_ *= std::max<std::size_t>(workers_.size() / kWorkersPerPeriod, 1);
}

WorkerTimes CoreWatch::worker_times() const {
  WorkerTimes times;
  times.reserve(workers_.size());
  for (const Worker& worker : workers_)
    times.emplace_back(times_of(worker.times.get())).is_asleep = is_asleep(worker.state.get());
  return times;
}

bool CoreWatch::took_core(std::uint64_t now_tsc) noexcept {
  asked_ = now_tsc;
  bool lost = std::exchange(lost_, false);
  for (Worker& worker : workers_) {
    const std::uint64_t before =
        std::exchange(worker.waited_ns, times_of(worker.times.get()).waited_ns);
    lost |= worker.waited_ns != before;
  }
  return lost;
}

}  // namespace sluice::loadtest
