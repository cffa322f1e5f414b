#include "controlplane/routing/link/validate.hpp"

#include <algorithm>

#include "sluice/link/drop_reason.hpp"
#include "sluice/route/capacity.hpp"
#include "sluice/route/limits.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::controlplane {

namespace {

template <class E>
bool within(E value, std::uint8_t first, std::uint8_t last) noexcept {
  const auto number = static_cast<std::uint8_t>(value);
  return number >= first && number <= last;
}

bool port_or_none(std::uint16_t port) noexcept {
  return port < kMaxPorts || port == 0xffff;
}

bool valid_step(const link::TraceStep& step) noexcept {
  return within(step.stage, 1, link::kMaxTraceStage) &&
         within(step.verdict, 0, link::kMaxVerdict) && step.drop_reason < kDropReasons;
}

}  // namespace

std::string_view invalid_field(const link::Event& event) noexcept {
  const auto& body = event.body;
  switch (event.kind) {
    case link::EventKind::kSyncDone:
    case link::EventKind::kSweepDone:
    case link::EventKind::kTraceDone:
    case link::EventKind::kTableFull:
    case link::EventKind::kObjectDone:
    case link::EventKind::kExplained:  // its handles are checked when they are looked up
    case link::EventKind::kRuleCounts:
    case link::EventKind::kGauges:
      return "";
    case link::EventKind::kCommandRefused: {
      constexpr auto kLast = static_cast<std::uint8_t>(link::RefusedReason::kNotLoaded);
      return within(body.refused.reason, 1, kLast) ? "" : "reason";
    }
    case link::EventKind::kUnknownDestination:
      if (body.unknown_destination.port >= kMaxPorts) return "port";
      return body.unknown_destination.capability <= 1 ? "" : "capability";
    case link::EventKind::kPortCarrier:
      if (body.port_carrier.port >= kMaxPorts) return "port";
      return body.port_carrier.up <= 1 ? "" : "up";
    case link::EventKind::kPeerLink: {
      constexpr auto kLast = static_cast<std::uint8_t>(link::PeerLinkState::kSilent);
      if (body.peer_link.port >= kMaxPorts) return "port";
      if (body.peer_link.repeated > 1) return "repeated";
      if (body.peer_link.flow_test > link::FlowTest::kBlocked) return "flow_test";
      return within(body.peer_link.state, 1, kLast) ? "" : "state";
    }
    case link::EventKind::kSourceDenied:
      return body.source_denied.port < kMaxPorts ? "" : "port";
    case link::EventKind::kObjectLoaded:
      return body.object_loaded.huge <= 1 ? "" : "huge";
    case link::EventKind::kObjectRefused: {
      constexpr std::uint8_t kLast = static_cast<std::uint8_t>(link::ObjectRefusal::kCount) - 1;
      return within(body.object_refused.reason, 1, kLast) ? "" : "reason";
    }
    case link::EventKind::kReplayed:
      if (body.replayed.sent > 1) return "sent";
      return within(body.replayed.reason, 0, kDropReasons - 1) ? "" : "reason";
  }
  return "kind";
}

std::string_view invalid_field(const link::SlotHeader& header) noexcept {
  const bool dead = header.kind == link::SlotKind::kDeadLetter;
  if (!dead && header.kind != link::SlotKind::kMessage) return "kind";
  if (header.bytes < kEnvelopeBytes || header.bytes > sizeof(link::Slot::data)) return "bytes";
  if (header.port >= kMaxPorts) return "port";
  if (header.vlan > kMaxVlan) return "vlan";
  if (header.family != Family::kIpv4 && header.family != Family::kIpv6) return "family";
  if (header.local.family() != header.family) return "local";
  if (header.remote.family() != header.family) return "remote";
  constexpr std::uint32_t kMarks = link::kFairlyMetered | link::kGuardedPort;
  return header.detail < (dead ? kDropReasons : kMarks + 1) ? "" : "detail";
}

std::string_view invalid_field(const link::Beat& beat) noexcept {
  if (beat.kind > link::BeatKind::kLost) return "kind";
  return beat.port < kMaxPorts ? "" : "port";
}

std::string_view invalid_field(const link::TraceRecord& record) noexcept {
  if (record.ingress_port >= kMaxPorts) return "ingress_port";
  if (!port_or_none(record.egress_port)) return "egress_port";
  if (record.worker >= kMaxWorkers) return "worker";
  if (record.steps > link::kMaxTraceSteps) return "steps";
  if (record.before_bytes > link::kTraceBytes) return "before_bytes";
  if (record.after_bytes > link::kTraceBytes) return "after_bytes";
  if (record.final_verdict > link::kMaxVerdict) return "final_verdict";
  if (record.final_reason >= kDropReasons) return "final_reason";
  const auto end = record.step.begin() + record.steps;
  return std::all_of(record.step.begin(), end, valid_step) ? "" : "step";
}

}  // namespace sluice::controlplane
