// A simulated program on its host, behind NAT. It has the library's real Driver, with the engine
// and the session, and takes the place of sockets, clock and the program's own code: it makes
// calls, and answers each request with the same text. One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/driver/driver.hpp"
#include "tests/simulation/agents/agenda.hpp"
#include "tests/simulation/agents/ledger.hpp"
#include "tests/simulation/agents/routers.hpp"

namespace sluice::agentlib::fleet {

class Program;

// What all programs share.
struct Site {
  explicit Site(std::uint64_t seed);

  Agenda agenda;
  Routers routers{agenda};
  Ledger ledger;
  std::vector<Program*> by_address;  // nullptr: nobody has it any more
  std::size_t programs = 0;          // that were started
};

// The way between a host and the routers, and its clock.
struct Host {
  std::uint64_t delay_ns = 100'000;
  std::size_t most_bytes = 1472;  // longer datagrams are lost without a report
  std::uint64_t loss = 0;         // percent, like the next two
  std::uint64_t twice = 0;
  std::uint64_t late = 0;
  std::int64_t clock_ahead_ns = 0;
  bool receives = true;
};

class Program final : public Network {
 public:
  static constexpr std::uint64_t kMaxMemory = 256 << 10;

  // `first_router`: the one that its file names first.
  Program(Site& site, Host& host, const std::string& name, std::size_t first_router,
          const std::vector<std::string>& capabilities);

  const Id& id() const noexcept { return id_; }
  bool is_alive() const noexcept { return driver_.has_value(); }
  bool is_ready() const noexcept { return is_alive() && is_open_ && !is_frozen_ && !is_closing_; }
  std::uint64_t memory() { return driver_ ? driver_->engine().status().memory : 0; }
  void call(Task task, const Target& to, std::uint64_t timeout_ns);
  void post(const Target& to);
  // From now on, it has so many places, and its jobs take the times that `job_ns` returns.
  void set_work(std::uint32_t places, std::function<std::uint64_t()> job_ns);
  std::size_t running() const noexcept { return running_.size(); }

  void kill();
  void close();
  // The whole process stands still, or only the program's own code.
  void freeze(std::uint64_t for_ns);
  void stall(std::uint64_t for_ns);
  // Address translation has forgotten the program, and gives it other ports.
  void lose_mappings();
  // A datagram has left a router for this address.
  void receive(std::size_t router, Routers::Address to, const std::string& datagram);

  Status send(std::size_t router, std::span<const Datagram> datagrams) override;
  bool choose_source(std::size_t) override { return false; }
  std::optional<Endpoint> source(std::size_t) const override { return Endpoint{}; }
  std::uint32_t datagram_bytes(std::size_t) const override { return 1472; }

 private:
  std::uint64_t now_ns() const noexcept { return site_.agenda.now_ns(); }
  // Between the numbers of the site and those of the program's file, both ways.
  std::size_t other_number(std::size_t router) const noexcept { return router ^ first_router_; }
  void travel(std::size_t bytes, const std::function<void()>& arrive);
  void note_owner(Bytes datagram);
  void note_duplicate(Bytes datagram);
  void note_sent(const Received& sent);
  void step();
  void take_inbox();
  void take_events();
  void handle(const Event& event);
  void answer(std::uint64_t request, const std::string& text, std::size_t from);
  void stop(std::uint64_t request);
  bool go_on_closing();
  void set_timer();

  Site& site_;
  Host& host_;
  const Id id_;
  const std::size_t number_;
  const std::size_t first_router_;
  std::optional<Driver> driver_;
  std::array<Routers::Address, Routers::kCount> addresses_{};
  std::vector<std::pair<std::size_t, std::string>> inbox_;
  std::vector<std::uint64_t> tasks_;
  std::function<std::uint64_t()> job_ns_ = [this] { return site_.agenda.ms(0, 30); };
  std::map<std::uint64_t, std::uint64_t> running_;  // numbers of tasks, by request
  std::uint64_t timer_ns_ = kNever;
  std::uint64_t stalled_until_ns_ = 0;
  bool is_open_ = false;  // it was registered
  bool is_frozen_ = false;
  bool is_closing_ = false;
};

}  // namespace sluice::agentlib::fleet
