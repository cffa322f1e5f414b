#include "dataplane/io/packet/offload.hpp"

#include <fmt/format.h>
#include <linux/if_packet.h>
#include <rte_malloc.h>
#include <rte_mbuf_dyn.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "dataplane/io/device.hpp"
#include "dataplane/io/packet/driver_sockets.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {
namespace {

// A limit, not an allocation: for a longest frame in each slot of DPDK's ring.
constexpr int kWholeFramesBytes = 32 << 20;

bool is_slow_protocol(const rte_mbuf& frame) noexcept {
  return frame.data_len >= sizeof(EthernetHeader) &&
         load<EthernetHeader>(first_segment(frame).data()).type.get() == RTE_ETHER_TYPE_SLOW;
}

bool set_option(int socket, int level, int option, int value) noexcept {
  return ::setsockopt(socket, level, option, &value, sizeof value) == 0;
}

bool copy_option(int from, int to, int level, int option) noexcept {
  int value = 0;
  socklen_t bytes = sizeof value;
  return ::getsockopt(from, level, option, &value, &bytes) == 0 &&
         (value == 0 || set_option(to, level, option, value));
}

// Returns the number of frames that have found the socket's ring full since the previous call.
std::uint64_t take_overflows(int socket) noexcept {
  tpacket_stats stats{};
  socklen_t bytes = sizeof stats;
  return ::getsockopt(socket, SOL_PACKET, PACKET_STATISTICS, &stats, &bytes) == 0 ? stats.tp_drops
                                                                                  : 0;
}

std::unexpected<Error> socket_failed() {
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot set up a packet socket: {}", std::strerror(errno)));
}

// Returns false if there is no such counter.
bool set_extended(DriverCounters& counters, std::string_view name, std::uint64_t value) {
  auto& all = counters.extended;
  const auto found =
      std::ranges::find_if(all, [name](const auto& one) { return one.name.get() == name; });
  if (found != all.end()) found->value = value;
  return found != all.end();
}

void put_extended(DriverCounters& counters, std::string_view name, std::uint64_t value) {
  if (set_extended(counters, name, value)) return;
  counters.extended.push_back({.name = {}, .value = value});
  counters.extended.back().name.set(name);
}

// The counter appears when it is no longer 0.
void add_extended(DriverCounters& counters, std::string_view name, std::uint64_t value) {
  if (value != 0) put_extended(counters, name, value);
}

}  // namespace

Result<std::unique_ptr<PacketOffload>> PacketOffload::create(std::uint16_t dpdk_port,
                                                             const std::string& device,
                                                             std::shared_ptr<OffloadPeers> peers) {
  const auto parsed = parse_device(device);
  rte_eth_dev_info info{};
  if (!parsed || ::rte_eth_dev_info_get(dpdk_port, &info) != 0)
    return fail(ErrorCode::kUnavailable, "cannot read the capabilities of the device");
  const auto given = parsed->argument("framesz");
  const std::size_t slot_bytes =
      given ? std::strtoul(given->c_str(), nullptr, 10) : JoinedDatagrams::kUsualSlotBytes;
  std::unique_ptr<PacketOffload> made(new PacketOffload(dpdk_port, std::move(peers)));
  const auto sockets = claim_driver_sockets(info.if_index, info.max_rx_queues);
  if (sockets.size() != info.max_rx_queues)
    return fail(ErrorCode::kUnsupported, "the driver's sockets were not found");
  Status ok;
  for (std::uint16_t queue = 0; ok && queue < info.nb_rx_queues; ++queue)
    ok = made->add_receiver(sockets[queue], slot_bytes);
  for (std::uint16_t queue = 0; ok && queue < info.nb_tx_queues; ++queue)
    ok = made->add_sender(sockets.front(), info.if_index);
  if (!ok) return std::unexpected(ok.error());
  // A worker may already poll a bond's new member, so a hook cannot be taken back. If DPDK has no
  // memory for one, that queue works as the plain driver does.
  for (std::uint16_t queue = 0; queue < info.nb_rx_queues; ++queue)
    made->hooks_.emplace_back(dpdk_port, queue, receive, &made->receivers_[queue]);
  for (std::uint16_t queue = 0; queue < info.nb_tx_queues; ++queue) {
    auto& own = made->transmitters_.emplace_back(Transmitter{made->senders_[queue], made->tap_});
    own.callback = ::rte_eth_add_tx_callback(dpdk_port, queue, transmit, &own);
  }
  return made;
}

PacketOffload::~PacketOffload() {
  for (std::uint16_t queue = 0; const Transmitter& own : transmitters_) {
    if (::rte_eth_remove_tx_callback(dpdk_port_, queue++, own.callback) == 0)
      ::rte_free(const_cast<rte_eth_rxtx_callback*>(own.callback));
  }
}

