// Builds outgoing datagrams: the common header, control frames, and the fragments that the windows
// and the pacing allow. Small messages to one peer can share a datagram. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sdk/core/engine/transport/datagram_limit.hpp"
#include "sdk/core/engine/transport/peer_table.hpp"
#include "sdk/core/engine/transport/refusals.hpp"
#include "sdk/core/engine/transport/throttle.hpp"

namespace sluice::agentlib {

class FrameWriter {
 public:
  // At most this many frames follow the first one in a datagram.
  static constexpr std::uint32_t kMaxFollowers = 31;

  FrameWriter(const EngineInputs& inputs, Counters& tally, const PeerTable& peers,
              DatagramLimit& size_limit, Throttle& throttle)
      : inputs_(inputs),
        tally_(tally),
        peers_(peers),
        size_limit_(size_limit),
        throttle_(throttle) {}

  // Writes the peer's next datagram. Returns false if it has nothing that may be sent now. The
  // order is overflow acknowledgements, accept frames, a probe, fragments, an echo request, and a
  // plain acknowledgement.
  bool write_next(Peer& peer, Datagram& out, std::uint64_t now_ns);
  // Resets the datagram, and writes this agent's identity, time, credit and features. With a
  // `peer`, the frame also acknowledges that peer's packets, which then need no other frame.
  void write_head(Datagram& out, const Id& to, FrameKind kind, Peer* peer, std::uint64_t now_ns);
  // Writes a refuse frame, which acknowledges nothing.
  void write_refusal(const Refusal& refusal, Datagram& out, std::uint64_t now_ns);
  // Makes room for header options in a complete datagram, and returns the bytes to be filled. The
  // frame and the payload are copied into a buffer that lives until release_buffers().
  std::span<std::byte> insert_options(Datagram& out, std::size_t option_bytes);
  // Frees the copies to which the bodies of earlier datagrams may point.
  void release_buffers() noexcept { buffers_.clear(); }

  // Notes that an optimisation depends on the router's terms (sluice/wire/terms.hpp).
  void request_terms() noexcept { needs_terms_ = true; }
  // Asks the driver to keep the terms valid until this time, also while the agent sends nothing.
  void keep_terms(std::uint64_t until_ns) noexcept {
    terms_until_ns_ = std::max(terms_until_ns_, until_ns);
  }
  std::uint64_t terms_until_ns() const noexcept { return terms_until_ns_; }
  // Returns whether the terms were requested since the last call, so that the driver renews them.
  bool pop_terms_request() noexcept { return std::exchange(needs_terms_, false); }

 private:
  // Writes an acknowledgement frame, with this agent's limits and hints.
  void write_ack(Peer& peer, Datagram& out, std::uint64_t now_ns);
  // Takes the next fragment from the peer's Sender, which counts it as in flight, or returns
  // nullopt if the pacing or the window allows none. Under a rate limit, it delays the following
  // fragment, unless this one is of a reply. It also tells `size_limit_` of a narrow path.
  std::optional<Sender::Piece> next_fragment(Peer& peer, std::uint64_t now_ns);
  // Writes the fragment's whole datagram, with the header options if it is a message's first one.
  // Counts a retransmission.
  void write_fragment(Peer& peer, const Sender::Piece& fragment, Datagram& out,
                      std::uint64_t now_ns);
  // Writes the frame fields that describe the fragment, lets the MessageSource add its own, and
  // returns the fragment's payload.
  Bytes fill_frame(Peer& peer, const Sender::Piece& fragment, FragmentWriter frame,
                   std::uint64_t now_ns);
  // These two are for a fragment that extends beyond its message's payload. The first returns its
  // bytes, and the second tells the datagram which of them are the context block.
  Bytes copy_with_trailer(const Sender::Piece& fragment);
  void mark_context(const Sender::Piece& fragment, Datagram& out) const;
  // Appends further small messages to the datagram that contains `first`, if the router's terms
  // allow that. It also requests those terms.
  void coalesce(Peer& peer, const Sender::Piece& first, Datagram& out, std::uint64_t now_ns);

  const EngineInputs& inputs_;
  Counters& tally_;         // counts retransmissions, and supplies the socket's drops
  const PeerTable& peers_;  // supplies the credit that each frame states
  DatagramLimit& size_limit_;
  Throttle& throttle_;          // paces the fragments that are not replies
  std::vector<Block> buffers_;  // the bodies of datagrams with options, hints or several frames
  // How often the terms have prevented coalescing. Every 64th time requests them again, and so
  // does every time while the path has a queue.
  std::uint32_t missed_chances_ = 0;
  bool needs_terms_ = false;
  std::uint64_t terms_until_ns_ = 0;
};

}  // namespace sluice::agentlib
