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

  // Adopts the router's latest terms, which enable or disable counting. Discards a report that the
  // previous router may have counted. Call this after each input for the session.
  void follow(std::uint64_t now_ns);
  // Handles a heartbeat reply. A confirmation ends the current report and sets the interval, and a
  // rejected ticket renews the registration. Returns false if the reply does not concern a report.
  bool handle_answer(const Envelope& envelope, std::uint64_t now_ns);

  std::uint64_t next_ns() const noexcept {
    if (!ticket_) return kNever;
    if (!waiting_.empty()) return due_ns_;
    if (counts_.first_ns() == kNever) return kNever;
    const std::uint64_t failed_ns = counts_.failed_ns();
    return std::min(counts_.first_ns() + wait_ns_,
                    failed_ns == kNever || had_failures_ ? kNever : failed_ns + wait_ns_ / 5);
  }
  // Keeps the current report below its retry limit. Call this while the router answers nothing.
  void extend_retries() noexcept { tries_ = std::min(tries_, kBackOffSteps); }
  // Returns the datagram to send now, if any: a new report, or a repetition with exponential
  // backoff. A report is discarded after 30 tries.
  std::optional<std::string> next(std::uint32_t datagram_bytes, std::uint64_t round_trip_ns,
                                  std::uint64_t now_ns);

  // Makes all that is counted due at once, because the agent ends. Returns true as long as a
  // confirmation is worth waiting for.
  bool finish(std::uint64_t round_trip_ns, std::uint64_t now_ns);
  // Returns the datagrams for all that is not confirmed, and forgets it.
  std::vector<std::string> pop_rest(std::uint32_t datagram_bytes, std::uint64_t now_ns);

 private:
  // The pause between the tries of a report doubles at most this often.
  static constexpr std::uint32_t kBackOffSteps = 12;

  // Limits the router's interval to the valid range, stores it, and draws a new `wait_ns_`.
  void set_interval(std::uint64_t interval_ms);
  // Serialises the counted calls into pending reports, and resets the counts.
  void write(std::uint32_t datagram_bytes, std::uint64_t now_ns);
  // Returns the datagram of the oldest pending report, and counts one more try.
  std::string current_datagram(std::uint32_t datagram_bytes, std::uint64_t now_ns);
  // Discards the oldest pending report, and makes the next one due.
  void pop_report(std::uint64_t now_ns);

  Engine& engine_;
  CallCounts& counts_ = engine_.call_counts();
  Session& session_;
  QuickRandom random_;
  // The ticket authenticates reports. Without one, nothing is counted or reported.
  std::optional<Ticket> ticket_;
  // The router whose terms were last adopted.
  Id router_;
  // The value of ReportTerms::replies when the terms were last adopted.
  std::uint32_t followed_ = 0;
  std::uint32_t interval_s_ = 0;
  // The interval with random jitter, which is drawn anew for each report.
  std::uint64_t wait_ns_ = 0;
  // The payloads of the pending reports. The last element is sent first, at `due_ns_`.
  std::vector<std::string> waiting_;
  std::uint64_t due_ns_ = 0;
  // When write() last ran. Each datagram states its delay since then.
  std::uint64_t written_ns_ = 0;
  // How often the current report was sent, and the numbers that identify it.
  std::uint32_t tries_ = 0;
  std::uint32_t sequence_ = 0;
  std::uint16_t number_ = 0;
  // Failures make a report due early, unless the previous report also had some.
  bool had_failures_ = false;
  // After finish(), confirmations are awaited until this time.
  std::uint64_t finish_ns_ = kNever;
};

}  // namespace sluice::agentlib
