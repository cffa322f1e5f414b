// Limits the claims that are on their way to a peer to what the peer takes in about a tenth of a
// second. Pings, questions and answers therefore never queue behind a long backlog, and the backlog
// stays in the log, where it can be skipped. Has no I/O and no clock. Control thread only.
//
// The peer answers pings in order, so a reply confirms every frame that was sent before the ping.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "sluice/base/clock.hpp"

namespace sluice::replication {

class SendWindow {
 public:
  static constexpr std::uint64_t kQueueingNs = 100 * kNsPerMs;

  // A ping that has not been answered yet, and what its reply will confirm.
  struct Mark {
    std::uint64_t sent_ns = 0;
    std::uint64_t version = 0;      // the latest batch before the ping
    bool is_level = false;          // Nothing else was waiting to be sent.
    bool is_periodic = false;       // The ping measures the round trip.
    std::uint64_t end_bytes = 0;    // all claims before the ping
    std::uint64_t ahead_bytes = 0;  // those of them that were unconfirmed at the time
  };

  bool is_open(std::uint64_t now_ns) const;
  std::uint64_t limit_bytes() const { return limit_bytes_; }
  // A small frame may travel in a packet of its own, whose headers also take time.
  void note_sent(std::size_t bytes) { sent_bytes_ += bytes + kHeaderBytes; }

  // Returns whether a ping must be sent before any further claims.
  bool needs_mark() const;
  // Records a ping, and fills in the mark's byte counts.
  void add(Mark mark);
  // Handles a reply. Returns the mark of its ping, or nothing if no ping was open.
  std::optional<Mark> confirm(std::uint64_t now_ns);
  const std::deque<Mark>& marks() const { return marks_; }

 private:
  static constexpr std::size_t kHeaderBytes = 80;

  std::uint64_t allowed_ns() const;
  void resize(std::uint64_t ahead_bytes, std::uint64_t took_ns, std::uint64_t now_ns);

  std::deque<Mark> marks_;
  std::uint64_t limit_bytes_ = 32'768;
  std::uint64_t resized_ns_ = 0;
  std::uint64_t cautious_until_ns_ = 0;  // The window grows slowly after it has shrunk.
  std::uint64_t sent_bytes_ = 0;
  std::uint64_t marked_bytes_ = 0;
  std::uint64_t confirmed_bytes_ = 0;
  // A probe is a ping without claims ahead of it. It tells a distant peer from a congested link.
  std::uint64_t idle_round_trip_ns_ = 0;
  std::uint64_t probed_ns_ = 0;
  bool needs_probe_ = true;  // The window is closed until the probe has been sent.
};

}  // namespace sluice::replication
