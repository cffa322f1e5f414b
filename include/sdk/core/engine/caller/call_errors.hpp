// Builds the errors of failed calls. If the library knows a cause that is not the receiver's fault,
// such as a router outage, the error names it. Changes no call; one thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

#include "sdk/core/engine/caller/call.hpp"
#include "sdk/core/engine/transport/peer_transport.hpp"

namespace sluice::agentlib {

class CallErrors {
 public:
  CallErrors(const EngineInputs& inputs, PeerTransport& transport)
      : inputs_(inputs), transport_(transport) {}

  // Remembers how the program has written a destination, so that errors can quote it.
  void note_name(const Id& destination, std::string_view text);
  // Returns the error of a call whose time has run out in its current state. The reason is
  // SLUICE_TIMEOUT, unless the call's history shows that the receiver is unreachable, busy or
  // unable to encrypt.
  Failure timeout_of(const Call& call) const;
  // Returns the error that a refuse frame means for the call.
  Failure refusal_of(const Call& call, RefusalView refusal) const;
  // Appends the likely cause to an error text, if one is known.
  std::string with_cause(const Call& call, std::string text) const;

 private:
  // Returns the SLUICE_DENIED error for a denied_type: the call was plaintext, this agent's pass
  // does not allow it, or the receiver does not list this caller.
  Failure denial_of(const Call& call, std::uint16_t why) const;
  // Returns the end of the error text for an unknown destination: its name and, if that applies,
  // that the chosen replica has disconnected or that this agent is the only one.
  std::string why_missing(const Call& call) const;
  // Describes the likely cause of a timeout: a suspension of this process, a router outage, failed
  // encryption, the MTU, a rate limit or a router's notice. The text is empty if none is known.
  std::string cause_of(const Call& call) const;
  // Returns a space and the destination in quotes, or an empty text if its name is not known.
  std::string name_of(const Call& call) const;

  const EngineInputs& inputs_;
  PeerTransport& transport_;  // is only read, for the interruptions and the datagram limit
  // The texts from note_name(). The map is cleared when it has 10,000 entries.
  std::unordered_map<Id, std::string, IdHash> names_;
};

}  // namespace sluice::agentlib
