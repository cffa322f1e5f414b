#include "sdk/core/io/links.hpp"

#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sched.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "sdk/core/engine/common/timers.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint32_t kMtu = 1500;  // what all links between agents usually have
// The ring of an attached agent has room for 512 frames. Half of this slows down long messages by a
// third.
constexpr std::uint32_t kLocalBufferBytes = 1 << 20;

UniqueFd open_netlink() {
  UniqueFd fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE));
  sockaddr_nl address{};
  address.nl_family = AF_NETLINK;
  address.nl_groups = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR;
  // If this fails, a changed address is only noticed after two heartbeats without an answer.
  if (fd && ::bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return {};
  return fd;
}

Result<std::size_t> try_attached(Attachment& router, std::span<const agent::Outgoing> messages) {
  if (!router.is_up()) {
    return fail(ErrorCode::kUnavailable, router.reason(), ErrorSource::kRemote, true);
  }
  const std::size_t most = router.datagram_bytes() - kEnvelopeBytes;
  std::vector<Datagram> datagrams;
  datagrams.reserve(messages.size());
  for (const agent::Outgoing& message : messages) {
    if (message.payload.size() > most) {
      return fail(ErrorCode::kInvalidArgument,
                  "a payload of " + std::to_string(message.payload.size()) +
                      " bytes is too large: with the MTU of the local port, a payload can have " +
                      std::to_string(most));
    }
    datagrams.push_back({.head = {.envelope = message.envelope, .frame = {}},
                         .head_bytes = kEnvelopeBytes,
                         .body = message.payload});
  }
  return router.send(datagrams);
}

}  // namespace

Links::Links(std::vector<RouterAddress> routers, std::optional<Endpoint> local)
    : routers_(std::move(routers)), local_(local), netlink_(open_netlink()) {
  attachments_.resize(routers_.size());
  sockets_.resize(routers_.size());
  errors_.resize(routers_.size());
  outboxes_.resize(routers_.size());
  if (netlink_) polls_.push_back({netlink_.get(), POLLIN, 0});
}

Status Links::share_memory() {
  Status ok;
  for (std::size_t router = 0; router < routers_.size(); ++router) {
    if (routers_[router].socket.empty()) continue;
    if (!attachments_[router]) {
      auto made = Attachment::create(routers_[router].socket);
      if (!made) {
        ok = std::unexpected(made.error());
        continue;
      }
      attachments_[router] = std::move(*made);
    }
    attached_.push_back(attachments_[router].get());
    polls_.push_back({attached_.back()->fd(), POLLIN, 0});
  }
  return ok;
}

Status Links::set_routers(const RouterList& list) {
  const std::uint32_t overflows_before = overflows();
  routers_ = list.routers;
  received_ = {};
  attached_.clear();
  list.renumber(attachments_);
  list.renumber(sockets_);
  list.renumber(errors_);
  list.renumber(outboxes_);
  closed_overflows_ += overflows_before - overflows();
  polls_.resize(netlink_ ? 1 : 0);
  for (const auto& socket : sockets_)
    if (socket) polls_.push_back({socket->fd(), POLLIN, 0});
  return share_memory();
}

Status Links::open(std::size_t router) {
  if (sockets_[router] || attachments_[router]) return {};
  if (!routers_[router].socket.empty())
    return fail(ErrorCode::kUnavailable,
                "there is no shared-memory connection to the router at " + routers_[router].socket);
  auto socket = agent::UdpSocket::open(routers_[router], local_, 0, routers_.size() > 1);
  if (!socket) return std::unexpected(socket.error());
  sockets_[router].emplace(std::move(*socket));
  Inbox::join(sockets_[router]->fd());
  polls_.push_back({sockets_[router]->fd(), POLLIN, 0});
  return {};
}

std::uint32_t Links::overflows() const noexcept {
  std::uint32_t sum = closed_overflows_;
  for (const auto& socket : sockets_) {
    std::array<std::uint32_t, SK_MEMINFO_VARS> values{};
    socklen_t size = sizeof values;
    if (socket && ::getsockopt(socket->fd(), SOL_SOCKET, SO_MEMINFO, values.data(), &size) == 0)
      sum += values[SK_MEMINFO_DROPS];
  }
  return sum;
}

