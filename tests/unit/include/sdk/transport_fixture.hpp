// Three engines on a simulated network. The first one sends requests, and the others answer them.
// For tests of the transport; time is virtual, and there is one thread.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib {

class Transport : public ::testing::Test {
 protected:
  struct Outcome {
    std::size_t replies = 0;
    std::vector<Failure> failures;
    std::uint64_t took_ns = 0;
  };

  void ask(const Target& to, std::size_t bytes, CallOptions options = {}) {
    const std::string text(bytes, 'x');
    options.to = to;
    options.payload = Payload::copy(std::as_bytes(std::span(text)));
    options.flags |= SLUICE_ANSWER_WANTED;
    world_[a_].submit(std::move(options), world_.now_ns);
    world_.flush(a_);
    ++open_;
  }
  // Runs until all calls have ended, or for so long. All other agents answer at once.
  Outcome run(std::uint64_t for_ns = 100 * kNsPerSecond) {
    Outcome outcome;
    const std::uint64_t start_ns = world_.now_ns;
    for (std::size_t at; open_ != 0 && (at = world_.step(start_ns + for_ns)) != SIZE_MAX;) {
      while (const auto event = world_[at].take_event()) {
        if (event->kind == SLUICE_EVENT_MESSAGE) {
          ++handled_[at];
          world_.reply(at, event->id, std::string(reply_bytes_, 'y'));
        } else if (event->kind == SLUICE_EVENT_REPLY) {
          ++outcome.replies;
          --open_;
        } else if (event->kind == SLUICE_EVENT_FAILED) {
          outcome.failures.push_back(event->failure);
          --open_;
        }
      }
    }
    outcome.took_ns = world_.now_ns - start_ns;
    return outcome;
  }
  void idle(std::uint64_t for_ns) {
    for (const std::uint64_t until = world_.now_ns + for_ns; world_.step(until) != SIZE_MAX;) {
    }
  }
  std::string error() {
    const Outcome outcome = run();
    return outcome.failures.size() == 1 ? outcome.failures[0].text : "no error";
  }
  void lose_above(std::size_t bytes) {
    world_.loses = [bytes](const std::string& datagram) { return datagram.size() > bytes; };
  }
  // A token bucket for a tenth of a second, as in routers.
  void limit(double rate) {
    world_.limits = [this, rate, tokens = rate / 10, last_ns = world_.now_ns](const auto&) mutable {
      const auto ns = static_cast<double>(world_.now_ns - std::exchange(last_ns, world_.now_ns));
      tokens = std::min(rate / 10, tokens + (rate * ns / 1e9));
      const bool is_over = tokens < 1;
      is_over ? ++dropped_ : --tokens;
      return is_over;
    };
  }
  void give(std::size_t agent, const Envelope& envelope, const Frame& frame) {
    const Datagram::Head head{envelope, frame};
    world_[agent].input(std::as_bytes(std::span(&head, 1)), world_.now_ns);
    world_.flush(agent);
  }
  void record() {
    world_.watch = [this](const std::string& datagram) {
      sent_.push_back(load<Datagram::Head>(datagram.data()));
    };
  }
  // A later program uses the file of b_, answers a request and crashes.
  void double_b(std::uint64_t ahead_ns = 0) {
    auto first = world_.replace(b_, nullptr);
    world_.start(b_);
    world_[b_].options().incarnation += incarnation_at(ahead_ns);
    ask(to(b_), 10);
    ASSERT_EQ(run().replies, 1U);
    idle(kNsPerSecond);
    world_.replace(b_, std::move(first));
  }
  Target to(std::size_t agent) const { return {.id = world_.id(agent)}; }

  World world_{1};
  std::size_t a_ = world_.add();
  std::size_t b_ = world_.add();
  std::size_t c_ = world_.add();
  const Target any_{.id = {{9, 9, 9}}, .capability = true};
  std::map<std::size_t, std::size_t> handled_;  // by agent
  std::vector<Datagram::Head> sent_;
  std::size_t reply_bytes_ = 10;
  std::size_t open_ = 0;
  double dropped_ = 0;
};

}  // namespace sluice::agentlib
