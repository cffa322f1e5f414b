// Finds agents of other routers by asking these routers, and answers their questions about this
// router's agents. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/claim_table.hpp"
#include "controlplane/cluster/replication/protocol/offer_table.hpp"
#include "controlplane/cluster/replication/protocol/questions.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::replication {

// A router of the cluster that could be asked.
struct KnownRouter {
  Id id;
  std::string name;
  std::uint32_t number = kNoIndex;  // in the claim table; kNoIndex: it was never connected
  bool connected = false;
  bool should_be = false;   // it is up and exchanges agents, so it should be connected
  bool is_old = false;      // it is up, but does not exchange agents
  bool is_reached = false;  // messages for its agents can be sent to it
  bool is_cut_off = false;  // Every path to it is known to be missing or down.
  std::size_t agents = 0;
  bool has_failed = false;       // It is down, but has neither left nor been removed.
  bool has_departed = false;     // It has left for good, was removed, or has expired.
  bool may_have_more = false;    // `agents` may be incomplete.
  std::uint64_t contact_ns = 0;  // when it was last connected, or became known

  // An empty router can get its first subscriber while a lease lasts.
  bool may_have_subscribers(bool is_leased) const {
    return !has_departed && (agents != 0 || may_have_more || (connected ? is_leased : should_be));
  }
  bool is_absent() const { return !connected && may_have_subscribers(false); }
};

// A message that was sent with the trace flag.
struct SoughtTraces {
  Id source;
  std::uint32_t sequence = 0;
};
// The records of a message at other routers, as their LocalAnswers::traces() returns them.
struct FoundTraces {
  std::vector<std::string> records;
  std::vector<std::string> silent;  // routers that did not answer
  std::vector<std::string> unable;  // routers that are too old to have records
};
struct OwnTraces {
  std::vector<std::string> records;
  bool possible = false;  // whether the dataplane writes records
};

// A question about calls, as LocalAnswers::calls() takes it at the other routers.
struct SoughtCalls {
  std::string question;
  std::set<std::string> without;  // routers that are not asked
  std::uint64_t patience_ns = 0;
};
struct FoundCalls {
  std::vector<std::pair<std::string, std::string>> answers;  // behind the name of the router
  std::vector<std::string> silent;
  std::vector<std::string> unable;  // too old
};

struct FoundFindings {
  std::map<std::string, Findings> answers;  // by the name of the router
  std::vector<std::string> silent;
};

// The parts of this router that answer the questions of other routers.
class LocalAnswers {
 public:
  virtual ~LocalAnswers() = default;
  // Returns whether an agent of this router can be reached.
  virtual bool is_available(std::uint32_t slot) = 0;
  // Returns whether the path to an agent of this router is known to be missing or down.
  virtual bool is_cut_off(std::uint32_t slot) = 0;
  // Returns the agents of this router that have one of the selectors.
  virtual controlplane::SelectedAgents select(const controlplane::SoughtSelectors& sought) = 0;
  // Handles the Finder::recall() of another router.
  virtual void recall(std::uint16_t tenant, const SmallFilter& changed,
                      std::function<void()> done) = 0;
  // Returns the records that this router has of a message.
  virtual OwnTraces traces(const Id& source, std::uint32_t sequence) = 0;
  // Answers a question about calls. The answer must fit into a frame.
  virtual std::string calls(const std::string& question) = 0;
};

class Finder final : public controlplane::AgentFinder, public controlplane::SelectorFinder {
 public:
  struct Parts {
    const controlplane::Registry& registry;
    const ClaimTable& claims;
    LocalAnswers& answers;
    Questions::Send send;
    // Returns the router with this number in the claim table; kNoIndex: all routers.
    std::function<std::vector<KnownRouter>(std::uint32_t number)> routers;
    std::function<void()> wake;  // called when has_work() may have become true
    const OfferTable* offers = nullptr;
    std::function<std::string(const Id&)> router_name = nullptr;  // empty: it is not a router
    controlplane::WorkTime* time = nullptr;  // null: questions for names cost the tenants nothing
    // Is called when another router knows that an absent one has departed.
    std::function<void(const std::string& name)> departed = [](const std::string&) {};
    std::function<Findings()> findings = [] { return Findings(); };  // for find_findings()
  };
  explicit Finder(Parts parts) : parts_(std::move(parts)), questions_(parts_.send) {}

  // These functions implement the interface AgentFinder, which describes them.
  void find(const controlplane::Sought& sought,
            std::function<void(controlplane::FoundAgents)> done) override;
  void find_names(const controlplane::SoughtNames& sought,
                  std::function<void(controlplane::FoundNames)> done) override;
  std::string router_name(const Id& router) const override { return parts_.router_name(router); }

  // Implementation of SelectorFinder (find_selectors.cpp).
  void find_selectors(const controlplane::SoughtSelectors& sought,
                      std::function<void(controlplane::FoundSelectors)> done) override;
  void recall(std::uint32_t router, std::uint16_t tenant, const SmallFilter& changed,
              const std::function<void()>& done) override;

  // Asks all routers, because the message may have passed any of them. Calls `done` like find().
  void find_traces(const SoughtTraces& sought, std::function<void(FoundTraces)> done);
  // Likewise (find_calls.cpp).
  void find_calls(const SoughtCalls& sought, std::function<void(FoundCalls)> done);
  // Asks all connected routers for the result of their Parts::findings.
  void find_findings(std::function<void(FoundFindings)> done);

  void set_round_trip(std::uint32_t router, std::uint64_t ns, std::uint64_t queueing_ns) {
    questions_.set_round_trip(router, ns, queueing_ns);
  }
  void set_announced_round_trip(std::uint64_t ns) { questions_.set_announced_round_trip(ns); }
  // Call this for each new connection.
  void reset(std::uint32_t router) { questions_.reset(router); }

  void receive(std::uint32_t router, const Find& question);
  void receive(std::uint32_t router, const Found& answer) {
    questions_.receive(router, answer, monotonic_ns());
  }
  // Call it every few milliseconds while has_work().
  void tick(std::uint64_t now_ns) { questions_.tick(now_ns); }
  bool has_work() const { return questions_.has_open(); }

 private:
  std::vector<KnownRouter> whom_to_ask(const controlplane::Sought& sought) const;
  void add_agents(const Find& question, Found& answer) const;
  void add_agent(const Find& question, std::uint32_t slot, Found& answer) const;
  void add_selected(std::uint32_t router, const Find& question, Found& answer) const;
  void add_absent(const Find& question, Found& answer) const;
  void add_silent(const std::vector<Id>& missing, const Questions::Answers& answers,
                  controlplane::FoundSelectors& found);
  void add_own_names(const Find& question, Found& answer) const;
  void work_for(std::uint16_t tenant, const std::function<void()>& work) const;

  Parts parts_;
  Questions questions_;
};

// Returns an agent as another router has described it.
controlplane::FoundAgent agent_of(const Found::Agent& from, const KnownRouter& router);

}  // namespace sluice::replication