Status PacketOffload::add_receiver(int socket, std::size_t slot_bytes) {
  if (!set_option(socket, SOL_PACKET, PACKET_COPY_THRESH, 1)) return socket_failed();
  // In a user namespace, net.core.rmem_max is the limit.
  for (const int option : {SO_RCVBUF, SO_RCVBUFFORCE})
    set_option(socket, SOL_SOCKET, option, kWholeFramesBytes);
  receivers_.emplace_back(socket, slot_bytes, *peers_);
  receive_sockets_.push_back(socket);
  take_overflows(socket);  // Frames from before the port's start are not its losses.
  return {};
}

// The driver's socket cannot get PACKET_VNET_HDR, because it already has its rings. The new socket
// stays unbound, so it receives nothing and is not handed to a replacement dataplane (wires.hpp).
Status PacketOffload::add_sender(int drivers, unsigned ifindex) {
  static constexpr rte_mbuf_dynflag kSent{"sluice_packet_sent", 0};
  const int bit = ::rte_mbuf_dynflag_register(&kSent);
  if (bit < 0)
    return fail(ErrorCode::kExhausted, "DPDK has no memory left; raise dataplane.memory-mb");
  UniqueFd socket(::socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
  if (!socket || !set_option(socket.get(), SOL_PACKET, PACKET_VNET_HDR, 1) ||
      !copy_option(drivers, socket.get(), SOL_PACKET, PACKET_QDISC_BYPASS) ||
      !copy_option(drivers, socket.get(), SOL_SOCKET, SO_MARK)) {
    return socket_failed();
  }
  const PacketSender::Options options{.ifindex = ifindex, .sent_flag = std::uint64_t{1} << bit};
  senders_.emplace_back(std::move(socket), *peers_, options);
  return {};
}

std::uint16_t PacketOffload::receive(std::uint16_t /*port*/, std::uint16_t /*queue*/,
                                     rte_mbuf** frames, std::uint16_t n, std::uint16_t capacity,
                                     void* receiver) {
  auto& own = *static_cast<Receiver*>(receiver);
  for (const rte_mbuf* frame : std::span(frames, n))
    own.peers.learn(first_segment(*frame));
  return own.splitter.pass(frames, n, capacity);
}

// A callback cannot report frames as sent, so it replaces them with null pointers, which the egress
// stage counts. The bonding driver would repeat its own marker responses, so frames of that type go
// through the driver.
std::uint16_t PacketOffload::transmit(std::uint16_t port, std::uint16_t queue, rte_mbuf** frames,
                                      std::uint16_t n, void* transmitter) {
  const auto& own = *static_cast<Transmitter*>(transmitter);
  // Pairs with the release store in CaptureHooks::attach().
  if (const TransmitTap* tap = own.tap.load(std::memory_order_acquire))
    tap->function(port, queue, frames, n, tap->context);
  if (n == 1 && is_slow_protocol(*frames[0])) return n;
  std::fill_n(frames, own.sender.transmit(frames, n), nullptr);
  return 0;
}

void PacketOffload::amend(DriverCounters& counters) const {
  using Sent = PacketSender::Counters;
  const auto total = [&](std::uint64_t Sent::* field) {
    std::uint64_t sum = 0;
    for (const PacketSender& sender : senders_)
      sum += link::read(sender.counters().*field);
    return sum;
  };
  counters.sent += total(&Sent::frames);
  counters.losses.unsent += total(&Sent::errors);
  for (const Receiver& receiver : receivers_)
    counters.losses.frames += receiver.splitter.lost();
  for (const int socket : receive_sockets_)
    overflows_ += take_overflows(socket);
  counters.losses.frames += overflows_;
  // The presence of this counter tells a load test that overflows are counted.
  put_extended(counters, "rx_ring_overflows", overflows_);
  set_extended(counters, "tx_good_packets", total(&Sent::frames));
  set_extended(counters, "tx_good_bytes", total(&Sent::bytes));
  set_extended(counters, "tx_errors", total(&Sent::errors));
  for (std::size_t queue = 0; queue < senders_.size(); ++queue) {
    const Sent& sent = senders_[queue].counters();
    set_extended(counters, fmt::format("tx_q{}_packets", queue), link::read(sent.frames));
    set_extended(counters, fmt::format("tx_q{}_bytes", queue), link::read(sent.bytes));
  }
  add_extended(counters, "tx_gso_packets", total(&Sent::joined_packets));
  add_extended(counters, "tx_gso_segments", total(&Sent::joined_frames));
  add_extended(counters, "tx_gso_rejected", total(&Sent::rejected_packets));
}

}  // namespace sluice::dataplane
