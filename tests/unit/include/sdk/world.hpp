// A network of engines for tests: one router that knows all agents and capabilities, and loses,
// doubles, delays and reorders datagrams by a seeded chance, or is down for a while. Time is
// simulated. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <random>
#include <string>
#include <vector>

#include "sdk/core/engine/engine.hpp"
#include "tests/support/datagram_digest.hpp"

namespace sluice::agentlib {

struct Weather {
  double loss = 0;
  double twice = 0;
  double late = 0;                  // see the last two fields
  double changed = 0;               // one bit, behind the envelope's ids
  std::uint64_t delay_ns = 50'000;  // each way
  std::size_t most_bytes = 2000;    // of a datagram on the way to other agents
  std::uint64_t least_late_ns = 0;
  std::uint64_t most_late_ns = 20 * kNsPerMs - 1;
  // If not 0, the link to each agent has this rate, and drops what would wait longer for it.
  std::uint64_t ns_per_byte = 0;
  std::uint64_t max_queue_ns = 20 * kNsPerMs;
};

class World {
 public:
  struct Agent {
    Id id;
    std::unique_ptr<Engine> engine;
    bool is_up = true;
    std::uint64_t next_ns = kNever;  // when the engine wants to be called
    std::uint64_t link_free_ns = 0;
  };

  explicit World(std::uint64_t seed, Weather weather = {}) : random_(seed), weather_(weather) {}

  std::size_t add(EngineOptions options = {}) {
    Agent& agent = agents_.emplace_back();
    agent.id.bytes[0] = 1;
    store(agent.id.bytes.data() + 8, host_to_network(std::uint64_t{agents_.size()}));
    by_id_[agent.id] = agents_.size() - 1;
    start(agents_.size() - 1, std::move(options));
    return agents_.size() - 1;
  }
  // Starts the program anew: it knows nothing of what was before.
  void start(std::size_t index, EngineOptions options = {}) {
    Agent& agent = agents_[index];
    options.self = agent.id;
    options.tenant = 1;
    options.secret = {index, now_ns};
    options.incarnation = incarnation_at(kEpochNs + now_ns);
    options.epoch_ns = kEpochNs;
    agent.engine = std::make_unique<Engine>(options);
    if (!agent.is_up) agent.next_ns = kNever;  // its timer was not heard
    agent.is_up = true;
  }
  // Lets another program have the agent's registration, and returns the one that had it.
  std::unique_ptr<Engine> replace(std::size_t index, std::unique_ptr<Engine> program) {
    agents_[index].next_ns = kNever;
    return std::exchange(agents_[index].engine, std::move(program));
  }
  // The program goes on after stop().
  void resume(std::size_t index) {
    agents_[index].is_up = true;
    agents_[index].next_ns = kNever;
    flush(index);
  }
  // Completes the first contact between two idle agents, in no time and outside the network.
  void introduce(std::size_t one, std::size_t other) {
    (*this)[one].probe(id(other), now_ns);
    for (const auto& [from, to] : {std::pair(one, other), std::pair(other, one)}) {
      for (Datagram out; (*this)[from].output(out, now_ns);)
        (*this)[to].input(std::as_bytes(std::span(&out.head, 1)), now_ns);
    }
  }
  void offer(std::size_t agent, const Id& capability) { members_[capability].push_back(agent); }
  void forget(std::size_t agent) { by_id_.erase(id(agent)); }
  void remember(std::size_t agent) { by_id_[id(agent)] = agent; }
  void withdraw(std::size_t agent, const Id& capability) {
    std::erase(members_[capability], agent);
  }

  Engine& operator[](std::size_t agent) { return *agents_[agent].engine; }
  const Id& id(std::size_t agent) const { return agents_[agent].id; }
  void stop(std::size_t agent) { agents_[agent].is_up = false; }
  // The router does not know where this agent is, and refuses what it sends.
  void deny(std::size_t agent, bool yes = true) { denied_ = yes ? agent : SIZE_MAX; }
  // Nothing arrives for so long.
  void cut(std::uint64_t for_ns) { cut_until_ns_ = std::max(cut_until_ns_, now_ns + for_ns); }
  bool is_up(std::size_t agent) const { return agents_[agent].is_up; }
  std::size_t size() const { return agents_.size(); }
  Weather& weather() { return weather_; }
  std::mt19937_64& random() { return random_; }
  std::uint64_t datagrams() const { return datagrams_; }

  ReplyOutcome reply(std::size_t agent, std::uint64_t request, std::string_view text,
                     std::uint32_t flags = 0) {
    Payload payload = Payload::copy(std::as_bytes(std::span(text)));
    const ReplyOutcome outcome = agents_[agent].engine->reply(request, payload, flags);
    flush(agent);
    return outcome;
  }
  // Sends what the engine has to send. Call this after each call of an engine.
  void flush(std::size_t index) {
    Agent& agent = agents_[index];
    Datagram out;
    while (agent.is_up && agent.engine->output(out, now_ns)) {
      std::string bytes(reinterpret_cast<const char*>(&out.head), out.head_bytes);
      bytes.append(reinterpret_cast<const char*>(out.body.data()), out.body.size());
      route(std::move(bytes), index);
    }
    const std::uint64_t next = agent.engine->next_ns();
    if (agent.is_up && next < agent.next_ns) {
      agent.next_ns = next;
      wire_.push({next, ++order_, index, {}});
    }
  }

