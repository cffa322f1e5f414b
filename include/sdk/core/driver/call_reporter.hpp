// Decides when the counted calls go to the first router, and repeats each report until that has
// confirmed it (sluice/wire/heartbeat.hpp). An agent without calls has no timer. Has no sockets and
// no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/engine/engine.hpp"
#include "sdk/core/session/session.hpp"
#include "sluice/base/quick_random.hpp"

namespace sluice::agentlib {

class CallReporter {
 public:
  CallReporter(Engine& engine, Session& session, std::uint64_t seed);

  // Call this after each input for the session.
  void follow(std::uint64_t now_ns);
  // Returns whether this answer of the type heartbeat-reply is about a report.
  bool take_answer(const Envelope& envelope, std::uint64_t now_ns);

  std::uint64_t next_ns() const noexcept {
    if (!ticket_) return kNever;
    if (!waiting_.empty()) return due_ns_;
    if (counts_.first_ns() == kNever) return kNever;
    const std::uint64_t failed_ns = counts_.failed_ns();
    return std::min(counts_.first_ns() + wait_ns_,
                    failed_ns == kNever || had_failures_ ? kNever : failed_ns + wait_ns_ / 5);
  }
  // Call this while the router answers nothing, which is no reason to give a report up.
  void excuse_silence() noexcept { tries_ = std::min(tries_, kBackOffSteps); }
  // Returns the datagram to send now, if any.
  std::optional<std::string> next(std::uint32_t datagram_bytes, std::uint64_t round_trip_ns,
                                  std::uint64_t now_ns);

  // Makes all that is counted due at once, because the agent ends. Returns true as long as a
  // confirmation is worth waiting for.
  bool finish(std::uint64_t round_trip_ns, std::uint64_t now_ns);
  // Returns the datagrams for all that is not confirmed, and forgets it.
  std::vector<std::string> take_rest(std::uint32_t datagram_bytes, std::uint64_t now_ns);

 private:
  static constexpr std::uint32_t kBackOffSteps = 12;

  void set_interval(std::uint64_t interval_ms);
  void write(std::uint32_t datagram_bytes, std::uint64_t now_ns);
  std::string first_datagram(std::uint32_t datagram_bytes, std::uint64_t now_ns);
  void go_on(std::uint64_t now_ns);

  Engine& engine_;
  CallCounts& counts_ = engine_.call_counts();
  Session& session_;
  QuickRandom random_;
  std::optional<Ticket> ticket_;
  Id router_;
  std::uint32_t followed_ = 0;  // ReportTerms::replies
  std::uint32_t interval_s_ = 0;
  std::uint64_t wait_ns_ = 0;         // about as long; drawn anew for each round
  std::vector<std::string> waiting_;  // payloads; the last one is sent first
  std::uint64_t due_ns_ = 0;          // of that one
  std::uint64_t written_ns_ = 0;
  std::uint32_t tries_ = 0;
  std::uint32_t sequence_ = 0;
  std::uint16_t number_ = 0;
  bool had_failures_ = false;  // in the last round, so more of them are no news
  std::uint64_t finish_ns_ = kNever;
};

}  // namespace sluice::agentlib
