#include "dataplane/io/joined_datagrams.hpp"

#include <linux/if_packet.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "dataplane/io/partial_checksum.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {
namespace {

// In a slot of the ring, the kernel's header stands before the frame.
constexpr std::size_t kSlotHeaderBytes =
    TPACKET_ALIGN(TPACKET2_HDRLEN + 16) - sizeof(EthernetHeader);

// Whether these are several messages as the kernel joins them: all of one length, except that the
// last may be shorter. Anything else is one message, with bytes behind it that mean nothing.
bool are_joined_messages(FrameBytes bytes) noexcept {
  const std::size_t each = first_message_bytes(bytes);
  if (each == 0 || each >= bytes.size()) return false;
  for (std::size_t at = each; at < bytes.size(); at += each) {
    if (first_message_bytes(bytes.subspan(at)) != std::min(each, bytes.size() - at)) return false;
  }
  return true;
}

// The pieces get new checksums, so this must exclude a datagram that was sent whole, and may be
// corrupted. A joined packet normally has a partial checksum. With rx-gro-list, Linux verifies each
// datagram that it merges, and keeps the checksum field of the first one.
bool was_joined_by_linux(FrameBytes frame, const UdpLayout& layout, FrameBytes messages) noexcept {
  return layout.has_partial_checksum(frame) ||
         layout.has_checksum_for(frame, messages.first(first_message_bytes(messages)));
}

// Appends what a truncated frame lacks of its IP packet, if the buffer has room for that.
void append_rest(rte_mbuf& frame, const UdpLayout& layout, FrameBytes packet) noexcept {
  if (layout.end <= frame.data_len) return;
  const FrameBytes rest = packet.last(layout.end - frame.data_len);
  if (char* room = ::rte_pktmbuf_append(&frame, static_cast<std::uint16_t>(rest.size())))
    std::memcpy(room, rest.data(), rest.size());
}

}  // namespace

JoinedDatagrams::~JoinedDatagrams() {
  ::rte_pktmbuf_free(joined_);
  for (std::size_t i = 0; i < count_; ++i)
    ::rte_pktmbuf_free(waiting_[(first_ + i) % kMostWaiting]);
}

std::uint16_t JoinedDatagrams::pass(rte_mbuf** frames, std::uint16_t n,
                                    std::uint16_t capacity) noexcept {
  const auto suspect = [this](const rte_mbuf* frame) { return is_suspect(*frame); };
  if (joined_ == nullptr && count_ == 0 && std::none_of(frames, frames + n, suspect)) return n;
  for (rte_mbuf* frame : std::span(frames, n)) {
    if (count_ < kMostWaiting) {
      waiting_[(first_ + count_++) % kMostWaiting] = frame;
    } else {
      ::rte_pktmbuf_free(frame);
      count_lost();
    }
  }
  std::uint16_t passed = 0;
  while (passed < capacity && (joined_ != nullptr || count_ != 0)) {
    if (joined_ != nullptr) {
      if (rte_mbuf* piece = cut_next()) frames[passed++] = piece;
      continue;
    }
    rte_mbuf* frame = waiting_[first_];
    first_ = (first_ + 1) % kMostWaiting;
    --count_;
    if (!begin_cutting(frame)) frames[passed++] = frame;
  }
  return passed;
}

// Only datagrams for the message port count as UDP.
UdpLayout JoinedDatagrams::layout_of(FrameBytes frame) const noexcept {
  UdpLayout layout = UdpLayout::of(frame);
  if (layout.udp != 0 && layout.header(frame).destination_port.get() != message_port_)
    layout.udp = 0;
  return layout;
}

// The IP length alone does not tell: if it is false, the search for the whole frame would discard
// those of others.
bool JoinedDatagrams::is_beginning(FrameBytes frame, const UdpLayout& layout) const noexcept {
  return layout.end > frame.size() && frame.size() + kSlotHeaderBytes >= slot_bytes_;
}

// Whether the frame is incomplete, or goes on behind its first message.
bool JoinedDatagrams::is_suspect(const rte_mbuf& frame) const noexcept {
  const FrameBytes bytes = first_segment(frame);
  const UdpLayout layout = layout_of(bytes);
  if (layout.end > bytes.size()) return is_beginning(bytes, layout);
  if (layout.udp == 0) return false;
  const FrameBytes messages = bytes.first(layout.end).subspan(layout.udp + sizeof(UdpHeader));
  return first_message_bytes(messages) < messages.size();
}

