// Sends one acknowledged message to many agents, with a bounded number of calls at a time. Start it
// with Driver::publish(). Destroying it cancels its open calls. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

class Publication {
 public:
  // The agents and the payload must outlive the publication.
  struct Options {
    std::span<const Id> agents;
    Bytes payload;
    std::uint64_t deadline_ns = kNever;
    std::uint32_t flags = 0;
    std::optional<std::uint8_t> priority = {};
    std::optional<TraceContext> trace = {};
    // A quota for a gateway's client. `has_quota` decides about every call except a sole one, and
    // `count` gets 1 when a call begins and -1 when it ends.
    std::function<bool()> has_quota = [] { return true; };
    std::function<void(int)> count = [](int) {};
  };

  Publication(Engine& engine, Options options);
  ~Publication();
  Publication(const Publication&) = delete;
  Publication& operator=(const Publication&) = delete;

  void advance(std::uint64_t now_ns);
  bool is_done() const noexcept { return next_ == options_.agents.size() && open_.empty(); }
  // Has one entry for each agent. The reason is SLUICE_CLOSED until that agent's call ends.
  std::vector<Failure>& outcomes() noexcept { return outcomes_; }

 private:
  void begin(std::size_t index);

  Engine& engine_;
  Options options_;
  std::size_t next_ = 0;
  std::uint64_t now_ns_ = 0;
  std::map<std::uint64_t, std::size_t> open_;  // maps each call to the index of its agent
  Fifo<Event> ended_;
  std::vector<Failure> outcomes_;
};

}  // namespace sluice::agentlib
