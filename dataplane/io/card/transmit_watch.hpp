// Decides whether the transmitter of one device has stalled, and when a NIC is to be reopened for
// that. A transmitter stalls if a queue refuses all frames for 3 s, or if a NIC keeps accepting
// frames without counting any as sent. A slow link and an idle one do neither. The object outlives
// the reopening of its device, so that a hang that returns is treated after longer and longer
// delays. No DPDK and no clock; one thread.
#pragma once

#include <cstdint>
#include <optional>

#include "sluice/base/clock.hpp"
#include "sluice/link/nics.hpp"

namespace sluice::dataplane {

class TransmitWatch {
 public:
  static constexpr std::uint64_t kStallNs = 3 * kNsPerSecond;

  struct Sight {
    bool has_link = false;
    bool is_nic = false;   // reopening a software device does not help against its peer
    bool carries = false;  // it is not a bond member that gets no messages
    unsigned stalled_queues = 0;
  };
  struct Counts {
    std::uint64_t accepted = 0;  // by the driver; read after the others
    std::uint64_t finished = 0;  // frames that the NIC has sent or failed to send
    std::uint64_t pauses = 0;    // pause frames that it has received
  };

  // Call this several times a second.
  void look(const Sight& sight, std::uint64_t now_ns) noexcept;
  // Call this with each new reading of a NIC's counters.
  void count(const Counts& counts, std::uint64_t now_ns) noexcept;

  link::Transmitter state() const noexcept { return state_; }
  bool is_stalled() const noexcept { return state_ != link::Transmitter::kWorking; }
  unsigned stalled_queues() const noexcept { return stalled_queues_; }  // the most in this stall
  std::uint64_t due_ns() const noexcept { return due_ns_; }
  bool must_reopen() const noexcept { return must_reopen_; }

 private:
  void end(bool was_treated, std::uint64_t now_ns) noexcept;

  link::Transmitter state_ = link::Transmitter::kWorking;
  unsigned stalled_queues_ = 0;
  bool must_reopen_ = false;
  bool was_paused_ = false;   // during this stall
  std::uint64_t due_ns_ = 0;  // from then on, the device is reopened or tried again
  unsigned repeats_ = 0;      // earlier stalls that needed either
  std::uint64_t treated_ns_ = 0;
  std::optional<Counts> counts_;
  unsigned silent_readings_ = 0;  // with frames accepted, since the NIC last finished one
  std::uint64_t silent_ns_ = 0;   // the time of the latest one
  std::uint64_t paused_until_ns_ = 0;
};

}  // namespace sluice::dataplane
