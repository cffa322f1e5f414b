#include "controlplane/routing/host/netlink.hpp"

#include <fmt/format.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>
#include <unistd.h>
#include <asio/post.hpp>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

namespace sluice::controlplane {

namespace {

constexpr std::size_t kReceiveBytes = 64 * 1024;
constexpr int kSocketBufferBytes = 8 << 20;
// Maximum number of concurrent route lookups: their answers must fit into the socket's buffer.
constexpr std::size_t kLookupsInFlight = 256;
constexpr std::size_t kSendBytes = 32 * 1024;

Result<UniqueFd> open_socket(std::span<const int> groups) {
  const int fd = ::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
  if (fd < 0) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot open a netlink socket: {}", std::strerror(errno)));
  }
  sockaddr_nl address{};
  address.nl_family = AF_NETLINK;
  bool ok = ::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  for (const int group : groups) {
    ok = ok && ::setsockopt(fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &group, sizeof group) == 0;
  }
  if (!ok) {
    const int error = errno;
    ::close(fd);
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot set up a netlink socket: {}", std::strerror(error)));
  }
  // Kernels before 5.3 have no next hop objects.
  constexpr int kNextHops = RTNLGRP_NEXTHOP;
  if (!groups.empty()) {
    ::setsockopt(fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &kNextHops, sizeof kNextHops);
  }
  // SO_RCVBUFFORCE can exceed the system's limit but needs a privilege; without it SO_RCVBUF is
  // enough.
  if (::setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &kSocketBufferBytes, sizeof(int)) != 0) {
    ::setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &kSocketBufferBytes, sizeof(int));
  }
  return UniqueFd(fd);
}

// Routes can refer to a next hop object, which can change without a change of the routes.
bool changes_routes(std::uint16_t type) {
  return type == RTM_NEWRULE || type == RTM_DELRULE || type == RTM_NEWNEXTHOP ||
         type == RTM_DELNEXTHOP;
}

// Whether the dump may still list something that has gone in the meantime. Neighbours come and go
// all the time, so their dump would never end; a wrong one is corrected when it is checked.
bool outdates(const netlink::Parsed& event, Dump dump) {
  return (dump == Dump::kLinks && std::holds_alternative<netlink::InterfaceGone>(event)) ||
         (dump == Dump::kAddresses && std::holds_alternative<netlink::AddressGone>(event));
}

// Returns the error in the last message of an answer, either to a single request or to a dump that
// ended early.
int error_of(const nlmsghdr& message) {
  const void* payload = mnl_nlmsg_get_payload(&message);
  if (message.nlmsg_type == NLMSG_ERROR && message.nlmsg_len >= NLMSG_LENGTH(sizeof(nlmsgerr)))
    return -static_cast<const nlmsgerr*>(payload)->error;
  if (message.nlmsg_type == NLMSG_DONE && message.nlmsg_len >= NLMSG_LENGTH(sizeof(int)))
    return -load<std::int32_t>(payload);
  return 0;
}

}  // namespace

Result<std::unique_ptr<Netlink>> Netlink::create(asio::io_context& io) {
  static constexpr int kGroups[] = {RTNLGRP_LINK,        RTNLGRP_NEIGH,      RTNLGRP_IPV4_IFADDR,
                                    RTNLGRP_IPV6_IFADDR, RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE,
                                    RTNLGRP_IPV4_RULE,   RTNLGRP_IPV6_RULE};
  auto events = open_socket(kGroups);
  if (!events) return std::unexpected(events.error());
  auto requests = open_socket({});
  if (!requests) return std::unexpected(requests.error());
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return fail(ErrorCode::kExhausted, fmt::format("socketpair: {}", std::strerror(errno)));
  auto made = std::make_unique<Netlink>(io, events->release(), ends[0]);
  made->thread_ = std::make_unique<KernelThread>(std::move(*requests), UniqueFd(ends[1]));
  return made;
}

Netlink::Netlink(asio::io_context& io, int events, int requests)
    : io_(io), events_(io, events), requests_(io, requests), receive_buffer_(kReceiveBytes) {}

void Netlink::start(KernelListener& listener) {
  listener_ = &listener;
  wait_events();
  wait_replies();
  dump_everything();
}

void Netlink::stop() {
  asio::error_code ignored;
  events_.close(ignored);
  requests_.close(ignored);
}

// ---- receiving ---------------------------------------------------------------------------------

