#include "dataplane/io/packet/sender.hpp"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>

#include "sluice/link/status.hpp"

namespace sluice::dataplane {

std::uint16_t PacketSender::transmit(rte_mbuf** frames, std::uint16_t n) noexcept {
  unsigned done = 0;
  for (unsigned taken = kMost; taken == kMost && done < n; done += taken)
    taken = transmit_some(frames + done, std::min<unsigned>(n - done, kMost));
  return static_cast<std::uint16_t>(done);
}

// The caller keeps everything from the first unsent frame on. Later frames may already have left in
// an earlier packet, so they are marked, and are skipped when the caller offers them again.
unsigned PacketSender::transmit_some(rte_mbuf** frames, unsigned n) noexcept {
  std::uint64_t unsent = 0;
  for (unsigned i = 0; i < n; ++i) {
    if ((frames[i]->ol_flags & options_.sent_flag) != 0) continue;
    if (frames[i]->nb_segs <= kMostSegments && frames[i]->data_len >= sizeof(EthernetHeader)) {
      unsent |= std::uint64_t{1} << i;
    } else {
      link::add(counters_.errors, 1);
    }
  }
  unsent = send(frames, unsent);
  const unsigned taken = std::min<unsigned>(n, std::countr_zero(unsent));
  for (unsigned i = taken; i < n; ++i)
    if ((unsent >> i & 1) == 0) frames[i]->ol_flags |= options_.sent_flag;
  ::rte_pktmbuf_free_bulk(frames, taken);
  return taken;
}

// Returns the frames for which the socket has no room.
std::uint64_t PacketSender::send(rte_mbuf* const* frames, std::uint64_t unsent) noexcept {
  const bool joins = pause_ns_ == 0 || options_.now_ns() >= paused_until_ns_;
  auto packets = joiner_.group(frames, unsent, joins);
  describe(frames, packets);
  for (std::size_t next = 0; next < packets.size();) {
    const int sent = options_.send(socket_.get(), &messages_[next],
                                   static_cast<unsigned>(packets.size() - next), MSG_DONTWAIT);
    for (int i = 0; i < sent; ++i) {
      note_sent(frames, packets[next]);
      unsent &= ~packets[next++].frames;
    }
    if (sent > 0) continue;
    if (errno == EAGAIN) break;
    if (std::has_single_bit(packets[next].frames)) {
      // The error may be permanent, as for a frame beyond the MTU of a veth's other end.
      link::add(counters_.errors, 1);
      unsent &= ~packets[next++].frames;
    } else {
      pause_joining();
      packets = joiner_.group(frames, unsent, false);
      describe(frames, packets);
      next = 0;
    }
  }
  return unsent;
}

void PacketSender::describe(rte_mbuf* const* frames,
                            std::span<const Joiner::Packet> packets) noexcept {
  iovec* vector = vectors_.data();
  for (std::size_t i = 0; i < packets.size(); ++i) {
    const Joiner::Packet& packet = packets[i];
    Head& head = heads_[i];
    head.vnet = {};
    const std::size_t shared = std::has_single_bit(packet.frames) ? 0 : packet.layout.payload();
    if (shared != 0) {
      head.vnet = {.flags = VnetHeader::kNeedsChecksum,
                   .gso_type = VnetHeader::kGsoUdp,
                   .header_bytes = static_cast<std::uint16_t>(shared),
                   .segment_bytes = static_cast<std::uint16_t>(packet.segment_bytes()),
                   .checksum_start = static_cast<std::uint16_t>(packet.layout.udp),
                   .checksum_offset = offsetof(UdpHeader, checksum)};
      std::memcpy(head.headers.data(), packet.first.data(), shared);
      packet.layout.resize(head.headers.data(), packet.payload_bytes, 0);
    }
    iovec* first = vector;
    *vector++ = {&head, sizeof head.vnet + shared};
    for (std::uint64_t left = packet.frames; left != 0; left &= left - 1) {
      for (rte_mbuf* part = frames[std::countr_zero(left)]; part != nullptr; part = part->next)
        *vector++ = {rte_pktmbuf_mtod_offset(part, void*, shared), part->data_len - shared};
    }
    addresses_[i] = {.sll_family = AF_PACKET,
                     .sll_protocol = load<EthernetHeader>(packet.first.data()).type.raw(),
                     .sll_ifindex = static_cast<int>(options_.ifindex)};
    messages_[i].msg_hdr = {.msg_name = &addresses_[i],
                            .msg_namelen = sizeof(sockaddr_ll),
                            .msg_iov = first,
                            .msg_iovlen = static_cast<std::size_t>(vector - first)};
  }
}

void PacketSender::note_sent(rte_mbuf* const* frames, const Joiner::Packet& packet) noexcept {
  const auto count = static_cast<std::uint64_t>(std::popcount(packet.frames));
  link::add(counters_.frames, count);
  if (count == 1)
    return link::add(counters_.bytes, frames[std::countr_zero(packet.frames)]->pkt_len);
  link::add(counters_.bytes, count * packet.layout.payload() + packet.payload_bytes);
  link::add(counters_.joined_packets, 1);
  link::add(counters_.joined_frames, count);
  pause_ns_ = 0;
}

// A congested interface reports the same error as one that cannot segment, so the first pause is
// short.
void PacketSender::pause_joining() noexcept {
  link::add(counters_.rejected_packets, 1);
  pause_ns_ = std::clamp(2 * pause_ns_, kFirstPauseNs, kLongestPauseNs);
  paused_until_ns_ = options_.now_ns() + pause_ns_;
}

}  // namespace sluice::dataplane
