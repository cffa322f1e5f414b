#include "controlplane/routing/link/linked_renewals.hpp"

#include <functional>
#include <optional>
#include <tuple>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

std::optional<std::uint16_t> digest_of(const SelectorRequests& selectors, const Id& agent) {
  agent::RegisterReply reply;
  selectors.add_state(agent, reply);
  if (!reply.has_selectors()) return std::nullopt;
  return selectors_digest(reply.selectors().count(), reply.selectors().sum());
}

}  // namespace

LinkedRenewals::LinkedRenewals(const Parts& parts)
    : parts_(parts),
      renewals_(parts.registry,
                {.router = parts.router,
                 .ticket_key = ticket_key(parts.secrets),
                 .selectors = [this](const Id& id) { return digest_of(parts_.selectors, id); },
                 .answer = std::bind_front(&LinkedRenewals::answer, this)}),
      reports_(parts.registry, {.router = parts.router,
                                .ticket_key = ticket_key(parts.secrets),
                                .answer = std::bind_front(&LinkedRenewals::answer, this)}) {
  parts_.link.observe(*this);
}

void LinkedRenewals::on_connected() {
  reports_.set_possible((parts_.link.info().features & link::kCallReports) != 0);
}

void LinkedRenewals::on_beats(std::span<const link::Beat> beats) {
  renewals_.take(beats, {monotonic_ns(), realtime_ns()});
}

void LinkedRenewals::on_report(const link::Report& report, std::string_view payload) {
  reports_.take(report, payload, {monotonic_ns(), realtime_ns()});
}

void LinkedRenewals::answer(const link::Beat& beat, const Envelope& envelope) {
  link::SlotHeader to{};
  to.family = beat.remote.family();
  to.port = beat.port;
  to.vlan = beat.vlan;
  to.mac = beat.mac;
  to.local_udp_port = message_port_;
  to.remote_udp_port = beat.udp_port;
  to.local = beat.local;
  to.remote = beat.remote;
  // If it is lost, the agent's next heartbeat gets another.
  std::ignore =
      parts_.link.inject(to, {reinterpret_cast<const std::uint8_t*>(&envelope), sizeof envelope});
}

void LinkedRenewals::tick(Time now, std::uint16_t message_port, bool is_out_of_service,
                          std::uint64_t requests) {
  message_port_ = message_port;
  const LinkInfo& link = parts_.link.info();
  // Until the first connection, it is unknown whether the dataplane still has the cluster's routes.
  link::HeartbeatSettings settings =
      renewals_.settings(link.connections != 0 && is_out_of_service, now);
  settings.reports = 1;
  parts_.programmer.router().set_heartbeats(settings);
  reports_.tick(now.monotonic_ns);
  const bool is_ready = link.state == LinkState::kReady && !link.stalled;
  // Before the first connection, the leases have the time that a restart gives them.
  if (was_ready_ && !is_ready) renewals_.missed_any(now.monotonic_ns);
  was_ready_ = was_ready_ || is_ready;
  if (now.monotonic_ns - counted_ns_ < kNsPerSecond) return;

  counted_ns_ = now.monotonic_ns;
  const link::StatusRegion* status = parts_.link.status();
  const auto losses = status == nullptr
                          ? ReceiveLosses::Period()
                          : losses_.read(*status, parts_.link.nics(), link.punts_lost);
  if (losses.endangers_leases) renewals_.missed_any(now.monotonic_ns);
  renewals_.measure(now.monotonic_ns, requests, losses.requests);
}

}  // namespace sluice::controlplane
