// One channel: the keys from a handshake, and how datagrams are sealed and opened with them. It
// holds no context of the cipher, which is five times as large. Has no clock; one thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/engine/access.hpp"
#include "sdk/core/engine/datagram.hpp"
#include "sdk/core/seal/noise.hpp"
#include "sluice/wire/options.hpp"

namespace sluice::agentlib {

// The counters that have arrived, as in RFC 6479.
class ReplayWindow {
 public:
  static constexpr std::uint64_t kCounters = 1024;

  bool is_new(std::uint64_t counter) const noexcept;
  // `counter` must be new.
  void add(std::uint64_t counter) noexcept;

 private:
  static constexpr std::size_t kWords = kCounters / 64 + 1;

  std::uint64_t next_ = 0;  // behind the highest one
  std::array<std::uint64_t, kWords> words_{};
};

struct Channel {
  // AES-GCM is safe for some more datagrams than these: RFC 9001, 6.6 and B.1.
  static constexpr std::uint64_t kRenewCount = 1 << 24;
  static constexpr std::uint64_t kMostCount = 1 << 26;

  noise::Keys keys;
  std::shared_ptr<const Caller> caller;
  std::uint32_t number = 0;  // by which the other agent names it
  std::uint32_t peer_number = 0;
  std::uint64_t incarnation = 0;  // of the other agent
  std::uint32_t features = 0;     // of the other agent
  std::uint32_t edition = 0;      // see VoucherKeeper::edition()
  std::uint64_t made_ns = 0;
  std::uint64_t renew_ns = 0;
  std::uint64_t end_ns = 0;
  std::uint64_t sent = 0;
  ReplayWindow received;
  // Only at the responder.
  Key hello{};          // the initiator's ephemeral key
  std::string welcome;  // to be sent again; empty once the channel is open

  bool is_open() const noexcept { return welcome.empty(); }

  // Seals a datagram that has a frame. Its new body is in `buffer`.
  bool seal(Datagram& datagram, std::vector<std::byte>& buffer, Gcm& cipher);
  // `header`: envelope and options of a datagram with a frame; `option`: its seal, within `header`.
  // Returns frame and piece, which may be in `buffer`; nullopt if the datagram was altered.
  std::optional<Bytes> open(Bytes header, Bytes option, Bytes payload,
                            std::vector<std::byte>& buffer, Gcm& cipher) const;
};

}  // namespace sluice::agentlib
