// A model of a cluster of routers, as agents see it: registrations with leases, clocks and
// standbys, source guard, a tenant's rate, capabilities by turn and by key, notices, echoes and
// reports. The routers know of each other's agents at once, but notice a dead router only after a
// while. One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"
#include "tests/simulation/agents/agenda.hpp"
#include "tests/support/vouching.hpp"

namespace sluice::agentlib::fleet {

class Routers {
 public:
  static constexpr std::size_t kCount = 2;
  static constexpr const char* kByKey = "store";  // other capabilities are served in turn
  // An agent's address and port, as a router sees them.
  using Address = std::uint16_t;

  explicit Routers(Agenda& agenda) : agenda_(agenda) {}

  void take(std::size_t router, Address from, const std::string& datagram);
  void set_up(std::size_t router, bool is_up);
  bool is_up(std::size_t router) const { return died_ns_[router] == 0; }
  // Datagrams a second, for all agents together.
  void set_rate(std::optional<double> rate) { rate_ = rate; }
  // The member of kByKey that has this key at present.
  std::optional<Id> owner(std::uint64_t key) const;
  std::optional<std::size_t> first_router(const Id& agent) const;

  // The sums of all reports of calls.
  struct Reported {
    std::uint64_t calls = 0;
    std::uint64_t failed = 0;
    std::uint64_t timed = 0;
    // How often an agent that offers nothing has changed its first router.
    std::size_t moves = 0;
    std::map<Id, std::set<std::uint16_t>> numbers;  // These reports of each agent were counted.
  } reported;
  bool has_control_plane = true;
  std::uint64_t epoch_ns = kEpochNs;  // The correct wall clock is this far ahead of the agenda.
  test::Vouching vouching;
  std::function<void(std::size_t router, Address to, std::string datagram)> deliver;

 private:
  struct Place {
    std::size_t router = 0;
    Address address = 0;
    std::uint64_t until_ns = 0;
  };
  struct Agent {
    Place first;
    Place standby;
    std::vector<Id> capabilities;
    std::array<std::uint64_t, kCount> request_ns{};  // the last one that each router accepted
    std::array<std::uint16_t, kCount> report{};      // likewise
    std::uint64_t incarnation = 0;
  };
  struct Arrival {
    std::size_t router;
    Address from;
    Received message;
  };

  bool is_valid(const Place& place) const { return agenda_.now_ns() < place.until_ns; }
  const Place* place_of(const Agent& agent) const;
  std::vector<Id> members(const Id& capability) const;
  bool is_over_rate();
  void take_request(const Arrival& in);
  void take_report(const Arrival& in);
  void forward(const Arrival& in, const std::string& datagram);
  void notify(const Arrival& in, NoticeReason reason, std::uint64_t after_ns = 0);
  void answer(const Arrival& in, Envelope envelope, const std::string& payload,
              std::uint64_t after_ns);

  Agenda& agenda_;
  std::map<Id, Agent> agents_;
  std::array<std::uint64_t, kCount> died_ns_{};  // 0: it is up
  std::optional<double> rate_;
  double tokens_ = 0;
  std::uint64_t filled_ns_ = 0;
  std::size_t turn_ = 0;
};

}  // namespace sluice::agentlib::fleet
