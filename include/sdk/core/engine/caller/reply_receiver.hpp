// Receives the replies to this agent's calls. It puts chunks in order, joins them if the program
// wants a whole reply, and turns error replies into failures or retries. Has no clock; one thread.
#pragma once

#include <cstdint>
#include <string>

#include "sdk/core/engine/caller/calls.hpp"

namespace sluice::agentlib {

class ReplyReceiver {
 public:
  ReplyReceiver(const EngineInputs& inputs, MemoryBudget& memory, PeerTransport& transport,
                OfferSender& offers, Calls& calls)
      : inputs_(inputs), memory_(memory), transport_(transport), offers_(offers), calls_(calls) {}

  // Handles a valid fragment of a reply.
  void take_piece(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);
  // Handles the list of requests on which the peer is working. This keeps their calls alive, and
  // cancels the requests that have no call any more.
  void take_list(Peer& peer, Bytes list, std::uint64_t now_ns);

 private:
  Call* find_call(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  void take_reply(Call& call, PartsIn& reply, const Frame& frame, MessagePtr message,
                  std::uint64_t now_ns);
  void take_error(Call& call, PartsIn& reply, const Message& error, std::uint64_t now_ns);
  // Handles a request that its receiver has given back without starting a handler.
  void take_returned(Call& call, std::string why, std::uint64_t now_ns);
  void deliver_chunks(Call& call, PartsIn& reply, std::uint64_t now_ns);
  void deliver_last(Call& call, PartsIn& reply, MessagePtr message);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  PeerTransport& transport_;
  OfferSender& offers_;
  Calls& calls_;
};

}  // namespace sluice::agentlib
