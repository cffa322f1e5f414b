#include "controlplane/cluster/replication/protocol/responsiveness.hpp"

#include <algorithm>

namespace sluice::replication {

void Responsiveness::asked(std::uint64_t number, std::uint64_t now_ns) {
  open_.push_back({number, now_ns + patience_ns(now_ns) + travel_ns_});
}

void Responsiveness::answered(std::uint64_t number, std::uint64_t now_ns) {
  if (open_.empty() || number < open_.front().number) return;
  const bool is_late = now_ns >= open_.front().due_ns;
  if (is_late) silent_since_ns_ = silent_from_ns();
  while (!open_.empty() && open_.front().number <= number)
    open_.pop_front();
  if (is_late || silent_since_ns_ == 0) return;
  earlier_silence_ns_ = outage_ns(now_ns);
  probation_end_ns_ = now_ns + kProbationNs;
  silent_since_ns_ = 0;
}

std::uint64_t Responsiveness::silent_from_ns() const {
  if (silent_since_ns_ != 0) return silent_since_ns_;
  return open_.empty() ? UINT64_MAX : open_.front().due_ns;
}

std::uint64_t Responsiveness::patience_ns(std::uint64_t now_ns) const {
  return is_silent(now_ns) || now_ns < probation_end_ns_ ? kProbationPatienceNs : kPatienceNs;
}

std::uint64_t Responsiveness::outage_ns(std::uint64_t now_ns) const {
  const std::uint64_t from_ns = std::min(now_ns, silent_from_ns());
  return (from_ns < probation_end_ns_ ? earlier_silence_ns_ : 0) + (now_ns - from_ns);
}

}  // namespace sluice::replication
