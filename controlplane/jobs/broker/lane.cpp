#include "controlplane/jobs/broker/lane.hpp"

namespace sluice::jobs {

void JobLane::remove_due(OpenJob& job) {
  const auto queue = due_.find(queue_of(job));
  if (queue != due_.end() && queue->second.erase(&job) != 0 && queue->second.empty())
    due_.erase(queue);
}

OpenJob* JobLane::next() const {
  // An agent of an earlier release that is called by name accepts more jobs than it has slots.
  constexpr std::size_t kMaxByName = 8;
  if (offers_.size() - waiting_.size() >= window_ ||
      (!key.destination.starts_with('@') && offers_.size() + running_ >= kMaxByName))
    return nullptr;
  // As with live calls, every eighth slot ignores the priority.
  const bool is_by_age = (accepted_ + offers_.size()) % 8 == 7;
  OpenJob* best = nullptr;
  for (const auto& [queue_key, queue] : due_) {
    OpenJob* first = *queue.begin();
    if ((first->is_suspect() && !admits_suspect()) || waiting_.contains(first->replica)) continue;
    const bool is_better = best == nullptr || (is_by_age || first->priority == best->priority
                                                   ? Older()(first, best)
                                                   : first->priority > best->priority);
    if (is_better) best = first;
  }
  return best;
}

std::int64_t JobLane::oldest_due_ms() const {
  std::int64_t oldest_ms = kNeverMs;
  for (const auto& [queue_key, queue] : due_)
    oldest_ms = std::min(oldest_ms, (*queue.begin())->header.due_ms);
  for (const OpenJob* job : offers_)
    oldest_ms = std::min(oldest_ms, job->header.due_ms);
  return oldest_ms;
}

void JobLane::offered(OpenJob& job) {
  remove_due(job);
  job.replica = kUnknownReplica;
  offers_.push_back(&job);
  if (!job.is_suspect()) return;
  sole_suspect_ = suspects_.empty() ? &job : nullptr;
  suspects_.insert(&job);
}

void JobLane::succeeded(const OpenJob& job) {
  if (suspects_.contains(&job)) max_suspects_ = std::min(2 * max_suspects_, jobs);
}

void JobLane::accepted(OpenJob& job, Replica worker) {
  constexpr std::size_t kMaxWindow = 64;
  stop_waiting(job);
  std::erase(offers_, &job);
  job.replica = worker;
  ++workers_[worker];
  ++running_;
  ++accepted_;
  waiting_since_ms = kNeverMs;
  window_ = std::min(window_ + 1, std::max(kMaxWindow, workers_.size()));
}

void JobLane::ended(OpenJob& job) {
  stop_waiting(job);
  suspects_.erase(&job);
  if (std::erase(offers_, &job) != 0) return;
  --running_;
  waiting_since_ms = kNeverMs;
  if (--workers_[job.replica] == 0) workers_.erase(job.replica);
  job.replica = kUnknownReplica;
}

void JobLane::stop_waiting(const OpenJob& job) {
  if (const auto found = waiting_.find(job.replica);
      found != waiting_.end() && found->second == &job)
    waiting_.erase(found);
}

OpenJob* JobLane::wait_for(OpenJob& job, Replica replica) {
  stop_waiting(job);
  job.replica = replica;
  window_ = narrow_window();
  const auto [entry, is_only] = waiting_.try_emplace(replica, &job);
  if (is_only) return nullptr;
  const bool is_earlier =
      std::ranges::find(offers_, &job) < std::ranges::find(offers_, entry->second);
  return is_earlier ? std::exchange(entry->second, &job) : &job;
}

// More offers than slots would make a live call wait for three jobs. Fewer offers than workers
// would take long to find the one that has become free.
std::size_t JobLane::narrow_window() const noexcept {
  return std::max(std::clamp<std::size_t>(running_, 1, 2), workers_.size());
}

std::vector<OpenJob*> JobLane::narrow() {
  window_ = narrow_window();
  return {offers_.begin() + static_cast<std::ptrdiff_t>(std::min(window_, offers_.size())),
          offers_.end()};
}

}  // namespace sluice::jobs