void Netlink::wait_events() {
  events_.async_wait(asio::posix::stream_descriptor::wait_read, [this](asio::error_code error) {
    if (error) return;
    read_all(events_, true);
    wait_events();
  });
}

void Netlink::wait_replies() {
  requests_.async_wait(asio::posix::stream_descriptor::wait_read, [this](asio::error_code error) {
    if (error) return;
    read_all(requests_, false);
    send_waiting();
    wait_replies();
  });
}

void Netlink::read_all(asio::posix::stream_descriptor& socket, bool is_events) {
  // The number of reads is limited, so that a flood of changes does not keep the thread from other
  // work.
  for (int turn = 0; turn < 64; ++turn) {
    sockaddr_nl from{};
    socklen_t from_bytes = sizeof from;
    const auto got =
        ::recvfrom(socket.native_handle(), receive_buffer_.data(), receive_buffer_.size(),
                   MSG_TRUNC | MSG_DONTWAIT, reinterpret_cast<sockaddr*>(&from), &from_bytes);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0 && errno == ENOBUFS) {
      make_up_for_loss();
      continue;
    }
    if (got <= 0) return;
    if (from.nl_pid != 0) continue;  // accept only messages from the kernel
    if (static_cast<std::size_t>(got) > receive_buffer_.size()) {
      dump_everything();
      continue;
    }
    int left = static_cast<int>(got);
    const auto* message = reinterpret_cast<const nlmsghdr*>(receive_buffer_.data());
    for (; mnl_nlmsg_ok(message, left); message = mnl_nlmsg_next(message, &left))
      handle(*message, is_events);
  }
}

// A socket's buffer overran, so changes and answers may be lost: repeats all questions.
void Netlink::make_up_for_loss() {
  for (const auto& [sequence, search] : lookups_sent_)
    lookups_.emplace_back(search.destination());
  lookups_sent_.clear();
  forget_objects();
  dump_everything();
  listener_->routes_changed();
}

void Netlink::handle(const nlmsghdr& message, bool is_event) {
  const bool is_end = message.nlmsg_type == NLMSG_ERROR || message.nlmsg_type == NLMSG_DONE;
  if (is_event) {
    if (!is_end) handle_change(message);
  } else if (message.nlmsg_type == NLMSG_OVERRUN) {
    make_up_for_loss();
  } else if (auto asked = lookups_sent_.extract(message.nlmsg_seq)) {
    asked.mapped().take(message);
    go_on(std::move(asked.mapped()));
  } else if (is_end) {
    handle_end(message);
  } else if (message.nlmsg_seq == dump_sequence_ && !dumps_.empty()) {
    handle_listed(message);
  }
}

std::optional<Netlink::Subject> Netlink::subject_of(const netlink::Parsed& parsed) {
  if (const auto* link = std::get_if<InterfaceFact>(&parsed)) return Subject{link->ifindex, {}};
  if (const auto* fact = std::get_if<NeighborFact>(&parsed))
    return Subject{fact->ifindex, fact->address};
  return std::nullopt;
}

void Netlink::handle_change(const nlmsghdr& message) {
  const auto parsed = netlink::parse(message);
  const bool is_route = std::holds_alternative<RouteFact>(parsed) ||
                        std::holds_alternative<netlink::RouteGone>(parsed);
  // The kernel does not report that it removes the objects of an interface without a link.
  if (changes_routes(message.nlmsg_type) || message.nlmsg_type == RTM_NEWLINK ||
      message.nlmsg_type == RTM_DELLINK) {
    forget_objects();
  }
  if (is_route || changes_routes(message.nlmsg_type)) return listener_->routes_changed();
  if (!dumps_.empty()) {
    if (outdates(parsed, dumps_.front())) dump_interrupted_ = true;
    if (const auto subject = subject_of(parsed)) changed_in_dump_.insert(*subject);
  }
  dispatch(parsed);
}

void Netlink::handle_listed(const nlmsghdr& message) {
  if ((message.nlmsg_flags & NLM_F_DUMP_INTR) != 0) dump_interrupted_ = true;
  if (const auto own = netlink::parse_own_route(message)) {
    own_routes_[own->to] = *own;
    listener_->own_route_seen(*own);
  }
  objects_.add(message);
  const auto parsed = netlink::parse(message);
  const auto subject = subject_of(parsed);
  if (!subject || !changed_in_dump_.contains(*subject)) dispatch(parsed);
}

