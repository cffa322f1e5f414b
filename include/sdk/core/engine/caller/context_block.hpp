// The encoded context of one outgoing call (see call_context.hpp). It decides whether the block
// follows the payload. That happens just before the first fragment leaves, and again if the
// receiver has restarted, because its new process may be of an older release. One thread.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <span>
#include <string>

#include "sdk/core/engine/caller/call_options.hpp"
#include "sdk/core/engine/common/counters.hpp"
#include "sdk/core/engine/common/failure.hpp"
#include "sdk/core/engine/common/options.hpp"
#include "sdk/core/engine/transport/peer.hpp"
#include "sluice/wire/context_option.hpp"

namespace sluice::agentlib {

class ContextBlock {
 public:
  // Returns null if nothing is left to send. Fails if the agent must not send a value that the
  // submitter has set explicitly. CallOptions::context must not be null.
  static std::expected<std::unique_ptr<ContextBlock>, Failure> create(const CallOptions& options,
                                                                      const SealState& sealing,
                                                                      Counters& tally);
  ContextBlock(const std::string& block, const SealState& sealing, Counters& tally);

  // Makes the block the message's trailer if the peer's current process may get it, and otherwise
  // removes it. Returns false if that is not known yet, because the peer has no channel at the
  // moment.
  bool settle(Outgoing& message, Peer& peer, std::uint64_t now_ns);
  // Call this for each fragment. One plaintext fragment makes the receiver discard the block.
  void note_fragment(const Peer& peer) noexcept;
  // Counts that a receiver does not get the block, at most once for each call.
  void note_dropped() noexcept;
  // Returns the filler byte and the block.
  Bytes bytes() const noexcept { return std::as_bytes(std::span(bytes_)); }
  // Returns the header option for a message with this block.
  ContextOption option_for(const Outgoing& message) const noexcept;

 private:
  // Returns whether datagrams to the peer certainly travel without a channel.
  bool is_plaintext(const Peer& peer) const noexcept;

  std::string bytes_;  // a filler byte, followed by the block
  const SealState& sealing_;
  Counters& tally_;
  bool was_dropped_ = false;
};

}  // namespace sluice::agentlib
