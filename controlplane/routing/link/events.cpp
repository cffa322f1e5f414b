#include "controlplane/routing/link/events.hpp"

#include <spdlog/spdlog.h>

#include <utility>

#include "config/os/dev_notice.hpp"
#include "config/process/log.hpp"
#include "sluice/agent/job_protocol.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

std::string Events::port_name(std::uint16_t port) const {
  return port < ports_.size() && !ports_[port].empty() ? ports_[port] : fmt::format("#{}", port);
}

void Events::on_connected() {
  if ((link_.info().features & link::kFlowTests) == 0) next_hops_.forget_flow_tests();
  const bool spreads = (link_.info().features & link::kSeveralWays) != 0;
  const std::size_t hosts = next_hops_.set_spreading(spreads);
  if (spreads || hosts == 0) return;
  spdlog::warn(
      "event=equal_routes_unused hosts={} effect=\"this older dataplane reaches and accepts each "
      "host through one port only\" remedy=\"sluice dataplane replace\"",
      hosts);
}

void Events::on_state(LinkState state) {
  if (state == LinkState::kDisconnected) {
    for (const auto& [address, port] : quiet_)
      next_hops_.set_silent(address, port, false);
  }
  // While the dataplane was not connected it sent no events, so changes may have been missed.
  if (state >= LinkState::kSyncing) read_carriers();
}

void Events::read_carriers() {
  if (const auto* status = link_.status()) port_links_.read(*status, monotonic_ns());
}

void Events::tick(std::uint64_t now_ns) {
  if (port_links_.waits() && link_.info().is_live()) port_links_.read(*link_.status(), now_ns);
}

void Events::on_event(const link::Event& event) {
  switch (event.kind) {
    case link::EventKind::kPortCarrier:
      return on_port_carrier(event.body.port_carrier);
    case link::EventKind::kUnknownDestination:
      return on_unknown(event.body.unknown_destination);
    case link::EventKind::kSourceDenied:
      return on_source_denied(event.body.source_denied);
    case link::EventKind::kPeerLink:
      return on_peer_link(event.body.peer_link);
    case link::EventKind::kTableFull:
      spdlog::error("event=table_full routes={} remedy=\"raise dataplane.routes\"",
                    event.body.counted.count);
      return;
    case link::EventKind::kSweepDone:
      spdlog::info("event=sweep_done removed={}", event.body.counted.count);
      return;
    case link::EventKind::kObjectLoaded:
    case link::EventKind::kObjectRefused:
    case link::EventKind::kObjectDone:
    case link::EventKind::kSyncDone:
    case link::EventKind::kCommandRefused:
    case link::EventKind::kExplained:
    case link::EventKind::kRuleCounts:
    case link::EventKind::kGauges:
    case link::EventKind::kReplayed:
    case link::EventKind::kTraceDone:
      return;  // these are logged by the link, or not at all
  }
}

void Events::on_port_carrier(const link::PortCarrier& event) {
  if (event.port >= ports_.size() || ports_[event.port].empty()) return;
  if (event.up != 0) {
    spdlog::info("event=port_link_up port={} speed_mbps={}", port_name(event.port),
                 event.speed_mbps);
  } else {
    spdlog::warn("event=port_link_down port={}", port_name(event.port));
  }
  port_links_.read(*link_.status(), monotonic_ns());
}

void Events::on_source_denied(const link::SourceDenied& event) {
  if (!denied_.allow(monotonic_ns())) return;
  spdlog::warn("event=source_denied id={} tenant={} from={} port={}{}", to_string(event.source),
               event.tenant, to_string(Endpoint{event.address, event.udp_port}),
               port_name(event.port), suppressed_value(denied_.take_refused()));
}

// Handles a link to another router that has fallen silent or responds again. The dataplane has
// already stopped using the link, or uses it again.
void Events::on_peer_link(const link::PeerLink& event) {
  next_hops_.set_flow_test(event.address, event.port, event.flow_test);
  const bool is_up = event.state == link::PeerLinkState::kUp;
  const bool changed = next_hops_.set_silent(event.address, event.port, !is_up);
  // Two events are logged although they do not change a path: a router that announced its stop has
  // not returned in time; a router has returned after the kernel had lost the path to it.
  const std::pair path(event.address, event.port);
  const bool news = is_up ? quiet_.erase(path) > 0
                          : event.repeated == 0 && event.state == link::PeerLinkState::kSilent;
  if (!is_up) quiet_.insert(path);
  // A router withdraws its addresses while its dataplane is down, so the last name is kept.
  std::string& name = router_names_[event.address];
  if (auto now = router_at_(event.address); !now.empty()) name = std::move(now);
  if (!changed && !news) return;
  if (!links_.allow(monotonic_ns())) return;
  const auto where = fmt::format("router={} address={} port={}{}", name.empty() ? "unknown" : name,
                                 to_string(event.address), port_name(event.port),
                                 suppressed_value(links_.take_refused()));
  if (is_up) {
    spdlog::info("event=router_answers {}", where);
  } else if (event.state == link::PeerLinkState::kStopping) {
    spdlog::info("event=router_stopping {}", where);
  } else {
    spdlog::warn("event=router_silent {} silent_ms={}", where, event.silent_ms);
  }
}

void Events::on_unknown(const link::UnknownDestination& event) {
  if (event.destination == id_of_name(sluice::jobs::kCapability))
    config::notify_jobs_wanted(event.tenant);
  if (!unknown_.allow(monotonic_ns())) return;
  spdlog::info("event=unknown_destination id={} capability={} source={} tenant={} port={}{}",
               to_string(event.destination), event.capability, to_string(event.source),
               event.tenant, port_name(event.port), suppressed_value(unknown_.take_refused()));
}

}  // namespace sluice::controlplane
