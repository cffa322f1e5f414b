#include "controlplane/cluster/replication/protocol/send_window.hpp"

#include <algorithm>

namespace sluice::replication {
namespace {

constexpr std::uint64_t kProbeIntervalNs = 2 * kNsPerSecond;  // A probe idles the link briefly.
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
  resize(mark.ahead_bytes, took_ns);
  return mark;
}

// A few bytes say nothing about the rate: they neither explain a delay nor justify growth.
void SendWindow::resize(std::uint64_t ahead_bytes, std::uint64_t took_ns) {
  const std::uint64_t fitting = ahead_bytes * allowed_ns() / std::max<std::uint64_t>(took_ns, 1);
  if (took_ns > allowed_ns()) {
    if (ahead_bytes >= kMinWindowBytes) limit_bytes_ = std::min(limit_bytes_, fitting);
  } else if (ahead_bytes >= limit_bytes_ / 2) {
    limit_bytes_ = std::clamp(fitting, limit_bytes_, 2 * std::max(limit_bytes_, ahead_bytes));
  }
  limit_bytes_ = std::clamp(limit_bytes_, kMinWindowBytes, kMaxWindowBytes);
}

}  // namespace sluice::replication
