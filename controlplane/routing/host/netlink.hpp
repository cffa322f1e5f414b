// Connects the host module to the kernel over rtnetlink, on the event loop: one socket receives
// changes, the other leads to the thread that sends requests (kernel_thread.hpp), so no call waits
// for the kernel. Requests are sent in batches; if changes are lost because the buffer overran,
// everything is dumped again. Control thread only.
#pragma once

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include "controlplane/routing/host/kernel.hpp"
#include "controlplane/routing/host/kernel_thread.hpp"
#include "controlplane/routing/host/messages.hpp"
#include "controlplane/routing/host/route_messages.hpp"
#include "controlplane/routing/host/route_search.hpp"
#include "sluice/base/result.hpp"

namespace sluice::controlplane {

class Netlink final : public Kernel {
 public:
  static Result<std::unique_ptr<Netlink>> create(asio::io_context& io);
  // Takes over two sockets: one for changes, one for requests and their answers.
  Netlink(asio::io_context& io, int events, int requests);

  // Begins with dumps of links, addresses and neighbours.
  void start(KernelListener& listener);
  void stop();

  void find_route(const IpAddress& destination) override;
  void ask_neighbor(std::uint32_t ifindex, const IpAddress& address) override;
  void probe_neighbor(std::uint32_t ifindex, const IpAddress& address,
                      const MacAddress& mac) override;
  void set_up(std::uint32_t ifindex) override;
  void add_address(std::uint32_t ifindex, const InterfaceAddress& address) override;
  void remove_address(std::uint32_t ifindex, const InterfaceAddress& address) override;
  void add_route(const OwnRoute& route) override;
  void remove_route(const InterfaceAddress& to) override;
  void read_own_routes() override { dump(Dump::kOwnRoutes); }
  void read_again() override { dump_everything(); }
  // The kernel answers in order, and an earlier answer may have been lost.
  bool is_changing() const override { return acknowledgements_.contains(last_change_); }

 private:
  // An interface, or a neighbour at it.
  using Subject = std::pair<std::uint32_t, IpAddress>;
  struct RouteRequest {
    std::string what;
    int harmless_error;
    std::optional<OwnRoute> sets;
  };

  void wait_events();
  void wait_replies();
  void read_all(asio::posix::stream_descriptor& socket, bool is_events);
  void handle(const nlmsghdr& message, bool is_event);
  void handle_end(const nlmsghdr& message);
  void dispatch(const netlink::Parsed& parsed);
  void handle_change(const nlmsghdr& message);
  void handle_listed(const nlmsghdr& message);
  void make_up_for_loss();
  static std::optional<Subject> subject_of(const netlink::Parsed& parsed);
  void go_on(RouteSearch search);
  void forget_objects();
  void end_objects();
  void dump(Dump what);
  void dump_everything();
  void next_dump();
  void schedule_send();
  void send_waiting();
  std::uint32_t next_sequence() { return ++sequence_ == 0 ? ++sequence_ : sequence_; }
  // A request that is reported to the listener if it fails.
  using Asked = std::variant<std::string, AddressFact, RouteRequest>;
  void acknowledged(Asked what, const netlink::Buffer& request, std::uint32_t sequence);
  void refused(const Asked& what, int error);

  asio::io_context& io_;
  std::unique_ptr<KernelThread> thread_;
  asio::posix::stream_descriptor events_;
  asio::posix::stream_descriptor requests_;
  KernelListener* listener_ = nullptr;
  std::vector<std::uint8_t> receive_buffer_;
  std::uint32_t sequence_ = 0;

  std::deque<RouteSearch> lookups_;                              // not sent yet
  std::unordered_map<std::uint32_t, RouteSearch> lookups_sent_;  // by sequence
  std::deque<netlink::Buffer> waiting_;                          // other requests, not sent yet
  std::unordered_map<std::uint32_t, Asked> acknowledgements_;
  std::uint32_t last_change_ = 0;  // the sequence number of the newest of these requests
  // The kernel has confirmed these as the router's. It would replace a route of anybody.
  std::map<InterfaceAddress, OwnRoute> own_routes_;
  netlink::NextHopObjects objects_;
  bool objects_known_ = false;
  std::vector<RouteSearch> without_object_;  // they wait for the dump of the objects
  std::deque<Dump> dumps_;                   // the first one is in progress
  std::uint32_t dump_sequence_ = 0;
  bool dump_interrupted_ = false;
  std::set<Subject> changed_in_dump_;  // what the dump lists of these may be older
  bool send_scheduled_ = false;
  bool waits_for_room_ = false;
};

}  // namespace sluice::controlplane
