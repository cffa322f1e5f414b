// Decides whether this router is in service. A router that is out of service still serves the
// agents that remain, but asks them and its gateway's clients to use another router.
//
// A router that reaches no other one is either isolated or the last survivor. It counts as isolated
// only with evidence: all its ports for agents are unplugged, or a witness answers over the agents'
// network. A witness is another router that is in service. One thread; time is injected.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "sluice/base/ids.hpp"

namespace sluice::replication {

class ServiceState {
 public:
  enum class Reason : std::uint8_t { kInService, kDraining, kSynchronising, kIsolated };

  struct Facts {
    bool is_dataplane_ready = false;
    bool has_earlier_routes = false;  // Only the control plane has restarted.
    bool is_unplugged = false;        // The router has ports for agents, and none has a link.
    bool is_draining = false;
    bool reaches_a_router = false;
    bool awaits_agents = false;    // A router that is up has not sent its agents.
    bool receives_agents = false;  // They are arriving.
    bool awaits_links = false;     // Messages do not flow to and from each connected router.
  };

  ServiceState(const Id& self, std::uint64_t now_ns) : self_(self), progress_ns_(now_ns) {}

  void update(const Facts& facts, std::uint64_t now_ns);
  bool needs_witness() const noexcept { return cut_off_ns_.has_value(); }
  void witnessed(const Id& router, bool is_in_service, std::uint64_t now_ns);
  Reason reason() const noexcept { return reason_; }

 private:
  struct Witness {
    std::uint64_t counts_from_ns = 0;
    std::uint64_t answered_ns = 0;
  };

  bool is_synchronised(const Facts& facts, std::uint64_t now_ns);
  bool is_isolated(const Facts& facts, std::uint64_t now_ns);

  Id self_;
  Reason reason_ = Reason::kInService;
  bool was_synchronised_ = false;
  bool has_reached_a_router_ = false;
  std::uint64_t progress_ns_;
  std::uint64_t dataplane_away_ns_ = 0;
  std::optional<std::uint64_t> cut_off_ns_;
  std::map<Id, Witness> witnesses_;
};

// Returns the word that the status and the log use; it is empty for kInService.
std::string_view name_of(ServiceState::Reason reason);

}  // namespace sluice::replication
