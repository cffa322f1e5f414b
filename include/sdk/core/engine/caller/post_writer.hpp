// Builds plaintext posts, which are single datagrams without a frame, an acknowledgement or any
// state. An encrypted post is a call instead. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sdk/core/engine/caller/call_options.hpp"
#include "sdk/core/engine/transport/peer_transport.hpp"

namespace sluice::agentlib {

class PostWriter {
 public:
  PostWriter(const EngineInputs& inputs, Counters& tally, PeerTransport& transport)
      : inputs_(inputs), tally_(tally), transport_(transport) {}

  // Returns the datagram for the driver to send, and counts it as sent. The payload must fit into
  // one datagram with post_tag_bytes(). Adding an option invalidates the bodies of earlier
  // datagrams.
  Datagram post(const Target& to, Bytes payload, std::uint16_t type, std::uint64_t now_ns,
                const PostOptions& options);

 private:
  const EngineInputs& inputs_;
  Counters& tally_;           // counts the posts as sent
  PeerTransport& transport_;  // writes the envelope and supplies the size limit, but sends nothing
  std::uint32_t sequence_ = 0;  // the envelope sequence number of the latest post
};

}  // namespace sluice::agentlib