Status Links::send_to_attached(Attachment& router, std::span<const Datagram> datagrams) {
  constexpr std::uint64_t kPatienceNs = 3 * kNsPerMs;
  if (!router.is_up()) {
    return fail(ErrorCode::kUnavailable, router.reason(), ErrorSource::kRemote, true);
  }
  datagrams = datagrams.subspan(router.send(datagrams));
  // The router takes frames within microseconds, unless its worker sleeps or stands still.
  for (std::uint64_t until = 0; !datagrams.empty();) {
    const std::uint64_t now = monotonic_ns();
    if (until == 0) until = now + kPatienceNs;
    if (now >= until) break;
    ::sched_yield();
    datagrams = datagrams.subspan(router.send(datagrams));
  }
  return {};
}

Status Links::send(std::size_t router, std::span<const Datagram> datagrams) {
  if (attachments_[router]) return send_to_attached(*attachments_[router], datagrams);
  if (auto ok = open(router); !ok) return ok;
  agent::UdpSocket& socket = *sockets_[router];
  for (int tries = 0; !datagrams.empty();) {
    const int sent = outboxes_[router].send(socket.fd(), datagrams);
    if (sent > 0) {
      datagrams = datagrams.subspan(static_cast<std::size_t>(sent));
      continue;
    }
    const int error = errno;
    if (error == EINTR) continue;
    if (error != EAGAIN && error != ENOBUFS) errors_[router] = {error, "sending to"};
    if (++tries > 3)
      return std::unexpected(agent::detail::socket_error(error, "sending to", routers_[router]));
    if (error == EAGAIN || error == ENOBUFS) {
      pollfd room{socket.fd(), POLLOUT, 0};
      ::poll(&room, 1, 1);
    } else if (error == EMSGSIZE ||
               ((error == EINVAL || error == EADDRNOTAVAIL) && !socket.choose_source())) {
      return std::unexpected(agent::detail::socket_error(error, "sending to", routers_[router]));
    }  // else: the error of an earlier datagram, which is reported once
  }
  return {};
}

// Linux computes the checksum itself if a datagram is written in several parts. It discards the
// first part if the second one fails.
void Links::send_with_checksum(std::size_t router, const Datagram& datagram) {
  if (!sockets_[router]) return Network::send_with_checksum(router, datagram);
  const int fd = sockets_[router]->fd();
  if (::send(fd, &datagram.head, datagram.head_bytes, MSG_MORE) >= 0)
    (void)::send(fd, datagram.body.data(), datagram.body.size(), 0);
}

Result<std::size_t> Links::try_send(std::size_t router, std::span<const agent::Outgoing> messages) {
  if (attachments_[router]) return try_attached(*attachments_[router], messages);
  if (auto ok = open(router); !ok) return std::unexpected(ok.error());
  return sockets_[router]->send(messages);
}

Result<bool> Links::receive(std::size_t router) {
  received_ = {};
  packets_if_joined_ = 0;
  inbox_.clear();
  if (attachments_[router]) {
    in_memory_.clear();
    const bool has_more = attachments_[router]->receive(in_memory_);
    received_ = in_memory_;
    return has_more;
  }
  if (!sockets_[router]) return false;
  const int slots = inbox_.receive(sockets_[router]->fd());
  received_ = inbox_.datagrams();
  if (!received_.empty()) errors_[router] = {};
  if (slots > 0 && std::cmp_less(slots, received_.size()))
    packets_if_joined_ = static_cast<std::size_t>(slots);
  if (slots < 0 && errno != EAGAIN && errno != EINTR) {
    errors_[router] = {errno, "receiving from"};
    return std::unexpected(agent::detail::socket_error(errno, "receiving from", routers_[router]));
  }
  return slots == static_cast<int>(Inbox::kSlots);
}

