#include "controlplane/api/services/kernel_change.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>
#include <utility>

#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/routing/host/host.hpp"

namespace sluice::controlplane {
namespace kernel_change {
namespace {

constexpr std::chrono::seconds kLongestWait{5};
constexpr std::chrono::milliseconds kPause{10};
constexpr std::size_t kMaxNamed = 10;  // gRPC limits the size of an error message

std::string problem_of(const KernelEntry& entry) {
  if (entry.state == KernelEntry::State::kRefused)
    return fmt::format("the kernel refused {}: {}", entry.name, entry.reason);
  if (entry.state == KernelEntry::State::kUnconfirmed)
    return fmt::format("the kernel has not confirmed {} yet", entry.name);
  return entry.name + " waits for a port; `sluice port list` shows which are down";
}

std::vector<std::string> shortened(std::vector<std::string> problems) {
  if (problems.size() <= kMaxNamed) return problems;
  const std::size_t more = problems.size() - kMaxNamed;
  problems.resize(kMaxNamed);
  problems.push_back(fmt::format("further addresses or routes that are not in effect: {}", more));
  return problems;
}

}  // namespace
}  // namespace kernel_change

bool applies_nothing(const std::vector<config::Difference>& differences) {
  return std::ranges::none_of(differences, [](const auto& one) { return one.restart.empty(); });
}

KernelChanges::Names KernelChanges::configured() const {
  return control_.run([this] {
    Names names;
    for (KernelEntry& entry : host_.kernel_entries())
      names.insert(std::move(entry.name));
    return names;
  });
}

KernelOutcome KernelChanges::wait(const Names& before, bool is_retry) {
  const auto deadline = std::chrono::steady_clock::now() + kernel_change::kLongestWait;
  control_.run([this] { host_.retry_refused(); });
  for (;;) {
    auto outcome = control_.run([&]() -> std::optional<KernelOutcome> {
      if (host_.is_changing() && std::chrono::steady_clock::now() < deadline) return std::nullopt;
      return judge(before, is_retry);
    });
    if (outcome) return *std::move(outcome);
    std::this_thread::sleep_for(kernel_change::kPause);
  }
}

KernelOutcome KernelChanges::judge(const Names& before, bool is_retry) {
  std::vector<std::string> failures;
  std::vector<std::string> notes;
  const Names failed_earlier = std::exchange(failed_, {});
  for (const KernelEntry& entry : host_.kernel_entries()) {
    if (entry.state == KernelEntry::State::kSet) continue;
    const bool is_new = !before.contains(entry.name);
    const bool has_failed = entry.state != KernelEntry::State::kWaitsForPort &&
                            (is_new || failed_earlier.contains(entry.name));
    const bool fails = has_failed && (is_new || is_retry);
    (fails ? failures : notes).push_back(kernel_change::problem_of(entry));
    if (has_failed) failed_.insert(entry.name);
  }
  KernelOutcome outcome{.failure = {}, .notes = kernel_change::shortened(std::move(notes))};
  if (!failures.empty()) {
    outcome.failure = fmt::format(
        "{}\nthe configuration was stored, and its other changes were applied; the router keeps "
        "trying until you correct the configuration or run `sluice config rollback`",
        fmt::join(kernel_change::shortened(std::move(failures)), "\n"));
  }
  return outcome;
}

}  // namespace sluice::controlplane
