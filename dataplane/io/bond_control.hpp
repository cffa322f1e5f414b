// Decides which members of a bond carry frames: with LACP (IEEE 802.1AX), those on which one
// partner agrees; otherwise one member with a link, until it loses it. The state machines of DPDK's
// driver are not used, because they cannot ask for the fast rate, use members of different partners
// at once, and change the bond's identity when a member fails. No DPDK, no clock; one thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "config/config.hpp"
#include "dataplane/io/bond_frames.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class BondControl {
 public:
  // `system`: the bond's MAC address.
  BondControl(const config::Port& port, const MacAddress& system);

  // What has happened to a member, by its position in ports[].members. Call decide() afterwards.
  void set_link(std::size_t member, bool up, std::uint64_t now_ns) noexcept;
  void receive(std::size_t member, const Lacpdu& pdu, std::uint64_t now_ns) noexcept;
  // A member that receives many frames is not given up at the fast rate's timeout: the partner
  // evidently uses it, and its LACP frames share a queue that may overflow.
  void set_flooded(std::size_t member, bool flooded) noexcept {
    members_[member].flooded = flooded;
  }
  // A member whose transmitter has stalled is down, unless it is usable and none can replace it.
  void set_stalled(std::size_t member, bool stalled) noexcept {
    members_[member].stalled = stalled;
  }

  // Returns true if frames now reach the network at another place: through another active member,
  // or through another partner.
  bool decide(std::uint64_t now_ns) noexcept;

  link::BondState state(std::size_t member) const noexcept { return members_[member].state; }
  bool has_link(std::size_t member) const noexcept { return members_[member].link; }
  // A member may have to accept frames before it sends any (kActive).
  bool collects(std::size_t member) const noexcept;
  const std::optional<LacpEnd>& partner(std::size_t member) const noexcept {
    return members_[member].partner;
  }

  // Returns the frame that the member has to send now, until sent() is called.
  std::optional<Lacpdu> due(std::size_t member, std::uint64_t now_ns) const noexcept;
  void sent(std::size_t member, std::uint64_t now_ns) noexcept;

 private:
  struct Member {
    LacpEnd actor;
    link::BondState state = link::BondState::kDown;
    bool link = false;
    bool flooded = false;
    bool stalled = false;
    std::uint64_t link_since_ns = 0;
    std::optional<LacpEnd> partner;
    std::uint64_t heard_ns = 0;
    // The standard's state EXPIRED: for a short timeout, frames still name a partner that has
    // fallen silent, and ask it to answer.
    std::optional<LacpEnd> overdue;
    std::uint64_t overdue_since_ns = 0;
    bool known = false;     // the partner has named this member as its own partner
    bool given_up = false;  // the partner was chosen, and has not let the member carry frames
    bool news = false;      // the partner must be told something
    std::array<std::optional<std::uint64_t>, 3> sent_ns;  // the newest first
  };

  bool choose_active() noexcept;
  void leave_stalled() noexcept;
  void forget_silent(std::uint64_t now_ns) noexcept;
  std::optional<LacpPort> group_of(const Member& member) const noexcept;
  void give_up_group() noexcept;
  void choose_group(std::uint64_t now_ns) noexcept;
  void follow_partner(Member& member, std::uint64_t now_ns) noexcept;

  bool lacp_;
  std::uint8_t own_state_;  // the bits of the actors' state that never change
  std::vector<Member> members_;
  std::optional<LacpPort> group_;      // the partner that is chosen
  std::optional<LacpPort> carrier_;    // the partner that has active members
  std::uint64_t trying_since_ns_ = 0;  // since then the chosen partner has had no active member
};

}  // namespace sluice::dataplane
