#include "dataplane/io/card/transmit_watch.hpp"

#include <algorithm>
#include <utility>

namespace sluice::dataplane {
namespace {

// With kStallNs, the first delay makes up the usual transmit timeout of Linux's drivers. The next
// ones are 8, 32 and 128 s.
constexpr std::uint64_t kFirstTreatmentNs = 2 * kNsPerSecond;
constexpr unsigned kMostRepeats = 3;
constexpr std::uint64_t kForgetStallsNs = 600 * kNsPerSecond;
// Some NICs update their counters only every second or two.
constexpr unsigned kSilentReadings = 5;
// Some NICs discard certain frames uncounted, such as those of LLDP, which are further apart.
constexpr std::uint64_t kSilentGapNs = 10 * kNsPerSecond;
constexpr std::uint64_t kPauseLastsNs = 3 * kNsPerSecond;

}  // namespace

void TransmitWatch::count(const Counts& counts, std::uint64_t now_ns) noexcept {
  const auto before = std::exchange(counts_, counts);
  if (!before || counts.finished != before->finished) {
    silent_readings_ = 0;
    return;
  }
  if (counts.pauses != before->pauses) paused_until_ns_ = now_ns + kPauseLastsNs;
  // A driver that has never counted a frame may have no counters.
  if (counts.finished == 0 || counts.accepted == before->accepted) return;
  if (now_ns - std::exchange(silent_ns_, now_ns) > kSilentGapNs && !is_stalled())
    silent_readings_ = 0;
  ++silent_readings_;
}

void TransmitWatch::look(const Sight& sight, std::uint64_t now_ns) noexcept {
  using enum link::Transmitter;
  if (!sight.has_link) {
    counts_.reset();
    silent_readings_ = 0;
    return end(must_reopen_, now_ns);
  }
  const bool is_stuck = sight.stalled_queues != 0 || silent_readings_ >= kSilentReadings;
  if (!is_stalled()) {
    if (!is_stuck) return;
    if (now_ns - treated_ns_ >= kForgetStallsNs) repeats_ = 0;
    due_ns_ = now_ns + (kFirstTreatmentNs << 2 * repeats_);
  }
  const bool is_paused = now_ns < paused_until_ns_;
  const bool is_due = now_ns >= due_ns_ && !is_paused;
  was_paused_ = was_paused_ || is_paused;
  // A member that gets no messages cannot show that it has recovered, so it is tried again, or
  // reopened if nothing explains its stall.
  const bool is_explained = was_paused_ || !sight.is_nic;
  if (!is_stuck && (sight.carries || (is_due && is_explained))) return end(!sight.carries, now_ns);
  stalled_queues_ = std::max(stalled_queues_, sight.stalled_queues);
  if (!sight.is_nic) {
    state_ = kBlocked;
  } else {
    state_ = is_paused || (was_paused_ && !is_stuck) ? kPaused : kHung;
  }
  must_reopen_ = state_ == kHung && is_due;
}

void TransmitWatch::end(bool was_treated, std::uint64_t now_ns) noexcept {
  state_ = link::Transmitter::kWorking;
  stalled_queues_ = 0;
  must_reopen_ = was_paused_ = false;
  if (!was_treated) return;
  repeats_ = std::min(repeats_ + 1, kMostRepeats);
  treated_ns_ = now_ns;
}

}  // namespace sluice::dataplane
