// Answers the queries of other routers from the parts of this control plane, which must outlive
// this object. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "controlplane/api/services/services.hpp"
#include "controlplane/api/services/trace_hub.hpp"
#include "controlplane/cluster/replication/protocol/finder.hpp"
#include "controlplane/delivery/calls/call_stats.hpp"
#include "controlplane/delivery/selectors/linked_selectors.hpp"
#include "controlplane/state/reload/port_places.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

class RouterAnswers final : public replication::LocalAnswers {
 public:
  struct Parts {
    const config::Config& config;
    const PortPlaces& places;
    const Link& link;
    const Forwarding& forwarding;
    LinkedSelectors& selectors;
    TraceHub& traces;
    calls::CallStats& call_stats;
  };
  explicit RouterAnswers(const Parts& parts) : parts_(parts) {}

  bool is_available(std::uint32_t slot) override { return parts_.forwarding.is_available(slot); }
  bool is_cut_off(std::uint32_t slot) override { return parts_.forwarding.is_cut_off(slot); }
  SelectedAgents select(const SoughtSelectors& sought) override {
    return parts_.selectors.messages().select_for_router(sought);
  }
  void recall(std::uint16_t tenant, const SmallFilter& changed,
              std::function<void()> done) override {
    parts_.selectors.selectors().leases().recall_here(tenant, changed, std::move(done));
  }
  replication::OwnTraces traces(const Id& source, std::uint32_t sequence) override {
    replication::OwnTraces own{.records = {},
                               .possible = (parts_.link.info().features & link::kFlagTraces) != 0};
    for (const auto& trace :
         kept_traces(parts_.traces.log(), parts_.config, parts_.places.names(), source, sequence))
      own.records.push_back(trace.SerializeAsString());
    return own;
  }
  std::string calls(const std::string& question) override {
    return parts_.call_stats.answer(question, monotonic_ns());
  }

 private:
  Parts parts_;
};

}  // namespace sluice::controlplane
