// Callers and the members of a service at two routers, in virtual time, and the faults that can
// befall them. One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "tests/simulation/agents/program.hpp"

namespace sluice::agentlib::fleet {

enum class Fault : std::uint8_t {
  // No call may fail because of one of these.
  kClose,  // a member is replaced in good order
  kRouterDies,
  kPause,  // of a whole process, for less than two seconds
  kStall,  // of a program's own code
  kNarrowPath,
  kLongPath,
  kRate,
  kLostMapping,
  kClockSteps,  // by seconds
  kBadWeather,  // datagrams are lost, doubled and late
  // Calls that fail because of one of these must name it.
  kNoRate,
  kNoRouter,
  kCallersFreeze,
  // Only the promises of the Ledger hold.
  kCrash,
  kDouble,  // a second program uses the file of an agent, and crashes
  kFreeze,
  kWrongClock,  // by an hour
  kCount,
  // These delay handshakes. They are not part of the mixtures of the faults above.
  kOneWayLoss = kCount,
  kControlPlaneRestart,
  kSleep,  // All wall clocks jump past the expiry of the vouchers.
  kEnd,
};

class Fleet {
 public:
  // Starts all programs, and waits until they are registered.
  explicit Fleet(std::uint64_t seed, Seal seal = Seal::kOff);

  Site& site() noexcept { return site_; }
  // Makes calls of all kinds for so long, and lets these faults happen again and again. Each one
  // ends by itself.
  void run(std::uint64_t for_ns, const std::vector<Fault>& faults);
  // The first caller, which has router 0 first, and a call of it.
  Program& caller() { return *running_[0]; }
  void call(Kind kind, std::size_t bytes) { call(0, kind, bytes); }
  std::uint64_t memory() const;

 private:
  // The agents: two callers, one that is called by name, and the members.
  static constexpr std::size_t kNamed = 2;
  static constexpr std::size_t kFirstMember = 3;
  static constexpr std::size_t kAgents = 6;

  Program& start(std::size_t agent);
  void call(std::size_t caller, Kind kind, std::size_t bytes);
  // Returns how long the fault lasts.
  std::uint64_t cause(Fault fault);
  std::uint64_t disturb(Fault fault, Host& host);
  void replace_when_closed(std::size_t agent);

  Site site_;
  std::array<Host, kAgents> hosts_;
  std::array<Program*, kAgents> running_{};
  std::vector<std::unique_ptr<Program>> programs_;  // also those that have ended
};

}  // namespace sluice::agentlib::fleet
