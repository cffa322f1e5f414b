// One device of a bond: its place in DPDK's bonding driver, its address, and its link. A member can
// join and leave while the others carry frames. Joining, starting and leaving can take seconds;
// each member belongs to one thread at a time, and DPDK's own thread looks at its link.
#pragma once

#include <rte_mbuf.h>
#include <rte_ring.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "dataplane/io/card/nic.hpp"
#include "dataplane/io/card/reset_watch.hpp"
#include "dataplane/io/interface_watch.hpp"
#include "dataplane/io/kernel_filter.hpp"
#include "dataplane/io/packet/offload.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

// How often DPDK's thread passes on LACP frames, and polls the members' links.
inline constexpr std::uint32_t kBondDriverTurnMs = 20;

class BondMember {
 public:
  // `id`: the DPDK port of the device, not configured. The member closes it.
  BondMember(std::string device, std::uint16_t id);
  ~BondMember();  // no worker may use it any more
  BondMember(const BondMember&) = delete;
  BondMember& operator=(const BondMember&) = delete;

  // `bond`: its DPDK port. `node_bytes`: what the driver will take on the member's NUMA node.
  Status join(std::uint16_t bond, std::uint64_t node_bytes);
  // Call this when the bond runs. After a failure the member is dead.
  Status start(const MacAddress& bond_mac);
  // Takes over the control path of the started device, until stop().
  void attach(std::unique_ptr<Nic> control) noexcept { nic_ = std::move(control); }
  // Keeps the offload of an AF_PACKET device. Pass null before the bond is closed.
  void set_offload(std::unique_ptr<PacketOffload> offload) noexcept {
    offload_ = std::move(offload);
  }
  Nic* nic() const noexcept { return nic_.get(); }
  // Call this before the bond is stopped.
  void stop() noexcept;
  // Workers may still use the member until they have finished their present burst.
  void leave() noexcept;
  // Call this instead of leave() if the bond was closed.
  void forget_bond() noexcept { bond_.reset(); }

  // The speed of its link, 0 if that is unknown; nullopt without a link.
  std::optional<std::uint32_t> link_mbps(int control);
  // Why it is of no use until it is closed and opened again; null if it is not.
  const char* why_dead() const noexcept;
  // The next LACP frame that it has received, which the caller frees; null if there is none.
  rte_mbuf* take_lacp_frame() noexcept;
  // For the driver's slowrx_cb.
  static void on_lacp_frame(std::uint16_t member, rte_mbuf* frame);

  const std::string& device() const noexcept { return device_; }
  const std::string& driver() const noexcept { return driver_; }
  std::uint16_t id() const noexcept { return id_; }
  const MacAddress& mac() const noexcept { return mac_; }  // its own
  // Its interface in the kernel, which a filter keeps quiet; empty and 0 if there is none.
  const std::string& interface() const noexcept { return interface_; }
  unsigned interface_index() const noexcept { return interface_index_; }

 private:
  static constexpr std::uint32_t kNoLink = UINT32_MAX;

  Status check_node(std::uint64_t bytes) const;
  void silence_kernel();
  Status accept(const MacAddress& bond_mac);
  void look_later() noexcept;
  static void on_alarm(void* member);
  void look() noexcept;

  std::string device_;
  std::uint16_t id_;
  std::optional<std::uint16_t> bond_;
  std::string driver_;
  MacAddress mac_{};
  std::string interface_;
  unsigned interface_index_ = 0;
  std::optional<InterfaceWatch> shared_;  // if the frames go through that interface
  KernelFilter filter_;
  std::optional<ResetWatch> resets_;
  std::unique_ptr<PacketOffload> offload_;
  std::unique_ptr<Nic> nic_;
  rte_ring* heard_ = nullptr;  // LACP frames, from DPDK's thread
  bool refuses_address_ = false;
  // Written by DPDK's thread. Relaxed: no other data depends on it.
  std::atomic<std::uint32_t> speed_mbps_{kNoLink};
  bool has_own_mac_ = true;  // DPDK's thread only
};

}  // namespace sluice::dataplane
