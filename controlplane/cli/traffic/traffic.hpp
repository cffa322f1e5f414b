// Code shared by ping, send and listen: the agent that they act as, a clean stop on Ctrl-C, the
// progress line, and results as text and JSON. One thread.
#pragma once

#include <array>
#include <csignal>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/cli/shell/context.hpp"
#include "sdk/core/session/identity.hpp"
#include "sluice/agent/selector_sync.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/loadtest/histogram.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::cli {

// Blocks SIGPIPE during its lifetime, so that a command whose reader has gone, as in `| head`,
// gives up its lease before the signal ends it. Create it before the agent.
class DeferredSigpipe {
 public:
  DeferredSigpipe() noexcept;
  ~DeferredSigpipe();
  DeferredSigpipe(const DeferredSigpipe&) = delete;
  DeferredSigpipe& operator=(const DeferredSigpipe&) = delete;

 private:
  sigset_t before_{};
};

// Catches SIGINT and SIGTERM during its lifetime, so that an interrupted run still prints its
// result and gives up its lease. A second Ctrl-C ends the process at once. Create it only when the
// agent is registered, and call requested() at least every kLookAgain.
class StopSignal {
 public:
  static constexpr std::chrono::milliseconds kLookAgain{100};

  StopSignal();
  ~StopSignal();
  StopSignal(const StopSignal&) = delete;
  StopSignal& operator=(const StopSignal&) = delete;
  bool requested() noexcept;  // makes a system call, but no longer after it has returned true

 private:
  void restore() noexcept;

  int fd_ = -1;
  sigset_t before_{};
  bool requested_ = false;
};

// The destination of messages: the id of DESTINATION, and the flags that --capability and
// --all-members set.
struct Destination {
  Id id;
  std::uint8_t flags = 0;
  std::string router;      // its name, if the destination is one
  std::string expression;  // if it is an expression or a pattern
  std::string capability;  // as it was given, if the destination is one
};
Result<Destination> destination_of(const Context& c);
// Explains a notice with this reason to the user if it concerns a router or a capability; otherwise
// empty.
std::string advice_on(const Destination& to, std::string_view reason);

// The agent that a command acts as, from its options, --file and the environment.
struct OwnAgent {
  agentlib::Identity identity;
  std::optional<Endpoint> local;  // to bind
  std::vector<std::string> capabilities;
  agent::SelectorChanges selectors;
};
// `sends_data`: the command sends the user's data in single datagrams, which cannot be encrypted.
Result<OwnAgent> own_agent(const Context& c, bool sends_data);

// A progress line that is overwritten once a second on a terminal; prints nothing elsewhere.
class Progress {
 public:
  Progress(const Context& c, std::uint64_t now_ns)
      : c_(c), on_(c.environment.terminal && !c.json), next_ns_(now_ns + kNsPerSecond) {}
  ~Progress() { clear(); }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;
  bool due(std::uint64_t now_ns) noexcept;
  void print(std::string_view line);
  void clear();

 private:
  const Context& c_;
  bool on_;
  bool shown_ = false;
  std::uint64_t next_ns_;
};

// ping --route (ping_route.cpp).
class Participant;
Outcome ping_route(Context& c, Participant& agent, const Destination& to, StopSignal& stop);

using Notices = std::map<std::string, std::uint64_t>;  // by reason

// "p50 12.1 us, p90 ..."; empty for an empty histogram.
std::string latency_text(const loadtest::Histogram& h);
// {"count": .., "min_ns": .., "mean_ns", "p50_ns", "p90_ns", "p99_ns", "p999_ns", "max_ns"}
void write_latency(JsonWriter& json, std::string_view name, const loadtest::Histogram& h);
std::string notices_text(const Notices& notices);
void write_notices(JsonWriter& json, const Notices& notices);
std::string reason_of(const Envelope& notice);
double rate_of(std::uint64_t count,
               std::uint64_t ns) noexcept;  // events per second; 0 if no time has passed

// Fails unless the command has --file, or the environment has a pass.
Status check_agent_is_given(const Context& c);
// Routers send an agent's messages to the program that registered last. So only one command at a
// time may act as the agent of --file: each locks that file until the descriptor is closed.
UniqueFd wait_for_turn(const Context& c);

}  // namespace sluice::cli
