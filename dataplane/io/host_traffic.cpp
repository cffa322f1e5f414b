#include "dataplane/io/host_traffic.hpp"

#include <rte_mbuf.h>
#include <rte_ring.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <utility>

#include "sluice/wire/arp.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {
namespace {

constexpr unsigned kBurst = 64;
constexpr std::size_t kVlanOffset = 12;  // offset of the tag, after the two MAC addresses
constexpr std::uint16_t kVlanMask = 0x0fff;
constexpr std::uint16_t kEtherTypeLldp = 0x88cc;

// Whether a frame passes unchanged between the kernel and a port with a VLAN. Such a frame either
// has its own tag, or is LLDP, which describes the physical link and is never tagged.
bool bypasses_vlan(const rte_mbuf& frame) noexcept {
  if (frame.data_len < sizeof(EthernetHeader)) return false;
  const auto type = load<Big16>(rte_pktmbuf_mtod_offset(&frame, const void*, kVlanOffset)).get();
  return type == kEtherTypeVlan || type == kEtherTypeLldp;
}

bool has_vlan(const rte_mbuf& frame, std::uint16_t vlan) noexcept {
  if (frame.data_len < sizeof(EthernetHeader) + sizeof(VlanHeader)) return false;
  const auto* at = rte_pktmbuf_mtod_offset(&frame, const std::uint8_t*, kVlanOffset);
  return load<Big16>(at).get() == kEtherTypeVlan &&
         (load<Big16>(at + sizeof(Big16)).get() & kVlanMask) == vlan;
}

// Whether this is a multicast frame from the port's own MAC address. An AF_PACKET socket captures
// such frames until its filter is attached, and a switch in hairpin mode reflects them. The kernel
// would conclude that another station uses its IPv6 address, and disable that address.
bool is_own_multicast(const rte_mbuf& frame, const MacAddress& mac) noexcept {
  if (frame.data_len < sizeof(EthernetHeader)) return false;
  const auto ethernet = load<EthernetHeader>(rte_pktmbuf_mtod(&frame, const void*));
  return (ethernet.destination[0] & 1U) != 0 && ethernet.source == mac;
}

// Inserts a VLAN tag: moves the MAC addresses forward, and puts the tag between them and the type.
// Returns false if there is no headroom.
bool push_vlan(rte_mbuf& frame, std::uint16_t vlan) noexcept {
  auto* start = rte_pktmbuf_prepend(&frame, sizeof(VlanHeader));
  if (start == nullptr) return false;
  std::memmove(start, start + sizeof(VlanHeader), kVlanOffset);
  store(start + kVlanOffset, Big16(kEtherTypeVlan));
  store(start + kVlanOffset + sizeof(Big16), Big16(vlan));
  return true;
}

// The kernel's frames can wait in their interface, whereas the router's own replies and probes are
// lost at a full ring, so half of it is kept for those. A port takes only half of the remaining
// room, which leaves some for the next port.
unsigned room_for_kernel(const rte_ring& ring) noexcept {
  const unsigned kept = ::rte_ring_get_capacity(&ring) / 2;
  return std::min((std::max(::rte_ring_free_count(&ring), kept) - kept + 1) / 2, kBurst);
}

}  // namespace

HostTraffic::HostTraffic(HostTrafficOptions options, std::vector<HostInterface> interfaces)
    : options_(std::move(options)), interfaces_(std::move(interfaces)) {}

HostInterface HostTraffic::exchange(std::uint16_t port, HostInterface interface) {
  if (port >= interfaces_.size()) interfaces_.resize(port + std::size_t{1});
  return std::exchange(interfaces_[port], std::move(interface));
}

bool HostTraffic::to_kernel() noexcept {
  bool more = false;
  std::array<void*, kBurst> frames;
  for (const auto* worker : options_.workers) {
    unsigned left = 0;
    const unsigned n =
        ::rte_ring_sc_dequeue_burst(worker->rings.to_host, frames.data(), kBurst, &left);
    for (unsigned i = 0; i < n; ++i)
      to_kernel(*static_cast<rte_mbuf*>(frames[i]));
    ::rte_pktmbuf_free_bulk(reinterpret_cast<rte_mbuf**>(frames.data()), n);
    more = more || left > 0;
  }
  return more;
}

void HostTraffic::to_kernel(rte_mbuf& frame) noexcept {
  const auto port = frame.port < RTE_MAX_ETHPORTS && frame.port < kMaxPorts
                        ? options_.ports->index_of_dpdk_port[frame.port]
                        : kNoPort;
  if (port >= interfaces_.size()) return;
  if (options_.answers_arp_for && answer_arp(port, frame)) return;
  if (is_own_multicast(frame, options_.ports->port[port].mac)) return;
  const auto vlan = options_.ports->port[port].vlan;
  bool taken = false;
  if (vlan == 0) {
    taken = write(port, frame, 0);
  } else if (has_vlan(frame, vlan)) {
    taken = write(port, frame, sizeof(VlanHeader));
  } else {
    taken = bypasses_vlan(frame) && write(port, frame, 0);
  }
  if (!taken) link::add(options_.counters->port[port].to_host_dropped, 1);
}

