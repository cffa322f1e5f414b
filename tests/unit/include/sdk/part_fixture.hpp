// The surroundings in which one part of the engine is tested without the others: a transport with
// one known peer, whose frames the test writes by hand. Time is virtual; one thread.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sdk/core/engine/transport/peer_transport.hpp"

namespace sluice::agentlib {

class PartFixture : public testing::Test {
 protected:
  static constexpr Id kSelf{{1}};

  static Payload payload_of(std::string_view text) {
    return Payload::copy(std::as_bytes(std::span(text)));
  }
  static std::string content_of(const Message& message) {
    return {static_cast<const char*>(message.data), message.size};
  }
  static Frame make_frame(FrameKind kind, std::uint64_t transfer, std::uint8_t flags = 0) {
    Frame frame{};
    frame.version_and_kind =
        static_cast<std::uint8_t>(agent_frame::kVersion << 4 | std::to_underlying(kind));
    frame.flags = flags;
    frame.transfer.set(transfer);
    frame.credit.set(1024);
    return frame;
  }

  template <class View>
  static View view_of(const Frame& frame) {
    return View(FrameView(frame));
  }

  Peer& add_peer(std::uint8_t number) {
    Peer& added = *transport_.peers().find_or_add(Id{{number}}, now_ns_);
    added.set_incarnation(number);
    added.handle_features(inputs_.options.features);
    return added;
  }
  // Returns a datagram from `peer_`, which is valid until the next call.
  Received from_peer(const Frame& frame, std::string_view body = {}) {
    datagram_.assign(reinterpret_cast<const char*>(&frame), sizeof frame).append(body);
    Received in{.envelope = {}, .payload = std::as_bytes(std::span(datagram_))};
    in.envelope.source = peer_.id();
    in.envelope.routing_key = load<Big64>(kSelf.bytes.data());
    return in;
  }
  // Returns the frames that the transport sends to the peer now.
  std::vector<Frame> sent_to(Peer& peer) {
    std::vector<Frame> frames;
    for (Datagram out; transport_.writer().write_next(peer, out, now_ns_);)
      frames.push_back(out.head.frame);
    return frames;
  }

  EngineInputs inputs_{.options = {.self = kSelf, .incarnation = 1}, .now_ns = kNsPerSecond};
  std::uint64_t& now_ns_ = inputs_.now_ns;
  MemoryBudget memory_{inputs_.options};
  Counters tally_;
  PeerTransport transport_{inputs_, memory_, tally_};
  Peer& peer_ = add_peer(2);

 private:
  std::string datagram_;
};

}  // namespace sluice::agentlib
