#include "dataplane/io/bond_member.hpp"

#include <fmt/format.h>
#include <net/if.h>
#include <rte_alarm.h>
#include <rte_eal.h>
#include <rte_eth_bond.h>
#include <rte_eth_bond_8023ad.h>
#include <rte_ethdev.h>
#include <rte_malloc.h>
#include <rte_version.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>

#include <array>
#include <utility>

#include "dataplane/io/device.hpp"
#include "dataplane/io/device_plan.hpp"
#include "dataplane/io/wires.hpp"

namespace sluice::dataplane {
namespace {

constexpr unsigned kHeardFrames = 16;

#if RTE_VERSION >= RTE_VERSION_NUM(23, 11, 0, 0)
// The functions count as experimental since they were renamed.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
int add_member(std::uint16_t bond, std::uint16_t member) {
  return ::rte_eth_bond_member_add(bond, member);
}
int remove_member(std::uint16_t bond, std::uint16_t member) {
  return ::rte_eth_bond_member_remove(bond, member);
}
#pragma GCC diagnostic pop
#else
int add_member(std::uint16_t bond, std::uint16_t member) {
  return ::rte_eth_bond_slave_add(bond, member);
}
int remove_member(std::uint16_t bond, std::uint16_t member) {
  return ::rte_eth_bond_slave_remove(bond, member);
}
#endif

std::string heard_ring_name(std::uint16_t member) {
  return fmt::format("lacp-{}", member);
}

MacAddress present_mac(std::uint16_t port) noexcept {
  rte_ether_addr address{};
  ::rte_eth_macaddr_get(port, &address);
  return load<MacAddress>(address.addr_bytes);
}

std::unexpected<Error> member_failed(std::string what) {
  return fail(ErrorCode::kUnavailable, std::move(what), ErrorSource::kDataplane);
}

}  // namespace

BondMember::BondMember(std::string device, std::uint16_t id)
    : device_(std::move(device)), id_(id), mac_(present_mac(id)) {
  rte_eth_dev_info info{};
  const auto parsed = parse_device(device_);
  if (!parsed || ::rte_eth_dev_info_get(id_, &info) != 0) return;
  driver_ = info.driver_name == nullptr ? "" : info.driver_name;
  // The bonding driver waits for the interrupt of a card that claims to have one, which ixgbe holds
  // back for 4 s, and e1000 may never raise. It polls the others. DPDK has no function for this.
  if (parsed->is_pci())
    *const_cast<std::uint32_t*>(info.dev_flags) &= ~std::uint32_t{RTE_ETH_DEV_INTR_LSC};
  // The interface of a TAP device is the other end of its cable.
  if (!parsed->is_pci() && parsed->driver->interface_argument.empty()) return;
  std::array<char, IF_NAMESIZE> name{};
  if (::if_indextoname(info.if_index, name.data()) == nullptr) return;
  interface_ = name.data();
  interface_index_ = info.if_index;
  if (!parsed->is_pci()) shared_.emplace(interface_, interface_index_);
}

BondMember::~BondMember() {
  leave();
  offload_.reset();
  resets_.reset();
  ::rte_eth_dev_stop(id_);
  ::rte_eth_dev_close(id_);
  if (heard_ == nullptr) return;
  while (rte_mbuf* frame = take_lacp_frame())
    ::rte_pktmbuf_free(frame);
  ::rte_ring_free(heard_);
}

Status BondMember::join(std::uint16_t bond, std::uint64_t node_bytes) {
  if (auto ok = check_node(node_bytes); !ok) return ok;
  heard_ = ::rte_ring_create(heard_ring_name(id_).c_str(), kHeardFrames, SOCKET_ID_ANY,
                             RING_F_SP_ENQ | RING_F_SC_DEQ);
  if (heard_ == nullptr)
    return fail(ErrorCode::kExhausted, "no memory for a ring; raise dataplane.memory-mb");
  silence_kernel();
  resets_.emplace(id_, misses_resets(driver_));
  if (add_member(bond, id_) != 0)
    return member_failed("cannot join the bond; see DPDK's messages in the log");
  bond_ = bond;
  return {};
}

// The bonding driver takes no memory from another node, and may abort the process instead.
Status BondMember::check_node(std::uint64_t bytes) const {
  const int node = ::rte_eth_dev_socket_id(id_);
  if (node < 0 || ::rte_eal_has_hugepages() == 0) return {};  // any memory will do
  void* room = ::rte_malloc_socket(nullptr, bytes, 0, node);
  const bool has_room = room != nullptr;
  ::rte_free(room);
  if (has_room) return {};
  return fail(ErrorCode::kExhausted,
              fmt::format("a NIC of the bond needs {} MiB of huge pages on NUMA node {}; reserve "
                          "them with: sluice setup",
                          bytes >> 20, node),
              ErrorSource::kDataplane);
}

// The kernel would answer ARP with the member's own address. And where that is the bond's, each
// frame of the kernel, such as an IPv6 solicitation, would draw the bond's frames to this member.
void BondMember::silence_kernel() {
  if (interface_index_ == 0) return;
  for (const int socket : Wire{WireKind::kSockets, interface_, -1}.descriptors())
    ::setsockopt(socket, SOL_SOCKET, SO_MARK, &kDataplaneMark, sizeof kDataplaneMark);
  if (auto ok = filter_.set(interface_index_, {.everything = true}); !ok) {
    spdlog::warn(
        "event=kernel_filter_failed interface={} error={:?} effect=\"frames of the kernel may "
        "mislead switches and neighbours\"",
        interface_, ok.error().message());
  }
}

Status BondMember::start(const MacAddress& bond_mac) {
  auto ok = accept(bond_mac);
  refuses_address_ = !ok;
  if (ok) look_later();
  return ok;
}

// Not all releases of the driver give the bond's address to the members, and none notices a
// refusal. An interface that the kernel has keeps its own.
Status BondMember::accept(const MacAddress& bond_mac) {
  auto address = load<rte_ether_addr>(bond_mac.data());
  if (!shared_) {
    // ixgbe's virtual functions pass their host's refusal on only for a further address.
    const bool can_set = driver_ != "net_ixgbe_vf";
    if (mac_ == bond_mac || (can_set && ::rte_eth_dev_default_mac_addr_set(id_, &address) == 0) ||
        ::rte_eth_dev_mac_addr_add(id_, &address, 0) == 0) {
      return {};
    }
  }
  // Linux tells an untrusted virtual function that it gets all frames, and gives it none of them.
  const bool is_function = is_virtual_function(driver_);
  if (!is_function && ::rte_eth_promiscuous_enable(id_) == 0) return {};
  return member_failed(
      fmt::format("does not accept the bond's MAC address {}; {}", to_string(bond_mac),
                  is_function ? "trust it on its host: ip link set dev <card> vf <n> trust on"
                              : "see DPDK's messages in the log"));
}

void BondMember::stop() noexcept {
  nic_.reset();
  ::rte_eal_alarm_cancel(on_alarm, this);
}

void BondMember::leave() noexcept {
  stop();
  if (const auto bond = std::exchange(bond_, std::nullopt)) remove_member(*bond, id_);
}

void BondMember::look_later() noexcept {
  constexpr std::uint64_t kUsPerMs = 1000;
  ::rte_eal_alarm_set(kBondDriverTurnMs * kUsPerMs, on_alarm, this);
}

// Runs on the thread on which the bonding driver polls the link, because drivers such as e1000
// report a lost link if two threads ask at once.
void BondMember::on_alarm(void* member) {
  static_cast<BondMember*>(member)->look();
  static_cast<BondMember*>(member)->look_later();
}

void BondMember::look() noexcept {
  // The driver answers only for members that have a link.
  if (::rte_eth_bond_8023ad_ext_collect_get(bond_.value_or(RTE_MAX_ETHPORTS), id_) < 0) {
    speed_mbps_.store(kNoLink, std::memory_order_relaxed);
  } else if (speed_mbps_.load(std::memory_order_relaxed) == kNoLink) {
    rte_eth_link link{};
    const bool known =
        ::rte_eth_link_get_nowait(id_, &link) == 0 && link.link_speed != RTE_ETH_SPEED_NUM_UNKNOWN;
    speed_mbps_.store(known ? link.link_speed : 0, std::memory_order_relaxed);
  }
  // When another member comes or goes, the driver may write the bond's address to the kernel's
  // interface, where it would outlast a crash.
  const bool had_own_mac = std::exchange(has_own_mac_, present_mac(id_) == mac_);
  if (!shared_ || has_own_mac_ || !had_own_mac) return;
  auto own = load<rte_ether_addr>(mac_.data());
  ::rte_eth_dev_default_mac_addr_set(id_, &own);
}

std::optional<std::uint32_t> BondMember::link_mbps(int control) {
  const std::uint32_t speed = speed_mbps_.load(std::memory_order_relaxed);
  // AF_PACKET of DPDK 22.11 always has a link.
  const bool up = (!shared_ || shared_->runs(control)) && speed != kNoLink;
  if (resets_) resets_->note_link(up);
  return up && why_dead() == nullptr ? std::optional(speed) : std::nullopt;
}

const char* BondMember::why_dead() const noexcept {
  if (refuses_address_) return "it does not accept the bond's MAC address";
  if (shared_ && shared_->is_gone()) return "its interface is gone";
  return resets_ && resets_->happened() ? "it was reset" : nullptr;
}

// Runs on DPDK's thread. The driver passes no context, so the ring is found by its name.
void BondMember::on_lacp_frame(std::uint16_t member, rte_mbuf* frame) {
  rte_ring* ring = ::rte_ring_lookup(heard_ring_name(member).c_str());
  if (ring == nullptr || ::rte_ring_sp_enqueue(ring, frame) != 0) ::rte_pktmbuf_free(frame);
}

rte_mbuf* BondMember::take_lacp_frame() noexcept {
  void* frame = nullptr;
  return ::rte_ring_sc_dequeue(heard_, &frame) == 0 ? static_cast<rte_mbuf*>(frame) : nullptr;
}

}  // namespace sluice::dataplane