// Returns false if the frame is not ARP. A program counts as attached once it has the answer, so it
// gets none before the control plane has set the address.
bool HostTraffic::answer_arp(std::uint16_t port, const rte_mbuf& frame) noexcept {
  struct Frame {
    EthernetHeader ethernet;
    ArpPacket arp;
  };
  if (frame.data_len < sizeof(Frame)) return false;
  auto [ethernet, arp] = load<Frame>(rte_pktmbuf_mtod(&frame, const void*));
  if (ethernet.type != Big16(kEtherTypeArp)) return false;
  if (!arp.is_ipv4() || arp.operation != Big16(ArpPacket::kQuestion) ||
      !options_.answers_arp_for(port, IpAddress::v4(arp.target))) {
    return true;
  }
  arp.operation = Big16(ArpPacket::kAnswer);
  std::swap(arp.sender, arp.target);
  ethernet.destination = arp.target_mac = arp.sender_mac;
  ethernet.source = arp.sender_mac = options_.ports->port[port].mac;
  send(port, std::bit_cast<std::array<std::uint8_t, sizeof(Frame)>>(Frame{ethernet, arp}));
  return true;
}

// Writes the frame to the kernel without the `vlan_bytes` after the MAC addresses.
bool HostTraffic::write(std::uint16_t port, const rte_mbuf& frame,
                        std::uint32_t vlan_bytes) noexcept {
  constexpr std::size_t kMaxSegments = 6;
  std::array<HostInterface::Piece, kMaxSegments + 2> pieces;
  const auto* data = rte_pktmbuf_mtod(&frame, const std::uint8_t*);
  if (frame.data_len < sizeof(EthernetHeader)) return false;
  std::size_t count = 0;
  if (vlan_bytes != 0) {
    pieces[count++] = {data, kVlanOffset};
    pieces[count++] = {data + kVlanOffset + vlan_bytes, frame.data_len - kVlanOffset - vlan_bytes};
  } else {
    pieces[count++] = {data, frame.data_len};
  }
  for (const auto* next = frame.next; next != nullptr; next = next->next) {
    if (count == pieces.size()) return false;
    pieces[count++] = {rte_pktmbuf_mtod(next, const void*), next->data_len};
  }
  return interfaces_[port].write({pieces.data(), count});
}

HostTraffic::Taken HostTraffic::from_kernel(std::uint16_t port) noexcept {
  const auto& worker = *options_.workers[options_.ports->kernel_sender[port]];
  const auto& facts = options_.ports->port[port];
  const auto room = room_for_kernel(*worker.rings.transmit);
  std::array<rte_mbuf*, kBurst> frames;
  if (room == 0 || ::rte_pktmbuf_alloc_bulk(options_.mempool, frames.data(), room) != 0)
    return Taken::kNoRoom;
  unsigned n = 0;
  unsigned used = 0;  // frames[0 .. used) were filled from the kernel; the first n of them are sent
  for (; used < room; ++used) {
    auto* frame = frames[used];
    const auto bytes =
        interfaces_[port].read(rte_pktmbuf_mtod(frame, void*), rte_pktmbuf_tailroom(frame));
    if (bytes == 0) break;
    frame->data_len = static_cast<std::uint16_t>(bytes);
    frame->pkt_len = static_cast<std::uint32_t>(bytes);
    frame->port = facts.dpdk_port;
    if (facts.vlan != 0 && !bypasses_vlan(*frame) && !push_vlan(*frame, facts.vlan)) continue;
    std::swap(frames[n++], frames[used]);
  }
  // There is room for all n frames, because this thread is the only producer.
  ::rte_ring_sp_enqueue_bulk(worker.rings.transmit, reinterpret_cast<void**>(frames.data()), n,
                             nullptr);
  if (n > 0) worker.waker->wake();
  ::rte_pktmbuf_free_bulk(frames.data() + n, room - n);
  return used == room ? Taken::kMore : Taken::kAll;
}

void HostTraffic::send(std::uint16_t port, std::span<const std::uint8_t> bytes) noexcept {
  const auto& worker = *options_.workers[options_.ports->kernel_sender[port]];
  const auto& facts = options_.ports->port[port];
  rte_mbuf* frame = ::rte_pktmbuf_alloc(options_.mempool);
  if (frame == nullptr) return;
  std::memcpy(::rte_pktmbuf_append(frame, static_cast<std::uint16_t>(bytes.size())), bytes.data(),
              bytes.size());
  frame->port = facts.dpdk_port;
  const bool ready = facts.vlan == 0 || push_vlan(*frame, facts.vlan);
  if (!ready || ::rte_ring_sp_enqueue(worker.rings.transmit, frame) != 0)
    return ::rte_pktmbuf_free(frame);
  worker.waker->wake();
}

bool HostTraffic::idle() const noexcept {
  for (const auto* worker : options_.workers) {
    if (::rte_ring_empty(worker->rings.to_host) == 0) return false;
  }
  return true;
}

}  // namespace sluice::dataplane