  // Runs until the agent has an event. Other agents' events stay where they are.
  std::optional<Event> next(std::size_t agent, std::uint64_t within_ns) {
    const std::uint64_t until = now_ns + within_ns;
    for (;;) {
      if (auto event = (*this)[agent].take_event()) return event;
      if (step(until) == SIZE_MAX) return std::nullopt;
    }
  }
  // Goes on to the next moment at which something happens, and returns the agent that it happens
  // to. Returns SIZE_MAX if nothing happens before `until_ns`; that is the time then.
  std::size_t step(std::uint64_t until_ns = kNever) {
    if (wire_.empty() || wire_.top().time_ns > until_ns) {
      if (until_ns != kNever) now_ns = until_ns;
      return SIZE_MAX;
    }
    const Flight flight = wire_.top();
    wire_.pop();
    now_ns = std::max(now_ns, flight.time_ns);
    Agent& agent = agents_[flight.to];
    if (!agent.is_up) return flight.to;
    if (flight.bytes.empty()) {
      if (flight.time_ns != agent.next_ns) return flight.to;  // another timer is set by now
      agent.next_ns = kNever;
      agent.engine->advance(now_ns);
    } else {
      agent.engine->input(std::as_bytes(std::span(flight.bytes)), now_ns);
    }
    flush(flight.to);
    return flight.to;
  }

  std::uint64_t now_ns = kNsPerSecond;
  bool by_key = false;                        // members are chosen by the routing key, not in turn
  std::function<void(std::string&)> rewrite;  // may change each datagram that is sent
  std::function<void(const std::string&)> watch;    // gets each datagram that is sent
  std::function<bool(const std::string&)> loses;    // the datagram, without a notice
  std::function<bool(const std::string&)> limits;   // the datagram is above the tenant's rate
  std::function<bool(const std::string&)> refuses;  // the datagram, by a rule of the router
  std::function<NoticeReason()> tells_missing = [] { return NoticeReason::kUnknownDestination; };

 private:
  static constexpr std::uint64_t kEpochNs = 1'800'000'000 * kNsPerSecond;

  struct Flight {
    std::uint64_t time_ns;
    std::uint64_t order;
    std::size_t to;
    std::string bytes;  // empty: a timer
    bool operator<(const Flight& other) const {
      return std::tie(time_ns, order) > std::tie(other.time_ns, other.order);
    }
  };

  bool chance(double of) { return of > 0 && std::uniform_real_distribution<>()(random_) < of; }

  void route(std::string bytes, std::size_t from) {
    ++datagrams_;
    DatagramDigest::add(bytes, now_ns);
    if (rewrite) rewrite(bytes);
    if (watch) watch(bytes);
    if (now_ns < cut_until_ns_) return;
    const auto e = load<Envelope>(bytes.data());
    if (from == denied_) {
      if ((e.flags & message_flag::kNotify) != 0) notify(e, from, NoticeReason::kSourceDenied);
      return;
    }
    if (refuses && refuses(bytes)) return notify(e, from, NoticeReason::kRefused);
    if (loses && loses(bytes)) return;
    if (limits && limits(bytes)) {
      if ((e.flags & message_flag::kNotify) != 0) notify(e, from, NoticeReason::kRateLimited);
      return;
    }
    std::vector<std::size_t> to;
    if ((e.flags & message_flag::kCapability) == 0) {
      if (const auto at = by_id_.find(e.destination); at != by_id_.end()) to = {at->second};
    } else if (const auto at = members_.find(e.destination); at != members_.end()) {
      to = at->second;
      std::erase_if(to, [&](std::size_t one) { return one == from || !is_up(one); });
      if ((e.flags & message_flag::kAllMembers) == 0 && to.size() > 1)
        to = {to[(by_key ? e.routing_key.get() : turn_++) % to.size()]};
    }
    const bool is_too_big = bytes.size() > weather_.most_bytes;
    if ((to.empty() || is_too_big) && (e.flags & message_flag::kNotify) != 0) {
      return notify(e, from, is_too_big ? NoticeReason::kTooBig : tells_missing());
    }
    if (is_too_big) return;
    for (const std::size_t one : to) {
      for (int copies = chance(weather_.twice) ? 2 : 1; copies > 0; --copies) {
        if (chance(weather_.loss)) continue;
        std::uint64_t& free_ns = agents_[one].link_free_ns;
        if (free_ns > now_ns + weather_.max_queue_ns) continue;
        free_ns = std::max(free_ns, now_ns) + (bytes.size() * weather_.ns_per_byte);
        std::uint64_t delay = weather_.delay_ns + (free_ns - now_ns);
        if (chance(weather_.late)) {
          delay += weather_.least_late_ns +
                   random_() % (weather_.most_late_ns - weather_.least_late_ns + 1);
        }
        wire_.push({now_ns + delay, ++order_, one, bytes});
      }
    }
  }
  void notify(const Envelope& about, std::size_t from, NoticeReason reason) {
    Envelope e = about;
    e.type = std::to_underlying(MessageType::kNotice);
    e.reason = std::to_underlying(reason);
    e.flags = 0;
    e.payload_length.set(kNoticePayloadBytes);
    std::string bytes(reinterpret_cast<const char*>(&e), sizeof e);
    bytes.append(reinterpret_cast<const char*>(&about), sizeof about);
    wire_.push({now_ns + weather_.delay_ns, ++order_, from, bytes});
  }

  std::mt19937_64 random_;
  Weather weather_;
  std::vector<Agent> agents_;
  std::map<Id, std::size_t> by_id_;
  std::map<Id, std::vector<std::size_t>> members_;
  std::priority_queue<Flight> wire_;
  std::uint64_t cut_until_ns_ = 0;
  std::size_t denied_ = SIZE_MAX;
  std::uint64_t order_ = 0;
  std::uint64_t turn_ = 0;
  std::uint64_t datagrams_ = 0;
};

}  // namespace sluice::agentlib
