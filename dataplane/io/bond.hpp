// Several devices as one DPDK port. DPDK's bonding driver configures the members and collects their
// frames; workers send to the members themselves (pipeline/egress_bond.cpp). BondControl tells both
// which members to use. Active-backup runs in the driver's mode for LACP, too: in its own mode,
// the driver would not empty the queues of the other members, and deliver old frames at a failover.
// One thread at a time, except admit().
#pragma once

#include <rte_ethdev.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "dataplane/io/bond_control.hpp"
#include "dataplane/io/bond_member.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/pipeline/transmit_paths.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class Bond {
 public:
  // The longest time between two calls of turn().
  static constexpr std::uint64_t kTurnNs = 100 * kNsPerMs;
  // By position in ports[].members; null: the bond does without it.
  using Members = std::vector<std::unique_ptr<BondMember>>;

  // At least one member must be there. `pools` and `paths` must outlive the bond.
  static Result<std::unique_ptr<Bond>> create(const config::Port& wanted, Members members,
                                              std::size_t workers, const Mempools& pools,
                                              TransmitPaths& paths);
  ~Bond();
  Bond(const Bond&) = delete;
  Bond& operator=(const Bond&) = delete;

  std::uint16_t id() const noexcept { return id_.value_or(RTE_MAX_ETHPORTS); }  // DPDK's
  const Members& members() const noexcept { return members_; }
  std::vector<std::uint16_t> member_ids() const;  // of those that are there
  // Adds to what the driver reports about the bond that which it does not pass on from the members.
  void describe(rte_eth_dev_info& info) const;
  // Call this when DPDK has started the port, and it accepts multicast frames. `mac`: the port's.
  Status start(const MacAddress& mac);
  // Call this before DPDK stops the port.
  void stop() noexcept;

  // Starts a member in the running bond, while another thread may call turn(). It carries no frames
  // until exchange() has put it in its place.
  Status admit(BondMember& member) const;
  // Either may be null. Another member must stay.
  std::unique_ptr<BondMember> exchange(std::size_t position, std::unique_ptr<BondMember> member);

  // Follows the members' links, and speaks LACP. Returns whether switches must be told where the
  // bond's MAC address is. `control`: see interface_request.hpp. A disabled bond uses no link.
  bool turn(int control, bool enabled, std::uint64_t now_ns);
  // See BondControl::set_stalled(). Takes effect in the next turn.
  void set_stalled(std::size_t position, bool stalled) noexcept {
    if (control_) control_->set_stalled(position, stalled);
  }
  bool has_link(std::size_t position) const noexcept {
    return control_ && control_->has_link(position);
  }
  bool is_active(std::size_t position) const noexcept {
    return places_[position].info.state == link::BondState::kActive;
  }
  // Takes the members' latest counters. Call this at least every second.
  void count(std::uint64_t now_ns);
  bool is_up() const noexcept;
  std::uint32_t speed_mbps() const noexcept;  // of the active members together
  void publish(std::uint16_t port, link::StatusRegion& status) const noexcept;

 private:
  struct Place {
    link::BondMemberInfo info{.state = link::BondState::kDown};
    std::uint64_t received = 0;  // this and `losses` as of the last count
    Losses losses;
    std::uint64_t counted_ns = 0;
  };

  Bond(const config::Port& wanted, Members members, std::size_t workers, const Mempools& pools,
       TransmitPaths& paths);
  Status make_device();
  void tell_workers();
  void listen(std::size_t position, int control, bool enabled, std::uint64_t now_ns);
  void obey(std::size_t position, std::uint64_t now_ns);
  bool report(std::size_t position);

  config::Port wanted_;  // at the start
  Members members_;
  std::vector<Place> places_;
  TransmitPaths& paths_;
  std::size_t workers_;
  std::uint64_t node_bytes_;  // for each member
  rte_mempool* pool_;         // near the first member
  std::string name_;          // of the device
  std::optional<std::uint16_t> id_;
  MacAddress mac_{};
  std::unique_ptr<BondControl> control_;  // from start() on
};

// Writes a member to its entry of `status`, which it finds by port and position.
void publish_member(const link::BondMemberInfo& member, link::StatusRegion& status) noexcept;

}  // namespace sluice::dataplane
