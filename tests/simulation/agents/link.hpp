// A model of a network link with a rate, a drop-tail queue, a delay, random loss and reordering,
// in virtual time. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "tests/simulation/agents/agenda.hpp"

namespace sluice::agentlib::fleet {

// One direction of a link.
struct Link {
  static constexpr std::size_t kHeaderBytes = 66;  // UDP, IPv4, and Ethernet with its gaps

  // Calls `arrive` when a packet with this much UDP payload has crossed the link, if it does.
  void carry(Agenda& agenda, std::size_t bytes, std::function<void()> arrive) {
    const double ns_per_byte = 8000 / mbit;
    const std::uint64_t wait_ns = free_ns - std::min(free_ns, agenda.now_ns());
    ++packets;
    if (static_cast<double>(wait_ns) > queue_kb * 1000 * ns_per_byte ||
        static_cast<double>(agenda.below(1'000'000)) < loss_percent * 10'000) {
      ++drops;
      return;
    }
    free_ns = agenda.now_ns() + wait_ns +
              static_cast<std::uint64_t>(static_cast<double>(bytes + kHeaderBytes) * ns_per_byte);
    const bool is_late = late_percent != 0 && agenda.below(100) < late_percent;
    agenda.after(free_ns - agenda.now_ns() + delay_ns + (is_late ? lateness_ns : 0),
                 std::move(arrive));
  }
  double drop_percent() const {
    return 100 * static_cast<double>(drops) / static_cast<double>(packets);
  }

  double mbit = 10'000;
  double queue_kb = 10'000;
  std::uint64_t delay_ns = 20'000;
  double loss_percent = 0;
  std::uint64_t late_percent = 0;  // of the packets, which take longer by lateness_ns
  std::uint64_t lateness_ns = 0;
  std::uint64_t free_ns = 0;  // when the queue will be empty
  std::uint64_t packets = 0;
  std::uint64_t drops = 0;
};

// The connection of a host to the router.
struct Line {
  struct Plan {
    double round_trip_ms = 0.04;
    double down_mbit = 10'000;
    double up_mbit = 10'000;
    double down_queue_kb = 10'000;
    double up_queue_kb = 10'000;
    double loss_percent = 0;  // in each direction
  };

  // Changes the line's properties, and resets its counters.
  void set(const Plan& plan) {
    const auto delay_ns = static_cast<std::uint64_t>(plan.round_trip_ms * kNsPerMs / 2);
    down = {plan.down_mbit, plan.down_queue_kb, delay_ns, plan.loss_percent};
    up = {plan.up_mbit, plan.up_queue_kb, delay_ns, plan.loss_percent};
  }

  Link down;  // from the router to the host
  Link up;
};

}  // namespace sluice::agentlib::fleet
