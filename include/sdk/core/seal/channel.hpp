// An encrypted channel to another agent (the peer). It has the keys from one handshake, and seals
// and opens datagrams with them. The caller supplies the cipher context, which is five times as
// large as a channel. Has no clock; one thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"
#include "sdk/core/engine/server/access.hpp"
#include "sdk/core/seal/noise.hpp"
#include "sluice/wire/options.hpp"

namespace sluice::agentlib {

// Detects replayed datagrams with a sliding window of their counters, as in RFC 6479.
class ReplayWindow {
 public:
  static constexpr std::uint64_t kCounters = 1024;

  // Returns false if the counter has been seen, or is older than the window.
  bool is_new(std::uint64_t counter) const noexcept;
  // Records a counter for which is_new() is true.
  void add(std::uint64_t counter) noexcept;

 private:
  static constexpr std::size_t kWords = kCounters / 64 + 1;

  std::uint64_t next_ = 0;  // The highest counter so far, plus one.
  std::array<std::uint64_t, kWords> words_{};
};

struct Channel {
  // A channel is renewed after the first number of datagrams, and is unusable after the second.
  // Both are below the limits of AES-GCM (RFC 9001, 6.6 and B.1).
  static constexpr std::uint64_t kRenewCount = 1 << 24;
  static constexpr std::uint64_t kMaxCount = 1 << 26;

  noise::Keys keys;
  std::shared_ptr<const PeerIdentity> caller;  // The authenticated identity of the peer.
  std::uint32_t number = 0;                    // Identifies the channel in incoming datagrams.
  std::uint32_t peer_number = 0;               // Identifies the channel in outgoing datagrams.
  std::uint64_t incarnation = 0;               // Identifies this run of the peer's program.
  std::uint32_t features = 0;                  // The peer's agent_feature bits.
  std::uint32_t edition = 0;  // VoucherKeeper::edition() at the time of the handshake.
  std::uint64_t made_ns = 0;
  std::uint64_t renew_ns = 0;  // From this time on, sending also starts a new handshake.
  std::uint64_t end_ns = 0;    // When the voucher of either agent expires.
  std::uint64_t sent = 0;      // The counter of the next outgoing datagram.
  ReplayWindow received;
  // Only the responder sets these two. `hello` is the initiator's ephemeral key, and `welcome` is
  // the reply, which is kept for retransmission until the channel is open.
  Key hello{};
  std::string welcome;

  // Returns whether the peer has proved that it has the keys.
  bool is_open() const noexcept { return welcome.empty(); }

  // Seals a datagram that has a frame. Its new body is in `buffer`.
  bool seal(Datagram& datagram, std::vector<std::byte>& buffer, Gcm& cipher);
  // Verifies and decrypts a datagram. `header` is its envelope with all options, and `option` is
  // the seal option within `header`. Returns the frame and its data, which may be in `buffer`, or
  // nullopt if the datagram was altered.
  std::optional<Bytes> open(Bytes header, Bytes option, Bytes payload,
                            std::vector<std::byte>& buffer, Gcm& cipher) const;
};

}  // namespace sluice::agentlib
