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
  // Returns the error of a call whose time has run out in its current state.
  Failure timeout_of(const Call& call) const;
  // Returns the error that a refuse frame means for the call.
  Failure refusal_of(const Call& call, const Frame& refusal) const;
  // Appends the likely cause to an error text, if one is known.
  std::string with_cause(const Call& call, std::string text) const;

 private:
  // `why` is a denied_type.
  Failure denial_of(const Call& call, std::uint16_t why) const;
  std::string why_missing(const Call& call) const;
  std::string cause_of(const Call& call) const;
  std::string name_of(const Call& call) const;

  const EngineInputs& inputs_;
  PeerTransport& transport_;
  std::unordered_map<Id, std::string, IdHash> names_;
};

}  // namespace sluice::agentlib
