#include "sdk/core/io/bulk.hpp"

#include <netinet/in.h>
#include <netinet/udp.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>

namespace sluice::agentlib {
namespace {

constexpr std::size_t kMostJoined = 64;           // datagrams in one, as old kernels have it
constexpr std::size_t kMostJoinedBytes = 65'000;  // less than IP allows with its headers

std::size_t size_of(const Datagram& datagram) noexcept {
  return datagram.head_bytes + datagram.body.size();
}

// Returns how many of the first datagrams can be joined: all must have the size of the first,
// except that the last may be shorter.
std::size_t count_joined(std::span<const Datagram> datagrams) noexcept {
  const std::size_t size = size_of(datagrams.front());
  const std::size_t most = std::min({datagrams.size(), kMostJoined, kMostJoinedBytes / size});
  std::size_t count = 1;
  if (datagrams.front().alone) return count;
  while (count < most && !datagrams[count].alone && size_of(datagrams[count]) <= size)
    if (size_of(datagrams[count++]) < size) break;
  return count;
}

struct alignas(cmsghdr) SegmentSize {
  std::array<std::byte, CMSG_SPACE(sizeof(std::uint16_t))> bytes;
};

void tell_segment_size(msghdr& header, SegmentSize& place, std::size_t size) noexcept {
  place = {};
  header.msg_control = &place;
  header.msg_controllen = sizeof place;
  cmsghdr* control = CMSG_FIRSTHDR(&header);
  control->cmsg_level = SOL_UDP;
  control->cmsg_type = UDP_SEGMENT;
  control->cmsg_len = CMSG_LEN(sizeof(std::uint16_t));
  const auto value = static_cast<std::uint16_t>(size);
  std::memcpy(CMSG_DATA(control), &value, sizeof value);
}

int send_some(int fd, std::span<const Datagram> datagrams, bool joins) noexcept {
  std::array<mmsghdr, Outbox::kMost> headers;
  std::array<iovec, 2 * Outbox::kMost> vectors;
  std::array<SegmentSize, Outbox::kMost> sizes;
  std::array<std::uint8_t, Outbox::kMost> counts;
  std::size_t messages = 0;
  std::size_t vector = 0;
  for (std::size_t i = 0; i < datagrams.size(); i += counts[messages++]) {
    const std::size_t count = joins ? count_joined(datagrams.subspan(i)) : 1;
    counts[messages] = static_cast<std::uint8_t>(count);
    msghdr& header = headers[messages].msg_hdr;
    header = {};
    const std::size_t first = vector;
    header.msg_iov = &vectors[first];
    for (const Datagram& out : datagrams.subspan(i, count)) {
      if (out.head_bytes != 0)
        vectors[vector++] = {const_cast<Datagram::Head*>(&out.head), out.head_bytes};
      if (!out.body.empty())
        vectors[vector++] = {const_cast<std::byte*>(out.body.data()), out.body.size()};
    }
    header.msg_iovlen = vector - first;
    if (count > 1) tell_segment_size(header, sizes[messages], size_of(datagrams[i]));
  }
  int sent = 1;
  if (messages == 1) {
    if (::sendmsg(fd, &headers[0].msg_hdr, 0) < 0) return -1;
  } else {
    sent = ::sendmmsg(fd, headers.data(), static_cast<unsigned>(messages), 0);
  }
  int total = sent < 0 ? -1 : 0;
  for (int i = 0; i < sent; ++i)
    total += counts[static_cast<std::size_t>(i)];
  return total;
}

// Returns the size of the joined datagrams in a slot; 0: there is only one.
std::size_t joined_size(msghdr& header) noexcept {
  for (cmsghdr* one = CMSG_FIRSTHDR(&header); one != nullptr; one = CMSG_NXTHDR(&header, one)) {
    if (one->cmsg_level != SOL_UDP || one->cmsg_type != UDP_GRO) continue;
    int size = 0;
    std::memcpy(&size, CMSG_DATA(one), sizeof size);
    return static_cast<std::size_t>(std::max(size, 0));
  }
  return 0;
}

}  // namespace

int Outbox::send(int fd, std::span<const Datagram> datagrams) noexcept {
  datagrams = datagrams.first(std::min(datagrams.size(), kMost));
  int sent = send_some(fd, datagrams, joins_);
  if (sent < 0 && joins_ && (errno == EIO || errno == EINVAL)) {
    // The interface or the kernel may not support joined datagrams, so this tries single ones.
    sent = send_some(fd, datagrams, false);
    joins_ = sent < 0;
  }
  return sent;
}

Inbox::Inbox() : memory_(std::make_unique_for_overwrite<std::byte[]>(kSlots * kSlotBytes)) {}

void Inbox::join(int fd) noexcept {
  const int on = 1;
  (void)::setsockopt(fd, SOL_UDP, UDP_GRO, &on, sizeof on);
}

int Inbox::receive(int fd) {
  struct alignas(cmsghdr) Control {
    std::array<std::byte, CMSG_SPACE(sizeof(int))> bytes;
  };
  std::array<mmsghdr, kSlots> headers;
  std::array<iovec, kSlots> vectors;
  std::array<Control, kSlots> controls;
  for (std::size_t i = 0; i < kSlots; ++i) {
    vectors[i] = {memory_.get() + i * kSlotBytes, kSlotBytes};
    headers[i].msg_hdr = {.msg_name = nullptr,
                          .msg_namelen = 0,
                          .msg_iov = &vectors[i],
                          .msg_iovlen = 1,
                          .msg_control = &controls[i],
                          .msg_controllen = sizeof controls[i],
                          .msg_flags = 0};
  }
  clear();
  const int slots = ::recvmmsg(fd, headers.data(), kSlots, 0, nullptr);
  constexpr std::size_t kMinBurst = 4;
  std::size_t burst = 0;
  for (int i = 0; i < slots; ++i) {
    mmsghdr& header = headers[static_cast<std::size_t>(i)];
    Bytes rest(static_cast<const std::byte*>(header.msg_hdr.msg_iov->iov_base), header.msg_len);
    const std::size_t size = joined_size(header.msg_hdr);
    if (size != 0 || (burst != 0 && rest.size() != datagrams_.back().size())) burst = 0;
    if (size == 0 && ++burst == kMinBurst) has_unjoined_burst_ = true;
    for (; size != 0 && rest.size() > size; rest = rest.subspan(size))
      datagrams_.push_back(rest.first(size));
    datagrams_.push_back(rest);
  }
  return slots;
}

}  // namespace sluice::agentlib
