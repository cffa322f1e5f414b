// What workers do for a local port: they copy frames from and to the programs.
#include <rte_ethdev.h>
#include <sys/socket.h>

#include <algorithm>
#include <bit>
#include <cstring>

#include "dataplane/io/local_port.hpp"
#include "dataplane/io/port_unreachable.hpp"
#include "sluice/cpu/cycles.hpp"
#include "sluice/wire/arp.hpp"

namespace sluice::dataplane {
namespace {

using agent::LocalGreeting;

constexpr std::uint16_t kFragmentOffset = 0x1fff;

struct Headers {
  EthernetHeader ethernet;
  Ipv4Header ip;
  UdpHeader udp;
};

// Whether the frame is for a program that had the address of this one earlier.
bool is_for_earlier(const LocalGreeting& program, const rte_mbuf& frame) noexcept {
  if (frame.data_len < sizeof(Headers)) return false;
  const auto headers = load<Headers>(rte_pktmbuf_mtod(&frame, const std::uint8_t*));
  return headers.ethernet.type == Big16(kEtherTypeIpv4) && headers.ip.version_and_length == 0x45 &&
         headers.ip.protocol == kIpProtocolUdp &&
         !agent::has_port(program, headers.udp.destination_port);
}

}  // namespace

bool may_send(const agent::LocalGreeting& program, const std::uint8_t* frame,
              std::size_t bytes) noexcept {
  if (bytes < sizeof(Headers)) return false;
  const auto headers = load<Headers>(frame);
  if (headers.ethernet.source != program.program_mac) return false;
  if (headers.ethernet.type == Big16(kEtherTypeArp)) {
    static_assert(sizeof(EthernetHeader) + sizeof(ArpPacket) <= sizeof(Headers));
    const auto arp = load<ArpPacket>(frame + sizeof(EthernetHeader));
    return arp.sender_mac == program.program_mac && arp.sender == program.program;
  }
  return headers.ethernet.type == Big16(kEtherTypeIpv4) && headers.ip.version_and_length == 0x45 &&
         headers.ip.protocol == kIpProtocolUdp &&
         (headers.ip.fragment.get() & kFragmentOffset) == 0 &&
         headers.ip.source == program.program && headers.ip.destination == program.router &&
         agent::has_port(program, headers.udp.source_port) &&
         headers.udp.destination_port == program.message_port;
}

std::uint16_t LocalPort::receive(std::uint16_t /*port*/, std::uint16_t /*queue*/, rte_mbuf** frames,
                                 std::uint16_t n, std::uint16_t most, void* self) {
  auto& port = *static_cast<LocalPort*>(self);
  port.receiving_.begin();
  const std::uint64_t attached = port.attached_.load(std::memory_order_acquire);
  // The next call begins behind the last program, so that no program can prevent the others from
  // sending.
  const unsigned first = port.next_;
  for (std::uint64_t left = std::rotr(attached, static_cast<int>(first)); left != 0 && n < most;
       left &= left - 1) {
    const unsigned number = (first + static_cast<unsigned>(std::countr_zero(left))) % kMostPrograms;
    const auto room = static_cast<std::uint16_t>(most - n);
    n = static_cast<std::uint16_t>(n + port.receive_from(port.programs_[number], frames + n, room));
    port.next_ = (number + 1) % kMostPrograms;
  }
  for (; n < most; ++port.answers_taken_) {
    auto& place = port.answers_[port.answers_taken_ % port.answers_.size()];
    // Pairs with the release store in refuse().
    rte_mbuf* answer = place.load(std::memory_order_acquire);
    if (answer == nullptr) [[likely]]
      break;
    frames[n++] = answer;
    place.store(nullptr, std::memory_order_release);
  }
  port.receiving_.end();
  return n;
}

std::uint16_t LocalPort::receive_from(Program& program, rte_mbuf** frames,
                                      std::uint16_t most) noexcept {
  std::uint16_t n = 0;
  std::uint16_t looked = 0;
  for (; looked < most; ++looked) {
    const auto frame = program.from.next();
    if (!frame) break;
    program.from.prefetch_next(frame->size());
    rte_mbuf* copy = ::rte_pktmbuf_alloc(options_.pool);
    if (copy == nullptr) continue;  // as if it had been lost
    auto* data = rte_pktmbuf_mtod(copy, std::uint8_t*);
    const std::size_t bytes = std::min<std::size_t>(frame->size(), rte_pktmbuf_tailroom(copy));
    std::memcpy(data, frame->data(), bytes);
    if (bytes != frame->size() || !may_send(program.greeting, data, bytes)) {
      ::rte_pktmbuf_free(copy);
      continue;
    }
    copy->data_len = static_cast<std::uint16_t>(bytes);
    copy->pkt_len = static_cast<std::uint32_t>(bytes);
    copy->port = options_.dpdk_port;
    frames[n++] = copy;
  }
  if (looked != 0) program.from.release();
  // The thread lets it go, and it can attach again.
  if (program.from.is_broken()) [[unlikely]]
    ::shutdown(program.connection_fd, SHUT_RDWR);
  return n;
}

std::uint16_t LocalPort::transmit(std::uint16_t /*port*/, std::uint16_t /*queue*/,
                                  rte_mbuf** frames, std::uint16_t n, void* self) {
  auto& port = *static_cast<LocalPort*>(self);
  port.sending_.begin();
  const std::uint64_t reachable = port.reachable_.load(std::memory_order_acquire);
  std::uint64_t reached = 0;
  for (std::uint16_t i = 0; i < n; ++i) {
    const std::uint64_t receivers = port.receivers_of(*frames[i], reachable);
    reached |= receivers;
    if (receivers == 0) [[unlikely]]
      port.refuse(*frames[i]);
    for (std::uint64_t left = receivers; left != 0; left &= left - 1)
      port.copy_to(port.programs_[static_cast<std::size_t>(std::countr_zero(left))], *frames[i]);
  }
  for (; reached != 0; reached &= reached - 1) {
    Program& program = port.programs_[static_cast<std::size_t>(std::countr_zero(reached))];
    // A sleeping program must be woken; a busy one checks its ring by itself. This never blocks,
    // whatever the program does to its end of the connection.
    if (program.to.hand_over())
      (void)!::send(program.connection_fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
  }
  port.sending_.end();
  return n;  // the null device frees them
}

std::uint64_t LocalPort::receivers_of(const rte_mbuf& frame,
                                      std::uint64_t reachable) const noexcept {
  const MacAddress to =
      load<EthernetHeader>(rte_pktmbuf_mtod(&frame, const std::uint8_t*)).destination;
  if ((to[0] & 1) != 0) return reachable;
  const bool is_program = std::equal(to.begin(), to.end() - 1, agent::kFirstProgramMac.begin());
  if (!is_program || to[5] >= kMostPrograms) return 0;
  const std::uint64_t program = reachable & std::uint64_t{1} << to[5];
  return program != 0 && is_for_earlier(programs_[to[5]].greeting, frame) ? 0 : program;
}

void LocalPort::refuse(const rte_mbuf& frame) noexcept {
  auto& place = answers_[answers_added_ % answers_.size()];
  // Pairs with the release store in receive().
  if (place.load(std::memory_order_acquire) != nullptr) return;
  const auto program = [&] {
    return load<EthernetHeader>(rte_pktmbuf_mtod(&frame, const void*)).destination.back();
  };
  if (!refusals_.allow(cpu::cycles(), program)) return;
  const auto answer =
      port_unreachable({rte_pktmbuf_mtod(&frame, const std::uint8_t*), frame.data_len});
  rte_mbuf* copy = answer ? ::rte_pktmbuf_alloc(options_.pool) : nullptr;
  if (copy == nullptr) return;
  std::memcpy(rte_pktmbuf_mtod(copy, std::uint8_t*), answer->data(), answer->size());
  copy->data_len = static_cast<std::uint16_t>(answer->size());
  copy->pkt_len = static_cast<std::uint32_t>(answer->size());
  copy->port = options_.dpdk_port;
  place.store(copy, std::memory_order_release);
  ++answers_added_;
}

void LocalPort::copy_to(Program& program, const rte_mbuf& frame) noexcept {
  std::byte* place = frame.pkt_len <= program.to.most_bytes() ? program.to.next() : nullptr;
  if (place == nullptr) {
    lost_.store(lost_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    return;
  }
  program.to.prepare_following(frame.pkt_len);
  for (const rte_mbuf* part = &frame; part != nullptr; part = part->next) {
    std::memcpy(place, rte_pktmbuf_mtod(part, const std::byte*), part->data_len);
    place += part->data_len;
  }
  program.to.add(frame.pkt_len);
}

}  // namespace sluice::dataplane
