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

  // Acknowledges and reassembles a valid fragment of a reply, or refuses it if there is no room.
  // The fragment also confirms its request. A complete reply or chunk updates the call's run, and
  // goes to handle_reply(). Duplicates and fragments without a call are acknowledged and dropped.
  void handle_fragment(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns);
  // Handles the list of requests on which the peer is working. This keeps their calls alive, and
  // cancels the requests that have no call any more. A call to all replicas learns that it must
  // expect this peer's reply.
  void handle_list(Peer& peer, Bytes list, std::uint64_t now_ns);

 private:
  // Fails the call whose reply is too large or damaged, because its sender gives up after the
  // refusal. In a call to all, only this replica's reply fails.
  void fail_unusable(Call& call, Peer& peer, std::uint64_t transfer, RefuseReason why,
                     std::uint64_t now_ns);
  // Lets the next call, or one that waits, use the slot that this reply has freed.
  void note_answer(Call& call, const Peer& replica, FragmentView frame, std::uint64_t now_ns);
  // Returns the call that awaits this reply, or null. If an offer contained the whole request, the
  // reply may be its first answer, and this function then binds the call to the peer.
  Call* find_call(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns);
  // Passes a complete message to handle_error(), deliver_last() or deliver_chunks(). If the program
  // reads the reply as a stream, an error waits behind the chunks before it.
  void handle_reply(Call& call, PartsIn& reply, FragmentView frame, MessagePtr message,
                    std::uint64_t now_ns);
  // Releases an error reply's memory, and fails the call with its text and code. A returned request
  // or a vanished handler may lead to a retry. In a call to all, only this replica's reply fails.
  void handle_error(Call& call, PartsIn& reply, const Message& error, std::uint64_t now_ns);
  // Handles a request that its receiver has given back without starting a handler. The call starts
  // again, and avoids that replica after repeated rejections. It fails instead if its RetryPolicy
  // says so, if it is a stream, or if its deadline has passed.
  void handle_returned(Call& call, std::string why, std::uint64_t now_ns);
  // Passes this chunk, if any, and those that have waited for it to the program. Without
  // SLUICE_PART it collects and joins them instead, and fails the call if they need too much
  // memory. The last chunk goes to deliver_last(), and an error to handle_error().
  void deliver_chunks(Call& call, PartsIn& reply, MessagePtr message, std::uint64_t now_ns);
  // Ends the call successfully with this message, which is dropped for a one-way stream. A call to
  // all replicas instead gets it as a chunk that ends this replica's reply.
  void deliver_last(Call& call, PartsIn& reply, MessagePtr message);

  const EngineInputs& inputs_;  // supplies max_memory, half of which may hold chunks to be joined
  MemoryBudget& memory_;
  PeerTransport& transport_;  // sends refusals and cancellations
  OfferSender& offers_;       // finds the calls that are still offering, and measures late replicas
  Calls& calls_;
};

}  // namespace sluice::agentlib