void Netlink::go_on(RouteSearch search) {
  switch (search.go_on(listener_->port_interfaces(), objects_known_ ? &objects_ : nullptr)) {
    case RouteSearch::Next::kAsk:
      return lookups_.push_front(std::move(search));
    case RouteSearch::Next::kReadObjects:
      without_object_.push_back(std::move(search));
      return dump(Dump::kNextHopObjects);
    case RouteSearch::Next::kDone:
      return listener_->route_found(search.destination(), search.result());
  }
}

void Netlink::forget_objects() {
  objects_known_ = false;
  if (!dumps_.empty() && dumps_.front() == Dump::kNextHopObjects) dump_interrupted_ = true;
}

void Netlink::end_objects() {
  objects_known_ = true;
  for (RouteSearch& search : std::exchange(without_object_, {}))
    go_on(std::move(search));
}

void Netlink::handle_end(const nlmsghdr& message) {
  const int error = error_of(message);
  if (message.nlmsg_seq == dump_sequence_ && !dumps_.empty()) {
    dump_interrupted_ = dump_interrupted_ || (message.nlmsg_flags & NLM_F_DUMP_INTR) != 0;
    const Dump done = dumps_.front();
    dumps_.pop_front();
    if (error != 0) listener_->request_failed("dump", error);
    // The router can work without the dumps of routes and objects.
    if (dump_interrupted_ || (error != 0 && done <= Dump::kNeighbors)) {
      dumps_.push_back(done);
    } else if (done == Dump::kNextHopObjects) {
      end_objects();
    } else {
      listener_->dump_ends(done);
    }
    next_dump();
    return;
  }
  const auto asked = acknowledgements_.find(message.nlmsg_seq);
  if (asked != acknowledgements_.end()) {
    const Asked what = std::move(asked->second);
    acknowledgements_.erase(asked);
    if (const auto* route = std::get_if<RouteRequest>(&what); route != nullptr && route->sets) {
      if (error == 0) own_routes_[route->sets->to] = *route->sets;
      listener_->route_answered(*route->sets, error == route->harmless_error ? 0 : error);
    }
    if (error != 0) refused(what, error);
  } else if (error != 0) {
    // Questions for neighbours are sent without acknowledged().
    listener_->request_failed(message.nlmsg_seq == 0 ? "send" : "ask-neighbor", error);
  }
}

void Netlink::refused(const Asked& what, int error) {
  if (const auto* address = std::get_if<AddressFact>(&what)) {
    listener_->address_refused(*address, error);
  } else if (const auto* route = std::get_if<RouteRequest>(&what)) {
    if (error != route->harmless_error) listener_->request_failed(route->what, error);
  } else {
    listener_->request_failed(std::get<std::string>(what), error);
  }
}

void Netlink::dispatch(const netlink::Parsed& parsed) {
  struct Visitor {
    KernelListener& to;
    void operator()(std::monostate) const {}
    void operator()(const InterfaceFact& fact) const { to.interface_seen(fact); }
    void operator()(const netlink::InterfaceGone& gone) const { to.interface_gone(gone.ifindex); }
    void operator()(const AddressFact& fact) const { to.address_seen(fact); }
    void operator()(const netlink::AddressGone& gone) const { to.address_gone(gone.address); }
    void operator()(const NeighborFact& fact) const { to.neighbor_seen(fact); }
    void operator()(const netlink::NeighborGone& gone) const { to.neighbor_gone(gone.neighbor); }
    void operator()(const RouteFact&) const {}
    void operator()(const netlink::RouteGone&) const {}
  };
  std::visit(Visitor{*listener_}, parsed);
}

// ---- asking ------------------------------------------------------------------------------------

void Netlink::dump_everything() {
  const bool running = !dumps_.empty();
  // A dump in progress finishes first and is then repeated.
  dump_interrupted_ = dump_interrupted_ || running;
  for (const Dump what : {Dump::kLinks, Dump::kAddresses, Dump::kNeighbors}) {
    if (std::find(dumps_.begin(), dumps_.end(), what) == dumps_.end()) dumps_.push_back(what);
  }
  if (!running) next_dump();
}

void Netlink::dump(Dump what) {
  if (std::ranges::find(dumps_, what) != dumps_.end()) return;
  dumps_.push_back(what);
  if (dumps_.size() == 1) next_dump();
}

void Netlink::next_dump() {
  dump_interrupted_ = false;
  changed_in_dump_.clear();
  if (dumps_.empty()) return;
  dump_sequence_ = next_sequence();
  netlink::Buffer request;
  netlink::put_dump(request, dump_sequence_, dumps_.front());
  if (dumps_.front() == Dump::kNextHopObjects) objects_.clear();
  listener_->dump_begins(dumps_.front());
  waiting_.push_back(std::move(request));
  schedule_send();
}

