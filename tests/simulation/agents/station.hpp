// Agents for measurements of the transport. Each has the library's real Driver, with encryption,
// and reaches one router through a Line of its own. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sdk/core/driver/driver.hpp"
#include "tests/simulation/agents/link.hpp"
#include "tests/simulation/agents/routers.hpp"

namespace sluice::agentlib::fleet {

class Station;

class Testbed {
 public:
  explicit Testbed(std::uint64_t seed, Seal seal = Seal::kRequired);

  // Starts an agent on a fast line. It is registered after run().
  Station& add(const EngineOptions& options = {});
  std::uint64_t now_ns() const noexcept { return agenda.now_ns(); }
  // Runs until the condition holds, for at most two minutes. Returns the seconds that this took.
  double run_until(const std::function<bool()>& is_done);

  Agenda agenda;
  Routers routers{agenda};
  std::deque<Station> stations;
};

class Station final : public Network {
 public:
  // A streamed reply, which waits in `chunks` while it is paused.
  struct Stream {
    std::uint64_t call = 0;
    Fifo<Event> chunks;
    std::size_t chunks_to_read = SIZE_MAX;  // It pauses after so many more.
  };

  Station(Testbed& testbed, EngineOptions options);

  const Id& id() const noexcept { return id_; }
  Engine& engine() noexcept { return driver_.engine(); }
  void serve(const std::string& capability);
  // These return the call. A timeout of 0 means none.
  std::uint64_t send_message(const Station& to, std::size_t bytes, std::uint64_t timeout_s = 60);
  std::uint64_t request(const Station& to, std::uint64_t timeout_s = 60);
  std::uint64_t request(const Target& to, std::uint32_t flags = 0);
  // Gives the engine both forms of the message, as the library does with the option `compress`.
  std::uint64_t send_compressible(const Station& to, std::string_view text);
  Stream& open_stream(const Station& to);
  void cancel(std::uint64_t call);
  // Answers a request that on_request has left open.
  void reply(std::uint64_t request);
  // Writes a chunk of a reply as soon as there is room. It starts with the present time.
  void write(std::uint64_t request, std::size_t bytes, std::size_t count = 1);
  void step();
  // Stops the program for this long. Its socket keeps so many datagrams, and drops the others.
  void pause(std::uint64_t for_ns, std::size_t socket_datagrams);

  Status send(std::size_t router, std::span<const Datagram> datagrams) override;
  bool choose_source(std::size_t) override { return false; }
  std::optional<Endpoint> source(std::size_t) const override { return Endpoint{}; }
  std::uint32_t datagram_bytes(std::size_t) const override { return 1472; }
  void receive(std::string datagram);

  Line line;
  bool is_dead = false;
  std::size_t reply_bytes = 10;
  // If this is set, requests get no reply by themselves.
  std::function<void(std::uint64_t request)> on_request;
  std::function<void(std::uint64_t age_ns)> on_chunk;
  std::function<void()> on_outcome;
  std::function<void(std::string& datagram)> rewrite;  // may change each datagram that it sends
  std::size_t open_calls = 0;
  std::uint64_t received_bytes = 0;  // of whole messages, replies and chunks
  std::vector<Failure> failures;

 private:
  // Chunks that wait for room.
  struct Unwritten {
    std::uint64_t time_ns = 0;
    std::size_t bytes = 0;
    std::size_t count = 0;
  };

  std::uint64_t now_ns() const noexcept { return testbed_.now_ns(); }
  std::uint64_t submit(const Target& to, Payload payload, std::uint64_t timeout_s,
                       CallOptions options);
  void handle(const Event& event);
  void write_chunks(std::uint64_t request);

  Testbed& testbed_;
  const Routers::Address address_;
  const std::string name_ = "sim/paths/station/" + std::to_string(address_);
  const Id id_;
  Driver driver_;
  std::optional<std::size_t> socket_capacity_;  // in datagrams, while the program pauses
  std::vector<std::string> socket_;
  std::deque<Stream> streams_;
  std::map<std::uint64_t, std::deque<Unwritten>> unwritten_;  // by request
  std::uint64_t timer_ns_ = kNever;
};

}  // namespace sluice::agentlib::fleet
