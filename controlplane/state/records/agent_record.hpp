// Format of an agent's record in the durable store, under the agent's id. An agent that has just
// left has a record as well, so that its last request is not accepted again. Numbers are in network
// byte order:
//
//   0  version (1)          1  kind: 1 agent, 2 departed
//   departed: 2 last request ns (8)   10 expires at, realtime ns (8)                     18 bytes
//   agent:    2 origin (AgentKind; 4: registered as standby)      3  capabilities
//             4 bytes of name             5 bytes of peer
//             6 UDP port (2)      8 address (16)     24 added s (4)      28 lease granted s (4)
//            32 lease renewed, realtime ns (8)       40 last request ns (8)
//            48 moves (4)        52 name, peer, then per capability a byte of length and its text
//            With a pass, the top bit of `moves` marks an internal pass of durable jobs.
//            With 255 or more capabilities, byte 3 is 255, and their number (2) follows the peer.
//
// The record of an agent whose contact (the router's address that it registered at) is known has
// version 2. There the address (16) is at 52, and the texts follow it.
//
// The record of an agent whose credential is known has version 3. It has that address, which may be
// unspecified, and before the texts:
//            68 CredentialKind   69 key (4)
//   a pass:  73 id (8)           81 issued s (4)     85 expires s (4)
//
// Decoding checks everything that can be checked. An invalid record is refused as a whole, with the
// reason. Any thread; plain functions.
#pragma once

#include <cstdint>
#include <span>
#include <variant>
#include <vector>

#include "controlplane/state/records/stored_agent.hpp"
#include "sluice/base/result.hpp"

namespace sluice::controlplane {

// Each of these functions appends a record to `out`.
void encode_agent(const StoredAgent& agent, std::vector<std::uint8_t>& out);
void encode_departed(const StoredDeparted& departed, std::vector<std::uint8_t>& out);

// Reads a record. The texts in the result point into `bytes`. kCorrupt: the message names the
// invalid field.
Result<std::variant<StoredAgent, StoredDeparted>> decode_agent(const Id& id, std::uint16_t tenant,
                                                               std::span<const std::uint8_t> bytes);

}  // namespace sluice::controlplane