std::optional<std::size_t> Links::go_on(std::uint64_t now_ns) {
  for (Attachment* one : attached_)
    one->go_on(now_ns);
  for (std::size_t router = 0; !attached_.empty() && router < attachments_.size(); ++router)
    if (attachments_[router] && attachments_[router]->has_come_up()) return router;
  return std::nullopt;
}

std::uint64_t Links::next_ns() const noexcept {
  std::uint64_t next = kNever;
  for (const Attachment* one : attached_)
    next = std::min(next, one->next_ns());
  return next;
}

std::optional<Error> Links::why_silent(std::size_t router, const char* doing) const {
  if (attachments_[router] && !attachments_[router]->reason().empty()) {
    return Error(ErrorCode::kUnavailable, attachments_[router]->reason(), ErrorSource::kRemote,
                 true);
  }
  const SocketError& last = errors_[router];
  if (last.number == 0) return std::nullopt;
  return agent::detail::socket_error(last.number, doing != nullptr ? doing : last.doing,
                                     routers_[router]);
}

bool Links::prepare_to_sleep() noexcept {
  if (attached_.empty()) return true;
  set_signals(true);
  return !has_input();
}

void Links::set_signals(bool on) noexcept {
  for (Attachment* one : attached_)
    if (one->has_signals() != on) one->set_signals(on);
}

std::optional<Endpoint> Links::source(std::size_t router) const {
  if (!sockets_[router]) return std::nullopt;
  const auto endpoint = sockets_[router]->local_endpoint();
  return endpoint ? std::optional(*endpoint) : std::nullopt;
}

bool Links::choose_source(std::size_t router) {
  if (!sockets_[router] || !sockets_[router]->choose_source()) return false;
  outboxes_[router].try_again();
  return true;
}

bool Links::follow_addresses() {
  std::array<char, 8192> news;
  bool has_changes = false;
  while (netlink_ && (::recv(netlink_.get(), news.data(), news.size(), 0) > 0 || errno == ENOBUFS))
    has_changes = true;
  std::uint64_t moves = 0;
  for (std::size_t router = 0; router < sockets_.size(); ++router) {
    if (has_changes) choose_source(router);
    if (sockets_[router]) moves += sockets_[router]->moves();
  }
  return std::exchange(moves_, moves) != moves;
}

std::uint32_t Links::datagram_bytes(std::size_t router) const {
  const std::uint32_t bytes = interface_bytes(router);
  if (attachments_[router]) return bytes;
  return std::min(bytes, kMtu - (routers_[router].address.is_v4() ? 28 : 48));
}

std::uint32_t Links::interface_bytes(std::size_t router) const {
  constexpr std::uint32_t kJumboMtu = 9000;
  if (attachments_[router]) {
    return attachments_[router]->is_up() ? attachments_[router]->datagram_bytes() : kMtu - 28;
  }
  const bool is_v4 = routers_[router].address.is_v4();
  int mtu = 0;
  socklen_t size = sizeof mtu;
  if (sockets_[router]) {
    ::getsockopt(sockets_[router]->fd(), is_v4 ? IPPROTO_IP : IPPROTO_IPV6,
                 is_v4 ? IP_MTU : IPV6_MTU, &mtu, &size);
  }
  const std::uint32_t headers = is_v4 ? 28 : 48;
  const std::uint32_t known = mtu > 500 ? static_cast<std::uint32_t>(mtu) : kMtu;
  return std::min(known, kJumboMtu) - headers;
}

std::uint32_t Links::buffer_bytes(std::size_t router) const {
  if (attachments_[router]) return kLocalBufferBytes;
  int bytes = 0;
  socklen_t size = sizeof bytes;
  if (sockets_[router]) ::getsockopt(sockets_[router]->fd(), SOL_SOCKET, SO_RCVBUF, &bytes, &size);
  // The kernel counts the memory that a datagram occupies, about twice its size.
  return static_cast<std::uint32_t>(std::max(bytes, 64 << 10)) / 2;
}

}  // namespace sluice::agentlib
