// How an agent reaches its routers: by a socket for each, or by memory that it shares with a router
// on the same host. Also receives the kernel's reports of changed host addresses. A router that
// cannot be reached at present is tried again when it is next used. One thread at a time, unless a
// function says otherwise.
#pragma once

#include <poll.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sdk/core/driver/network.hpp"
#include "sdk/core/io/bulk.hpp"
#include "sdk/core/local/attachment.hpp"
#include "sdk/core/session/identity.hpp"
#include "sdk/core/session/router_list.hpp"
#include "sluice/agent/udp_socket.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::agentlib {

class Links final : public Network {
 public:
  // `local`: the address to which the sockets are bound; see UdpSocket::open().
  explicit Links(std::vector<RouterAddress> routers, std::optional<Endpoint> local = std::nullopt);

  // Makes the memory for routers on this host. Call this first.
  Status share_memory();
  // Replaces the routers, and keeps the links of those that stay. No other thread may use any
  // function meanwhile. After an error, a new router on this host cannot be reached.
  Status set_routers(const RouterList& list);
  // Opens the socket for a router, unless it is open.
  Status open(std::size_t router);
  // Returns the number of routers.
  std::size_t size() const noexcept { return sockets_.size(); }

  // Sends the datagrams in order. Those that the kernel does not accept within a few milliseconds
  // are lost.
  Status send(std::size_t router, std::span<const Datagram> datagrams) override;
  void send_with_checksum(std::size_t router, const Datagram& datagram) override;
  // For messages that nobody repeats: returns how many were taken, without waiting, and joins none.
  // Fails if the first one cannot be sent.
  Result<std::size_t> try_send(std::size_t router, std::span<const agent::Outgoing> messages);
  // Receives datagrams from a router. Returns whether there may be more.
  Result<bool> receive(std::size_t router);
  // The datagrams of the last receive(), valid until the next one.
  std::span<const Bytes> received() const noexcept { return received_; }
  // Returns whether the last receive(), which was for this router, got a burst that its socket
  // could have received, and could also send, as one joined packet.
  bool has_unjoined_burst(std::size_t router) const noexcept {
    return inbox_.has_unjoined_burst() && outboxes_[router].joins();
  }
  // Returns how many packets the last receive() got, if any of them was joined, and otherwise 0.
  std::size_t packets_if_joined() const noexcept { return packets_if_joined_; }

  // Attaches to routers on this host again after their restart. Call go_on() with each step and at
  // next_ns(). Returns a router that has become reachable, if there is one.
  std::optional<std::size_t> go_on(std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept;
  // The known reason why a router does not answer, if there is one. `doing` begins the text of a
  // socket's error; by default, that says whether it was sending or receiving.
  std::optional<Error> why_silent(std::size_t router, const char* doing = nullptr) const;
  // Enables the signals of routers on this host before a thread sleeps on the descriptors. Returns
  // false if something has already arrived. Any thread may call this and the next three functions.
  bool prepare_to_sleep() noexcept;
  // Sets whether routers on this host make their descriptor readable when they send.
  void set_signals(bool on) noexcept;
  // Returns whether datagrams wait in shared memory. Sockets are not checked.
  bool has_input() const noexcept {
    return std::ranges::any_of(attached_, [](const Attachment* one) { return one->has_input(); });
  }
  // Returns whether any router is configured to use shared memory.
  bool has_attachments() const noexcept { return !attached_.empty(); }

  std::optional<Endpoint> source(std::size_t router) const override;
  bool choose_source(std::size_t router) override;
  // Reads the kernel's reports of changed addresses, and chooses the sources again. Returns whether
  // a socket has changed its source since the last call, for whatever reason.
  bool follow_addresses();

  std::uint32_t datagram_bytes(std::size_t router) const override;
  std::uint32_t interface_bytes(std::size_t router) const override;
  // The address of an attached router on this host.
  const Endpoint& address(std::size_t router) const { return attachments_[router]->router(); }
  // How many bytes of messages the socket holds until they are read.
  std::uint32_t buffer_bytes(std::size_t router) const;

  // How many datagrams the sockets have dropped because they were not read in time. Wraps around.
  std::uint32_t overflows() const noexcept;

  // Returns the descriptors to wait for: the open sockets, the signals of routers on this host, and
  // the reports of changed addresses.
  const std::vector<pollfd>& descriptors() const noexcept { return polls_; }

 private:
  struct SocketError {
    int number = 0;  // errno; 0: none, or data came after it
    // The failed action for the error's text: "sending to" or "receiving from".
    const char* doing = "";
  };

  // Writes to a router's shared memory, and silently drops what does not fit within 3 ms. Fails
  // only if the router is down.
  Status send_to_attached(Attachment& router, std::span<const Datagram> datagrams);

  std::vector<RouterAddress> routers_;
  std::optional<Endpoint> local_;
  // The shared memory of each router, which is null unless it is on this host.
  std::vector<std::unique_ptr<Attachment>> attachments_;
  // The elements of `attachments_` that are not null.
  std::vector<Attachment*> attached_;
  // Each router's socket, if it is open, with its last error and its sending side.
  std::vector<std::optional<agent::UdpSocket>> sockets_;
  std::vector<SocketError> errors_;
  std::vector<Outbox> outboxes_;
  Inbox inbox_;
  // The datagrams that were last received through shared memory.
  std::vector<Bytes> in_memory_;
  // Refers to `in_memory_`, or to the datagrams of `inbox_`.
  std::span<const Bytes> received_;
  std::size_t packets_if_joined_ = 0;
  // Receives the kernel's reports of changed addresses.
  UniqueFd netlink_;
  // How often the sockets had changed their source address at the last follow_addresses().
  std::uint64_t moves_ = 0;
  // The share of overflows() from sockets that have been closed.
  std::uint32_t closed_overflows_ = 0;
  std::vector<pollfd> polls_;
};

}  // namespace sluice::agentlib
