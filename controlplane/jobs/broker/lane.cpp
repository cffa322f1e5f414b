#include "controlplane/jobs/broker/lane.hpp"

namespace sluice::jobs {

void Lane::remove_due(OpenJob& job) {
  const auto queue = due_.find(rank_of(job));
  if (queue != due_.end() && queue->second.erase(&job) != 0 && queue->second.empty())
    due_.erase(queue);
}

OpenJob* Lane::next() const {
  // An agent that is called by name accepts more requests than it has slots.
  constexpr std::size_t kMaxByName = 8;
  if (offers_.size() >= window_ ||
      (!key.destination.starts_with('@') && offers_.size() + running_ >= kMaxByName))
    return nullptr;
  // As with live calls, every eighth slot ignores the priority.
  const bool is_by_age = (accepted_ + offers_.size()) % 8 == 7;
  OpenJob* best = nullptr;
  for (const auto& [rank, queue] : due_) {
    OpenJob* first = *queue.begin();
    if (first->is_suspect() && suspect_ != nullptr) continue;
    if (best == nullptr || (!is_by_age && first->priority > best->priority) || Older()(first, best))
      best = first;
  }
  return best;
}

std::int64_t Lane::oldest_due_ms() const {
  std::int64_t oldest_ms = kNeverMs;
  for (const auto& [rank, queue] : due_)
    oldest_ms = std::min(oldest_ms, (*queue.begin())->header.due_ms);
  for (const OpenJob* job : offers_)
    oldest_ms = std::min(oldest_ms, job->header.due_ms);
  return oldest_ms;
}

void Lane::offered(OpenJob& job) {
  remove_due(job);
  offers_.push_back(&job);
  if (job.is_suspect()) suspect_ = &job;
}

void Lane::accepted(OpenJob& job) {
  constexpr std::size_t kMaxWindow = 64;
  std::erase(offers_, &job);
  ++running_;
  ++accepted_;
  window_ = std::min(window_ + 1, kMaxWindow);
}

void Lane::ended(OpenJob& job) {
  if (std::erase(offers_, &job) == 0) --running_;
  if (suspect_ == &job) suspect_ = nullptr;
}

std::vector<OpenJob*> Lane::narrow() {
  // With a single slot, a second offer would make a live call wait for three jobs.
  window_ = std::clamp<std::size_t>(running_, 1, 2);
  return {offers_.begin() + static_cast<std::ptrdiff_t>(std::min(window_, offers_.size())),
          offers_.end()};
}

}  // namespace sluice::jobs
