// Link probes: with these messages (type kLinkProbe, no payload), two routers find out whether
// messages still get through between them. All values are in Envelope::message_type, except those
// of flow probes. Routers of other versions depend on this layout. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sluice {

// A flow probe tests whether datagrams from a flow port (flow_port.hpp) reach the other router. It
// is a link probe whose routing key is one of these values plus the index of the port. The
// receiver sends its reply from and to the message port.
inline constexpr std::uint64_t kFlowProbe = 0x100;
inline constexpr std::uint64_t kFlowProbeReply = 0x200;

struct LinkProbe {
  // The sender has recently received messages from the receiver of this probe.
  bool hears_you = false;
  // The sender is shutting down: use other links until its next probe.
  bool stops = false;
  bool ends = false;  // the sender sends no more probes: do not judge it by its silence
  bool answers_flow_probes = false;  // false up to release 0.4.0
  std::uint16_t interval_ms = 0;     // time between two probes; at most kMaxIntervalMs

  static constexpr std::uint16_t kMaxIntervalMs = 0xfff;

  constexpr std::uint16_t pack() const noexcept {
    const unsigned flags = (hears_you ? 1u : 0u) | (stops ? 2u : 0u) | (ends ? 4u : 0u) |
                           (answers_flow_probes ? 8u : 0u);
    return static_cast<std::uint16_t>(flags | std::min(interval_ms, kMaxIntervalMs) << 4);
  }
  static constexpr LinkProbe unpack(std::uint16_t bits) noexcept {
    return {.hears_you = (bits & 1) != 0,
            .stops = (bits & 2) != 0,
            .ends = (bits & 4) != 0,
            .answers_flow_probes = (bits & 8) != 0,
            .interval_ms = static_cast<std::uint16_t>(bits >> 4)};
  }
  friend constexpr bool operator==(const LinkProbe&, const LinkProbe&) = default;
};

}  // namespace sluice