void Netlink::find_route(const IpAddress& destination) {
  lookups_.emplace_back(destination);
  schedule_send();
}

void Netlink::ask_neighbor(std::uint32_t ifindex, const IpAddress& address) {
  netlink::Buffer request;
  netlink::put_ask_neighbor(request, next_sequence(), ifindex, address);
  waiting_.push_back(std::move(request));
  schedule_send();
}

void Netlink::probe_neighbor(std::uint32_t ifindex, const IpAddress& address,
                             const MacAddress& mac) {
  netlink::Buffer request;
  netlink::put_probe_neighbor(request, next_sequence(), ifindex, address, mac);
  waiting_.push_back(std::move(request));
  schedule_send();
}

void Netlink::acknowledged(Asked what, const netlink::Buffer& request, std::uint32_t sequence) {
  acknowledgements_[sequence] = std::move(what);
  last_change_ = sequence;
  waiting_.push_back(request);
  schedule_send();
}

void Netlink::set_up(std::uint32_t ifindex) {
  netlink::Buffer request;
  const auto sequence = next_sequence();
  netlink::put_set_up(request, sequence, ifindex);
  acknowledged(fmt::format("set-up ifindex={}", ifindex), request, sequence);
}

void Netlink::add_address(std::uint32_t ifindex, const InterfaceAddress& address) {
  netlink::Buffer request;
  const auto sequence = next_sequence();
  netlink::put_address(request, sequence, ifindex, address);
  acknowledged(AddressFact{ifindex, address}, request, sequence);
}

void Netlink::remove_address(std::uint32_t ifindex, const InterfaceAddress& address) {
  netlink::Buffer request;
  const auto sequence = next_sequence();
  netlink::put_remove_address(request, sequence, ifindex, address);
  acknowledged(
      fmt::format("remove-address ifindex={} address={}", ifindex, to_string(address.address)),
      request, sequence);
}

void Netlink::add_route(const OwnRoute& route) {
  netlink::Buffer request;
  const auto sequence = next_sequence();
  const auto own = own_routes_.find(route.to);
  netlink::put_add_route(request, sequence, route,
                         own != own_routes_.end() && own->second != route);
  auto what =
      fmt::format("add-route to={}/{}", to_string(route.to.address), route.to.prefix_length);
  acknowledged(RouteRequest{std::move(what), EEXIST, route}, request, sequence);
}

void Netlink::remove_route(const InterfaceAddress& to) {
  netlink::Buffer request;
  const auto sequence = next_sequence();
  netlink::put_remove_route(request, sequence, to);
  auto what = fmt::format("remove-route to={}/{}", to_string(to.address), to.prefix_length);
  acknowledged(RouteRequest{std::move(what), ESRCH, std::nullopt}, request, sequence);
  own_routes_.erase(to);
}

void Netlink::schedule_send() {
  if (send_scheduled_) return;
  send_scheduled_ = true;
  asio::post(io_, [this] {
    send_scheduled_ = false;
    send_waiting();
  });
}

void Netlink::send_waiting() {
  netlink::Buffer batch;
  while (requests_.is_open() && !waits_for_room_) {
    batch.clear();
    while (!waiting_.empty() && batch.size() < kSendBytes) {
      batch.insert(batch.end(), waiting_.front().begin(), waiting_.front().end());
      waiting_.pop_front();
    }
    while (!lookups_.empty() && lookups_sent_.size() < kLookupsInFlight &&
           batch.size() < kSendBytes) {
      const auto sequence = next_sequence();
      lookups_.front().put_question(batch, sequence);
      lookups_sent_.emplace(sequence, std::move(lookups_.front()));
      lookups_.pop_front();
    }
    if (batch.empty()) return;
    const int flags = MSG_DONTWAIT | MSG_NOSIGNAL;
    if (::send(requests_.native_handle(), batch.data(), batch.size(), flags) >= 0) continue;
    const int error = errno;
    waiting_.push_front(batch);  // is sent together with the next request
    if (error != EAGAIN) return listener_->request_failed("send", error);
    waits_for_room_ = true;
    requests_.async_wait(asio::posix::stream_descriptor::wait_write, [this](asio::error_code end) {
      if (end) return;
      waits_for_room_ = false;
      send_waiting();
    });
  }
}

}  // namespace sluice::controlplane
