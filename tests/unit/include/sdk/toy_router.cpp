#include "tests/unit/include/sdk/toy_router.hpp"

#include <netinet/in.h>
#include <netinet/udp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <ctime>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"
#include "sluice/agent/udp_socket.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"
#include "tests/support/vouching.hpp"
#include "tests/unit/include/sdk/toy_selectors.hpp"

namespace sluice::agentlib {

class ToyRouter::Router {
 public:
  explicit Router(std::uint16_t port) : fd_(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    is_open_ = ::bind(fd_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
    socklen_t size = sizeof address;
    ::getsockname(fd_, reinterpret_cast<sockaddr*>(&address), &size);
    port_ = ntohs(address.sin_port);
    const int bytes = 8 << 20;
    ::setsockopt(fd_, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes);
    ::setsockopt(fd_, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
    const int on = 1;
    ::setsockopt(fd_, SOL_UDP, UDP_GRO, &on, sizeof on);
    thread_ = std::thread([this] { run(); });
  }
  ~Router() {
    stop_ = true;
    thread_.join();
    ::close(fd_);
  }
  bool is_open() const noexcept { return is_open_; }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

  std::atomic<bool> is_up = true;  // false: drops everything
  std::atomic<bool> refuses = false;
  std::atomic<int> to_lose = 0;  // messages between agents
  std::atomic<int> last_load = -1;
  std::atomic<const char*> refused = nullptr;  // a capability
  std::atomic<std::size_t> known = 0;          // agents
  std::atomic<bool> encrypts = false;
  std::atomic<bool> loses_joined = false;
  std::atomic<std::uint64_t> received = 0;  // bytes

 private:
  using Address = sockaddr_in;
  static constexpr Id kId{
      {'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r', 'r'}};

  void run() {
    std::vector<std::byte> buffer(65536);
    while (!stop_) {
      pollfd ready{fd_, POLLIN, 0};
      if (::poll(&ready, 1, 50) != 1) continue;
      for (;;) {
        Address from{};
        std::size_t joined = 0;
        const Bytes got = receive(buffer, from, joined);
        if (got.empty()) break;
        received += got.size();
        if (is_up && (joined == 0 || !loses_joined)) take_all(got, joined, from);
      }
    }
  }

  // `joined`: size of the datagrams that came as one; 0: it is a single one.
  Bytes receive(std::span<std::byte> buffer, Address& from, std::size_t& joined) {
    alignas(cmsghdr) std::array<std::byte, CMSG_SPACE(sizeof(int))> control;
    iovec vector{buffer.data(), buffer.size()};
    msghdr header{};
    header.msg_name = &from;
    header.msg_namelen = sizeof from;
    header.msg_iov = &vector;
    header.msg_iovlen = 1;
    header.msg_control = control.data();
    header.msg_controllen = control.size();
    const ssize_t got = ::recvmsg(fd_, &header, MSG_DONTWAIT);
    if (got <= 0) return {};
    if (const cmsghdr* one = CMSG_FIRSTHDR(&header); one != nullptr && one->cmsg_type == UDP_GRO) {
      joined = static_cast<std::size_t>(load<int>(CMSG_DATA(one)));
    }
    return buffer.first(static_cast<std::size_t>(got));
  }

  // Datagrams that came as one and have the same destination go on as one.
  void take_all(Bytes bytes, std::size_t joined, const Address& from) {
    if (joined == 0) return take(bytes, from);
    const auto to = [&](std::size_t at) { return load<Envelope>(bytes.data() + at).destination; };
    const auto agent = agents_.find(to(0));
    bool is_plain = agent != agents_.end() && to_lose <= 0;
    for (std::size_t at = 0; is_plain && at < bytes.size(); at += joined)
      is_plain = to(at) == agent->first;
    if (is_plain) return send(bytes, agent->second, joined);
    for (; !bytes.empty(); bytes = bytes.subspan(std::min(joined, bytes.size())))
      take(bytes.first(std::min(joined, bytes.size())), from);
  }

  void take(Bytes datagram, const Address& from) {
    const auto in = parse(datagram);
    if (!in) return;
    const Envelope& e = in->envelope;
    if (e.type == std::to_underlying(MessageType::kRegister)) return enter(*in, from);
    if (e.type == std::to_underlying(MessageType::kUnregister)) return remove(e.source);
    if (e.type == std::to_underlying(MessageType::kResolve)) {
      Envelope reply = e;
      reply.source = kId;
      reply.type = std::to_underlying(MessageType::kResolveReply);
      const std::string_view query(reinterpret_cast<const char*>(in->payload.data()),
                                   in->payload.size());
      const std::string found = encrypts
                                    ? test::Vouching{.seal = Seal::kRequired}.answer(
                                          query, static_cast<std::uint64_t>(std::time(nullptr)))
                                    : selectors_.search(query);
      if (!found.empty()) return answer(reply, found, from);
      return answer(reply, ProtobufWriter().number(1, 1).bytes(2, "no expressions here").take(),
                    from);
    }
    if (e.type == std::to_underlying(MessageType::kEcho) && e.destination == kId) {
      Envelope reply = e;
      reply.type = std::to_underlying(MessageType::kEchoReply);
      std::swap(reply.source, reply.destination);
      return answer(reply, {}, from);
    }
    if (e.type == std::to_underlying(MessageType::kLoad))
      return void(last_load = e.message_type.get());
    if (to_lose > 0) return void(--to_lose);
    std::vector<Id> to{e.destination};
    if ((e.flags & message_flag::kCapability) != 0) {
      to = members_[e.destination];
      std::erase(to, e.source);
      if ((e.flags & message_flag::kAllMembers) == 0 && !to.empty()) to = {to[turn_++ % to.size()]};
    }
    bool delivered = false;
    for (const Id& one : to) {
      const auto agent = agents_.find(one);
      if (agent == agents_.end()) continue;
      send(datagram, agent->second);
      delivered = true;
    }
    if (!delivered && (e.flags & message_flag::kNotify) != 0) {
      Envelope notice = e;
      notice.type = std::to_underlying(MessageType::kNotice);
      notice.reason = std::to_underlying(NoticeReason::kUnknownDestination);
      answer(notice, {reinterpret_cast<const char*>(&e), sizeof e}, from);
    }
  }

  void enter(const Received& in, const Address& from) {
    const std::string_view payload(reinterpret_cast<const char*>(in.payload.data()),
                                   in.payload.size());
    Envelope reply = in.envelope;
    reply.source = kId;
    reply.type = std::to_underlying(MessageType::kRegisterReply);
    const char* capability = refused;
    if (refuses || (capability != nullptr && payload.contains(capability))) {
      return answer(reply, ProtobufWriter().number(1, 3).bytes(2, "the token is wrong").take(),
                    from);
    }
    remove(in.envelope.source);
    agents_[in.envelope.source] = from;
    known = agents_.size();
    known.notify_all();
    std::uint64_t standby = 0;
    ProtobufReader signed_request(payload);
    while (const auto part = signed_request.next()) {
      if (part->number != 1) continue;
      ProtobufReader body(part->bytes);
      while (const auto field = body.next()) {
        if (field->number == 2) members_[id_of_name(field->bytes)].push_back(in.envelope.source);
        if (field->number == 5) standby = field->value;
      }
    }
    answer(reply,
           ProtobufWriter()
                   .number(3, 30)
                   .number(4, 10)
                   .bytes(5, std::string(16, 'r'))
                   .number(8, standby)
                   .number(10, std::to_underlying(encrypts ? Seal::kRequired : Seal::kOff))
                   .take() +
               selectors_.change(in.envelope.source, payload),
           from);
  }
  void remove(const Id& agent) {
    agents_.erase(agent);
    for (auto& [capability, members] : members_)
      std::erase(members, agent);
  }

  void answer(Envelope e, std::string_view payload, const Address& to) {
    e.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    std::string bytes(reinterpret_cast<const char*>(&e), sizeof e);
    bytes.append(payload);
    send(std::as_bytes(std::span(bytes)), to);
  }
  void send(Bytes datagram, const Address& to, std::size_t joined = 0) {
    alignas(cmsghdr) std::array<std::byte, CMSG_SPACE(sizeof(std::uint16_t))> control{};
    iovec vector{const_cast<std::byte*>(datagram.data()), datagram.size()};
    msghdr header{};
    header.msg_name = const_cast<Address*>(&to);
    header.msg_namelen = sizeof to;
    header.msg_iov = &vector;
    header.msg_iovlen = 1;
    if (joined != 0) {
      header.msg_control = control.data();
      header.msg_controllen = control.size();
      cmsghdr* size = CMSG_FIRSTHDR(&header);
      size->cmsg_level = SOL_UDP;
      size->cmsg_type = UDP_SEGMENT;
      size->cmsg_len = CMSG_LEN(sizeof(std::uint16_t));
      store(CMSG_DATA(size), static_cast<std::uint16_t>(joined));
    }
    ::sendmsg(fd_, &header, 0);
  }

  int fd_;
  bool is_open_ = false;
  std::uint16_t port_ = 0;
  std::atomic<bool> stop_ = false;
  std::map<Id, Address> agents_;
  std::map<Id, std::vector<Id>> members_;
  ToySelectors selectors_;
  std::size_t turn_ = 0;
  std::thread thread_;
};

ToyRouter::ToyRouter(std::uint16_t port) : router_(std::make_unique<Router>(port)) {}
ToyRouter::~ToyRouter() = default;
bool ToyRouter::is_open() const noexcept {
  return router_->is_open();
}
std::string ToyRouter::address() const {
  return router_->address();
}
void ToyRouter::wait_for_agents(std::size_t count) const {
  for (std::size_t known; (known = router_->known.load()) < count;)
    router_->known.wait(known);
}
int ToyRouter::last_load() const {
  return router_->last_load;
}
std::uint64_t ToyRouter::bytes() const {
  return router_->received;
}
void ToyRouter::set_up(bool up) {
  router_->is_up = up;
}
void ToyRouter::set_refuses(bool refuses) {
  router_->refuses = refuses;
}
void ToyRouter::refuse_capability(const char* name) {
  router_->refused = name;
}
void ToyRouter::lose(int messages) {
  router_->to_lose = messages;
}
std::string ToyRouter::encrypt_with_pass(const std::string& name, const std::string& act_for) {
  router_->encrypts = true;
  agent::PassClaims claims;
  if (!act_for.empty()) claims.act_for = {act_for};
  return agent::make_pass(test::Vouching::key_of(1, 1),
                          test::Vouching().pass_for(name, claims).claims)
      .value();
}

void ToyRouter::set_loses_joined(bool loses) {
  router_->loses_joined = loses;
}

}  // namespace sluice::agentlib
