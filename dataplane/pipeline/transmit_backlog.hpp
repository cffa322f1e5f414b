// What waits in one worker for one port. Each transmitter has its own outlet, so a congested member
// of a bond holds up no frame for another member. A worker without a transmit queue of the port has
// one outlet, which leads to another worker's ring. The manager allocates a backlog, and the worker
// then uses it alone.
#pragma once

#include <rte_mbuf.h>

#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/pipeline/class_queue.hpp"
#include "dataplane/pipeline/member_choice.hpp"
#include "dataplane/pipeline/ports.hpp"
#include "dataplane/pipeline/transmit_paths.hpp"

namespace sluice::dataplane {

struct Outlet {
  ClassQueue queue;
  rte_mbuf* control = nullptr;       // a bond member's LACP frame, which goes first
  std::uint64_t held_until_tsc = 0;  // 0, or the time until which a new member sends no messages
  std::uint64_t refused_tsc = 0;     // 0: the last offer was accepted
  std::uint64_t stalled_tsc = 0;     // see QueueProgress
  std::uint64_t pool_counted_tsc = 0;

  void forget_stall() noexcept { refused_tsc = stalled_tsc = 0; }
};

class TransmitBacklog {
 public:
  explicit TransmitBacklog(const PortEgress& way)
      : count_(outlets_for(way)),
        // lint: allow allocation: by the manager
        outlets_(std::make_unique<Outlet[]>(count_)) {}

  static bool is_bond(const PortEgress& way) noexcept {
    return way.paths != nullptr && way.paths->bond_members() != 0;
  }
  static unsigned outlets_for(const PortEgress& way) noexcept {
    return is_bond(way) ? way.paths->bond_members() : 1;
  }
  std::span<Outlet> outlets() noexcept { return {outlets_.get(), count_}; }

  // Only for a bond.
  MemberSet members;  // as last seen
  MemberOfBucket member_of{};
  unsigned active = 0;    // the number of active members
  unsigned controls = 0;  // bit per outlet that has an LACP frame

 private:
  unsigned count_;
  std::unique_ptr<Outlet[]> outlets_;
};

}  // namespace sluice::dataplane