// Returns the IP packet of which a frame has only the beginning; empty if the socket does not have
// it. Discards the older ones, whose beginnings were lost. A packet that is shorter than it claims,
// or that is no message and too long for the frame's buffer, is only taken out of the socket.
FrameBytes JoinedDatagrams::read_whole(const rte_mbuf& frame, const UdpLayout& layout) noexcept {
  const FrameBytes beginning = first_segment(frame);
  const bool is_needed =
      layout.udp != 0 || layout.end <= beginning.size() + ::rte_pktmbuf_tailroom(&frame);
  const std::size_t wanted = is_needed ? whole_.size() : beginning.size() + kLongestL2;
  const std::size_t packet_bytes = layout.end - layout.ip;
  const FrameBytes known = beginning.subspan(layout.ip);
  for (std::size_t i = 0; i <= 2 * kMostWaiting; ++i) {
    const auto got =
        ::recv(socket_, whole_.data(), std::min(wanted, whole_.size()), MSG_DONTWAIT | MSG_TRUNC);
    if (got < 0 && errno != ENETDOWN) break;  // that one is old news, and is told once
    // The kernel has taken a VLAN tag out of this copy.
    const bool is_tagged = load<EthernetHeader>(whole_.data()).type.get() == kEtherTypeVlan;
    const std::size_t l2_bytes = is_tagged ? kLongestL2 : sizeof(EthernetHeader);
    if (std::cmp_less(got, l2_bytes + known.size())) continue;
    const FrameBytes packet = FrameBytes(whole_).subspan(l2_bytes, packet_bytes);
    if (std::memcmp(packet.data(), known.data(), known.size()) != 0) continue;
    const bool is_complete = std::cmp_greater_equal(got, l2_bytes + packet_bytes);
    return is_needed && is_complete ? packet : FrameBytes();
  }
  return {};
}

bool JoinedDatagrams::begin_cutting(rte_mbuf* frame) noexcept {
  const FrameBytes bytes = first_segment(*frame);
  const UdpLayout layout = layout_of(bytes);
  FrameBytes packet;
  if (is_beginning(bytes, layout)) {
    packet = read_whole(*frame, layout);
  } else if (layout.udp != 0 && layout.end <= bytes.size()) {
    packet = bytes.first(layout.end).subspan(layout.ip);
  }
  if (packet.empty()) return false;
  const FrameBytes messages =
      layout.udp != 0 ? packet.subspan(layout.payload() - layout.ip) : FrameBytes();
  if (!are_joined_messages(messages) || !was_joined_by_linux(bytes, layout, messages)) {
    append_rest(*frame, layout, packet);
    return false;
  }
  joined_ = frame;
  layout_ = layout;
  rest_ = messages;
  pieces_ = 0;
  return true;
}

// Returns a frame with the next message; null if that is lost.
rte_mbuf* JoinedDatagrams::cut_next() noexcept {
  const std::size_t header_bytes = layout_.udp + sizeof(UdpHeader);
  const FrameBytes message = rest_.first(first_message_bytes(rest_));
  rest_ = rest_.subspan(message.size());
  const auto bytes = header_bytes + message.size();
  rte_mbuf* piece = ::rte_pktmbuf_alloc(joined_->pool);
  if (piece != nullptr && bytes <= ::rte_pktmbuf_tailroom(piece)) {
    auto* frame = reinterpret_cast<std::uint8_t*>(
        ::rte_pktmbuf_append(piece, static_cast<std::uint16_t>(bytes)));
    std::memcpy(frame, first_segment(*joined_).data(), header_bytes);
    std::memcpy(frame + header_bytes, message.data(), message.size());
    layout_.resize(frame, message.size(), pieces_);
    complete_checksum(frame, static_cast<std::uint32_t>(bytes));
    piece->port = joined_->port;
  } else {
    ::rte_pktmbuf_free(std::exchange(piece, nullptr));
    count_lost();
  }
  ++pieces_;
  if (rest_.empty()) ::rte_pktmbuf_free(std::exchange(joined_, nullptr));
  return piece;
}

}  // namespace sluice::dataplane
