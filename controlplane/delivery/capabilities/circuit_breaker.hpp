// Takes this router's failing replicas out of the rotation of an address, and tries them again
// after a growing time. The evidence comes from surveys of all routers (api/calls). A router first
// claims an ejection, and carries it out only if the next survey shows that the claims and
// ejections of all routers leave half of the replicas in rotation. Of two routers that decide at
// the same time, at least one therefore sees the other. Only the control thread uses this class.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/routing/tables/circuit_census.hpp"
#include "controlplane/routing/tables/roster.hpp"

namespace sluice::config {
struct Capability;
}

namespace sluice::controlplane {

class AddressBook;
class AgentTable;
class MemberGroups;

// Holds what one survey has found about one tenant's calls to an address.
struct CircuitEvidence {
  enum class Latest : std::uint8_t { kNoCalls, kOpen, kGood, kBad };
  struct Replica {
    bool is_outlier = false;   // It clearly fails, and other replicas do not.
    std::uint64_t errors = 0;  // Counts the failures of the last minute that were its fault.
    Latest latest = Latest::kNoCalls;  // Rates its calls of the last 10 to 20 s.
  };

  RosterKey key;
  std::string name;  // Callers write the address in this way.
  std::map<Id, Replica> replicas = {};
  CircuitCensus census = {};  // This is the sum of the routers that have sent one.
  bool is_complete = true;    // No router was silent.
};

struct GuardedService {
  std::uint16_t tenant = 0;
  std::string address;
  std::vector<std::string> ejected = {};  // These are the names of this router's replicas.
  std::uint64_t ejected_elsewhere = 0;
  std::uint64_t ejections = 0;
};

class CircuitBreaker {
 public:
  // Returns a number that changes when the agent's program restarts.
  using ProgramOf = std::function<std::uint16_t(std::uint32_t slot)>;
  CircuitBreaker(const AgentTable& agents, MemberGroups& groups, const AddressBook& book,
                 ProgramOf program_of)
      : agents_(agents), groups_(groups), book_(book), program_of_(std::move(program_of)) {}

  // The replicas of addresses that are no longer guarded return at the next tick.
  void configure(const std::vector<config::Capability>& entries);
  // Call this several times a second, because the first trial is shorter than a second.
  void tick(std::uint64_t now_ns);

  // Says what the next survey must cover. No survey is needed if nothing is guarded.
  struct Agenda {
    std::set<RosterKey> guarded;                              // These have replicas here.
    std::set<std::pair<std::uint16_t, std::string>> watched;  // These matter even without errors.
  };
  Agenda agenda() const;
  // The survey must have begun after the previous survey's evidence was judged.
  void judge(const CircuitEvidence& evidence);

  CircuitCensus census(const RosterKey& key) const;
  std::vector<GuardedService> services() const;
  std::size_t count() const { return circuits_.size(); }

 private:
  enum class Stage : std::uint8_t {
    kLeft,     // The process has ended, but callers may still report its failures.
    kWatched,  // The replica is in rotation, but is suspected or has returned recently.
    kClaimed,
    kOut,
    kTrial,     // It is in rotation for a moment.
    kAwaiting,  // It is out again until the callers have reported on the trial.
  };
  struct Circuit {
    std::string service;  // Only evidence under this name counts.
    std::string replica;
    std::uint16_t program = 0;
    Stage stage = Stage::kWatched;
    std::uint64_t until_ns = 0;
    std::uint64_t errors = 0;  // The previous survey has found this many.
    unsigned ejections = 0;
    unsigned trials = 0;        // Counts the trials since the last ejection.
    bool is_unsettled = false;  // Outcomes of earlier calls would be mistaken for the next trial's.

    bool is_held() const { return stage >= Stage::kClaimed; }
    bool is_ejected() const { return stage >= Stage::kOut; }
  };
  using Key = std::pair<Id, RosterKey>;  // The replica's id comes first.
  struct Guard {
    std::string address;
    std::map<std::uint16_t, bool> is_on;  // The key is a tenant, or AddressUse::kAllTenants.
  };
  class Limit;

  bool is_guarded(const RosterKey& key) const;
  std::uint64_t replicas_elsewhere(const RosterKey& key) const;
  // Returns false if the circuit is to be removed.
  bool advance(const Key& key, Circuit& circuit);
  void suspect_outliers(const CircuitEvidence& evidence);
  void judge(const Key& key, Circuit& circuit, const CircuitEvidence::Replica& found,
             const Limit& limit);
  void eject(const Key& key, Circuit& circuit);
  void put_back(const Key& key, Circuit& circuit, std::string_view reason);
  void enter(const Key& key, Circuit& circuit, Stage stage, std::uint64_t for_ns);
  void apply(const Key& key, const Circuit& circuit);

  const AgentTable& agents_;
  MemberGroups& groups_;
  const AddressBook& book_;
  ProgramOf program_of_;
  std::map<Id, Guard> guards_;
  std::map<Key, Circuit> circuits_;
  std::map<RosterKey, std::uint64_t> ejections_;
  std::uint64_t now_ns_ = 0;
};

}  // namespace sluice::controlplane
