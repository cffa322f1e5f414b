#include "controlplane/cluster/replication/protocol/send_window.hpp"

#include <algorithm>

namespace sluice::replication {
namespace {

constexpr std::uint64_t kProbeIntervalNs = 2 * kNsPerSecond;  // A probe idles the link briefly.
constexpr std::uint64_t kCautionNs = 2 * kNsPerSecond;
constexpr std::uint64_t kMinWindowBytes = 1024;
constexpr std::uint64_t kMaxWindowBytes = std::uint64_t{16} << 20;

}  // namespace

// The extra quarter lets the window grow on a long path.
std::uint64_t SendWindow::allowed_ns() const {
  return idle_round_trip_ns_ + (idle_round_trip_ns_ / 4) + kQueueingNs;
}

// An overdue reply also closes the window, because the link may have narrowed since the last one.
bool SendWindow::is_open(std::uint64_t now_ns) const {
  return !needs_probe_ && sent_bytes_ - confirmed_bytes_ < limit_bytes_ &&
         (marks_.empty() || now_ns < marks_.front().sent_ns + (2 * allowed_ns()));
}

bool SendWindow::needs_mark() const {
  return sent_bytes_ - marked_bytes_ >= limit_bytes_ / 2 || (needs_probe_ && marks_.empty());
}

void SendWindow::add(Mark mark) {
  mark.end_bytes = marked_bytes_ = sent_bytes_;
  mark.ahead_bytes = sent_bytes_ - confirmed_bytes_;
  if (mark.ahead_bytes == 0) {
    needs_probe_ = false;
    probed_ns_ = mark.sent_ns;
  }
  marks_.push_back(mark);
}

std::optional<SendWindow::Mark> SendWindow::confirm(std::uint64_t now_ns) {
  if (marks_.empty()) return std::nullopt;
  const Mark mark = marks_.front();
  marks_.pop_front();
  confirmed_bytes_ = mark.end_bytes;
  const std::uint64_t took_ns = now_ns - std::min(now_ns, mark.sent_ns);
  idle_round_trip_ns_ =
      std::min(took_ns, mark.ahead_bytes == 0 ? kNsPerSecond : idle_round_trip_ns_);
  if (took_ns > allowed_ns() && now_ns >= probed_ns_ + kProbeIntervalNs) needs_probe_ = true;
  resize(mark.ahead_bytes, took_ns, now_ns);
  return mark;
}

// A few bytes say nothing about the rate: they neither explain a delay nor justify growth. A
// traffic shaper passes a short burst at full speed, so prompt replies soon after late ones count
// for little.
void SendWindow::resize(std::uint64_t ahead_bytes, std::uint64_t took_ns, std::uint64_t now_ns) {
  const std::uint64_t fitting = ahead_bytes * allowed_ns() / std::max<std::uint64_t>(took_ns, 1);
  if (took_ns > allowed_ns()) {
    if (ahead_bytes < kMinWindowBytes / 2) return;
    limit_bytes_ = std::clamp(fitting, kMinWindowBytes, limit_bytes_);
    cautious_until_ns_ = now_ns + kCautionNs;
  } else {
    const bool is_cautious = now_ns < cautious_until_ns_;
    if (ahead_bytes < limit_bytes_ / 2 || (is_cautious && now_ns < resized_ns_ + allowed_ns()))
      return;
    const std::uint64_t most =
        is_cautious ? limit_bytes_ + (limit_bytes_ / 8) : 2 * std::max(limit_bytes_, ahead_bytes);
    limit_bytes_ = std::clamp(fitting, limit_bytes_, std::min(most, kMaxWindowBytes));
  }
  resized_ns_ = now_ns;
}

}  // namespace sluice::replication
