// Short heartbeats: an agent renews its lease with one bare envelope, which a worker of the router
// answers. This header states the whole protocol. Any thread may call these functions.
//
// 1. Ask. The agent sets `message_type` of its signed registrations to kKnowsHeartbeats. A router
//    that can take short heartbeats from it adds `ticket` and `ticket_s` to RegisterReply. Without
//    them (an older router, a port without source guard) the agent repeats its registration.
// 2. Beat. At least every `heartbeat_s` the agent sends make_heartbeat(), from the address and UDP
//    port of the registration. The ticket is valid only for them, for this id and tenant, and at
//    this router; it outlasts restarts of the router. A standby registration has its own ticket.
// 3. Read the answer, of type kHeartbeatReply, with read_heartbeat_reply(); see HeartbeatState. It
//    repeats the sequence number. After two heartbeats without an answer, register.
// 4. Register again when anything in the registration changes, and at a random time between half
//    and nine tenths of `ticket_s`. Each reply replaces the ticket; a refusal ends it.
//
// Two answers are not to a heartbeat. kBusy answers a registration with kKnowsHeartbeats for which
// the router has no room. kRegister with the sequence number 0 can follow kRenewed, if the control
// plane does not have the agent as its ticket says, or has other selectors or terms for it. This
// reminder also comes unasked: from a router that goes out of service, and from the standby router
// if the first one cannot reach the agent.
//
// A heartbeat with a payload is a report of calls (CallReport of agent.proto), and renews nothing.
// It needs `report_ticket` of RegisterReply, which is bound like the other ticket. The agent
// repeats make_report() until the control plane answers kReported, and only then sends the next
// number.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/wire/envelope.hpp"

namespace sluice {

inline constexpr std::uint16_t kKnowsHeartbeats = 0x4842;

// Returns whether this is a registration whose sender accepts the answer kBusy.
inline bool understands_busy(const Envelope& request) noexcept {
  return request.type == static_cast<std::uint8_t>(MessageType::kRegister) &&
         request.message_type.get() == kKnowsHeartbeats;
}

// A ticket is opaque to the agent. It takes the place of the destination in a heartbeat.
using Ticket = Id;

// Returns the digest of the agent's selectors for a heartbeat, from the last SelectorState that the
// router has sent. It is 0 if the agent has no selectors.
constexpr std::uint16_t selectors_digest(std::uint32_t count, std::uint32_t sum) noexcept {
  return count == 0 ? 0 : static_cast<std::uint16_t>((std::uint64_t{sum} + count) % 0xffff + 1);
}

inline Envelope make_heartbeat(const Id& agent, std::uint16_t tenant, const Ticket& ticket,
                               std::uint32_t sequence, std::uint16_t selectors = 0) noexcept {
  Envelope e{};
  e.version_and_length = kVersionAndLength;
  e.type = static_cast<std::uint8_t>(MessageType::kHeartbeat);
  e.set_class_and_lifetime(3, 0);
  e.hop_limit = 16;
  e.tenant.set(tenant);
  e.message_type.set(selectors);
  e.sequence.set(sequence);
  e.destination = ticket;
  e.source = agent;
  return e;
}

// Report numbers run from 1 to this value, and then wrap around.
inline constexpr std::uint16_t kReportNumbers = 16383;
inline constexpr std::uint32_t kMostReportIntervalS = 300;

// `last` is the number of the last report that was counted, or 0 if there was none.
constexpr bool is_later_report(std::uint16_t number, std::uint16_t last) noexcept {
  const int ahead = (number + kReportNumbers - last) % kReportNumbers;
  return last == 0 || (ahead != 0 && ahead <= kReportNumbers / 2);
}

struct ReportHead {
  std::uint32_t sequence = 0;
  std::uint16_t number = 0;
  // The agent reports at this interval. With 0, it is exiting and waits for the answer.
  std::uint32_t interval_s = 0;
  std::size_t bytes = 0;  // This is the size of the payload.
};

inline Envelope make_report(const Id& agent, std::uint16_t tenant, const Ticket& ticket,
                            const ReportHead& head) noexcept {
  Envelope e = make_heartbeat(agent, tenant, ticket, head.sequence, head.number);
  e.payload_length.set(static_cast<std::uint16_t>(head.bytes));
  e.routing_key.set(head.interval_s);
  return e;
}

inline bool is_report(const Envelope& e) noexcept {
  return e.type == static_cast<std::uint8_t>(MessageType::kHeartbeat) &&
         e.payload_length.get() != 0;
}

enum class HeartbeatState : std::uint8_t {
  // The lease continues. If `wait_ms` is not 0, the router has been renamed and the ticket expires
  // after that time, so register at a random time before then.
  kRenewed = 0,
  // The ticket has ended, or the router does not know the agent at this address: register now.
  kRegister = 1,
  // Messages still flow, and the lease does not end as long as heartbeats go on. The router cannot
  // register anybody, so an agent that has another router should go there.
  kNoControlPlane = 2,
  // Send the registration again after `wait_ms`. A ticket remains valid meanwhile.
  kBusy = 3,
  // The report has arrived, and need not be repeated. `wait_ms` is the interval for the next ones.
  kReported = 4,
};

struct HeartbeatReply {
  HeartbeatState state = HeartbeatState::kRenewed;
  bool leaving = false;  // The router is out of service, so register at another one.
  std::uint32_t wait_ms = 0;

  friend bool operator==(const HeartbeatReply&, const HeartbeatReply&) = default;
};

// `message_type` has the state in its low byte, and this bit; `routing_key` has wait_ms.
inline constexpr std::uint16_t kRouterIsLeaving = 0x100;

// `asked` is the envelope of the heartbeat or registration.
inline Envelope make_heartbeat_reply(const Envelope& asked, const Id& router,
                                     const HeartbeatReply& reply, std::uint64_t now_ns) noexcept {
  Envelope e{};
  e.version_and_length = kVersionAndLength;
  e.type = static_cast<std::uint8_t>(MessageType::kHeartbeatReply);
  e.set_class_and_lifetime(asked.traffic_class(), 0);
  e.hop_limit = 64;
  e.tenant = asked.tenant;
  e.message_type.set(static_cast<std::uint16_t>(static_cast<unsigned>(reply.state) |
                                                (reply.leaving ? kRouterIsLeaving : 0U)));
  e.sequence = asked.sequence;
  e.destination = asked.source;
  e.source = router;
  e.routing_key.set(reply.wait_ms);
  e.timestamp_ns.set(now_ns);
  return e;
}

// Asks an agent to register again.
inline Envelope make_reminder(const Id& agent, std::uint16_t tenant, const Id& router,
                              std::uint64_t now_ns) noexcept {
  return make_heartbeat_reply(make_heartbeat(agent, tenant, {}, 0), router,
                              {.state = HeartbeatState::kRegister}, now_ns);
}

// A state that a later release adds is read as kRegister.
inline HeartbeatReply read_heartbeat_reply(const Envelope& e) noexcept {
  const auto state = static_cast<HeartbeatState>(e.message_type.get() & 0xff);
  return {.state = state <= HeartbeatState::kReported ? state : HeartbeatState::kRegister,
          .leaving = (e.message_type.get() & kRouterIsLeaving) != 0,
          .wait_ms = static_cast<std::uint32_t>(e.routing_key.get())};
}

}  // namespace sluice
