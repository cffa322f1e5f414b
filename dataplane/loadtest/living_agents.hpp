// Millions of agents that register at a router and renew their leases as real ones do: signed at
// first, then with short heartbeats if the router takes them (sluice/wire/heartbeat.hpp). Makes and
// reads frames; the caller has the port and the clock. 44 bytes per agent. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <queue>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/agent/hmac.hpp"
#include "sluice/loadtest/fleet.hpp"
#include "sluice/loadtest/frame.hpp"
#include "sluice/wire/heartbeat.hpp"

namespace sluice::loadtest {

struct LivingOptions {
  Link link;
  std::vector<std::uint8_t> key;   // of the tenant; empty: requests have no MAC
  std::uint32_t lease_s = 0;       // 0: the router's default
  std::uint32_t capabilities = 0;  // each agent offers one of so many; 0: none
  bool signed_only = false;        // as agents of releases without short heartbeats
};

struct LivingCounts {
  std::uint64_t agents = 0;           // that were started
  std::uint64_t registered = 0;       // of these, those that the router has accepted at least once
  std::uint64_t signed_sent = 0;      // registrations, also repeated ones
  std::uint64_t accepted = 0;         // of these
  std::uint64_t refused = 0;          // of these
  std::uint64_t busy = 0;             // of these: were told to come back later
  std::uint64_t short_sent = 0;       // heartbeats
  std::uint64_t renewed = 0;          // of these
  std::uint64_t without_control = 0;  // of these: were answered that no control plane runs
  std::uint64_t unknown = 0;          // of these: were told to register again
  std::uint64_t late = 0;             // times that an agent had no answer for a whole lease
  std::uint64_t messages_sent = 0;
  std::uint64_t messages_received = 0;
  std::uint64_t callers = 0;  // agents that have got a ticket for reports
  std::uint64_t reports_sent = 0;
  std::uint64_t reported = 0;  // of these
};

class LivingAgents {
 public:
  LivingAgents(LivingOptions options, Places places);

  // Starts agents. `at_once`: all send at once, and again until they are accepted; otherwise only a
  // few hundred wait for an answer at any time. Returns false if there are not so many places.
  bool start(std::uint32_t agents, bool at_once);
  // The oldest agents that still live stop without a word.
  void kill(std::uint32_t agents);
  // So many agents renew once as those of releases without short heartbeats.
  void sign(std::uint32_t agents);
  // From now on, the time between two heartbeats of an agent is so many percent of the usual one.
  void stretch(std::uint32_t percent) { period_percent_ = percent; }
  // From now on, the agents that have been started so far send messages to each other.
  void send_messages(double per_second);
  // From now on, so many of the first agents report calls, as often as the router asks. They make
  // none, and repeat no report.
  void report_calls(std::uint32_t agents);

  // Call this before each burst of write() or read().
  void set_time(std::uint64_t monotonic_ns, std::uint64_t realtime_ns);
  // Writes the next frame that is due, and returns its length; 0: none is.
  std::size_t write(std::uint8_t* frame);
  void read(const std::uint8_t* frame, std::size_t bytes);

  const LivingCounts& counts() const { return counts_; }
  const std::string& last_refusal() const { return last_refusal_; }

 private:
  enum class Step : std::uint8_t { kIdle, kWaiting, kSent };  // of a signed registration
  struct Agent {
    Id id;
    Ticket ticket;              // nil: it has none
    std::uint32_t sign_ms = 0;  // kIdle: when the ticket is to be replaced; kSent: when it was sent
    std::uint32_t answered_ms = 0;
    Step step = Step::kWaiting;
    std::uint8_t tries = 0;  // of the registration, or heartbeats without an answer
    bool registered : 1 = false;
    bool paced : 1 = false;  // counts among those that wait for an answer
    bool plain : 1 = false;  // does not ask for a ticket this time
  };
  struct Caller {
    Ticket ticket;  // nil: it has none
    std::uint16_t number = 0;
  };
  using Timed = std::pair<std::uint32_t, std::uint32_t>;  // a time in ms, and an agent's number

  std::uint32_t below(std::uint32_t end) { return static_cast<std::uint32_t>(random_() % end); }
  std::string name_of(std::uint32_t number) const;
  void want_signed(std::uint32_t number);
  void end_sent(Agent& agent, Step next);
  void repeat(std::uint32_t number, std::uint32_t wait_ms);
  void repeat_unanswered();

  std::size_t write_signed(std::uint8_t* frame);
  std::size_t write_registration(std::uint8_t* frame, std::uint32_t number);
  std::size_t write_heartbeat(std::uint8_t* frame);
  std::size_t write_report(std::uint8_t* frame);
  std::size_t write_message(std::uint8_t* frame);
  std::size_t write_from(std::uint8_t* frame, std::uint32_t number, const Envelope& envelope,
                         std::string_view payload) const;
  std::uint32_t number_at(const Endpoint& endpoint) const;
  void read_register_reply(std::uint32_t number, std::string_view payload);
  void read_short_reply(std::uint32_t number, const HeartbeatReply& reply);

  LivingOptions options_;
  Places places_;
  HmacKey key_;
  std::vector<IpAddress> hosts_;  // ascending
  std::deque<Agent> agents_;
  std::uint32_t dead_ = 0;  // the first ones
  std::mt19937_64 random_{std::random_device()()};
  LivingCounts counts_;
  std::string last_refusal_;

  std::uint64_t began_ns_ = 0;
  std::uint64_t now_ns_ = 0;
  std::uint32_t now_ms_ = 0;  // since began_ns_
  std::uint64_t realtime_ns_ = 0;

  std::deque<std::uint32_t> urgent_;  // to sign at once
  std::deque<std::uint32_t> paced_;   // to sign when few enough wait for an answer
  std::deque<Timed> sent_;
  std::priority_queue<Timed, std::vector<Timed>, std::greater<>> later_;
  std::uint32_t unanswered_ = 0;  // of those that are paced
  std::uint32_t paused_until_ms_ = 0;
  std::uint32_t frames_ = 0;

  std::uint32_t lease_s_ = 0;  // as the router has granted it; 0: not yet
  std::uint32_t heartbeat_s_ = 0;
  std::uint32_t period_percent_ = 100;
  std::uint32_t next_beat_ = 0;  // the agents take turns
  double beats_due_ = 0;
  double messages_per_second_ = 0;
  double messages_due_ = 0;
  std::uint32_t talkers_ = 0;
  std::vector<Caller> callers_;
  std::uint32_t report_s_ = 0;  // as the router has said last; 0: not yet
  std::uint32_t next_report_ = 0;
  double reports_due_ = 0;
};

}  // namespace sluice::loadtest
