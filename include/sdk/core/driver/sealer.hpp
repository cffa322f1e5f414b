// Encrypts and authenticates the datagrams of agents that share keys, so that routers see only
// envelope and frame: AES-256-GCM, with a key that is derived from the shared one at each start of
// a program. There is no handshake, so messages to capabilities work as usual. One thread at a
// time.
//
// Behind the frame follow 16 random bytes of the start, a counter (8), the encrypted piece and a
// tag (16). The frame is authenticated, and so is the envelope except for the fields that routers
// change: the hop limit, the byte with class and lifetime, and the destination capability.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"
#include "sdk/core/seal/cipher.hpp"
#include "sdk/core/session/followed_file.hpp"
#include "sluice/base/result.hpp"

namespace sluice::agentlib {

class Sealer {
 public:
  static constexpr std::size_t kStartBytes = 16;
  static constexpr std::size_t kNonceBytes = kStartBytes + 8;
  static constexpr std::uint32_t kMoreBytes = kNonceBytes + Gcm::kTagBytes;  // of each datagram

  // Reads lines of "NUMBER: 64 hexadecimal digits". All keys decrypt, and the one with the highest
  // number encrypts. But hosts do not get a new file at the same time, so an agent that uses a
  // lower one is answered with that.
  static Result<Sealer> read(const std::string& path);
  // Reads the file again if it has changed. Call this before each use; it seldom looks.
  void follow(std::uint64_t now_ns) {
    if (now_ns >= look_ns_) look(now_ns);
  }
  // Call this for a datagram whose key is missing: it may just have been added.
  void look_early(std::uint64_t now_ns);
  // What is doubtful about the file, or why its change is not followed.
  std::optional<std::string> take_warning() { return std::exchange(warning_, std::nullopt); }

  // Encrypts a datagram that has a frame. Its new body is in `buffer`.
  bool seal(Datagram& datagram, std::vector<std::byte>& buffer);
  // Whether the datagram is encrypted with one of the keys.
  bool has_key(Bytes datagram) const noexcept;
  // Returns the datagram as it was before seal(), valid until the next call. Returns nullopt if it
  // is not encrypted, has an unknown key or was altered.
  std::optional<Bytes> open(Bytes datagram);
  // Takes a datagram from open(). Returns whether its sender refuses one for its key. The two
  // agents evidently have another key in common, so the call must not fail, but be sent again.
  bool takes_refusal(Bytes opened, std::uint64_t now_ns) noexcept;

 private:
  using Keys = std::map<std::uint16_t, Key>;
  using Start = std::array<std::uint8_t, kStartBytes>;

  explicit Sealer(const std::string& path);
  Status load_keys(const std::string& path);
  void look(std::uint64_t now_ns);
  std::uint16_t key_for(const Envelope& envelope) const noexcept;
  void note_key(const Id& sender, std::uint16_t key);
  static Key derive(const Key& key, const Start& start) noexcept;

  FollowedFile file_;
  std::uint64_t look_ns_ = 0;
  Keys keys_;
  Start start_;
  std::uint64_t counter_ = 0;                   // of all keys, also across changes of the file
  Keys seals_;                                  // by number of the key
  std::unordered_map<std::string, Key> opens_;  // by number of the key and start
  std::map<Id, std::uint16_t> behind_;          // agents that use a lower key than the highest
  std::uint16_t last_key_ = 0;                  // of the last datagram that was opened
  // For capabilities, whose member is not known: the key of the last refusal for a while, otherwise
  // the highest.
  std::uint16_t members_key_ = 0;
  std::uint64_t members_key_until_ns_ = 0;
  Gcm sealing_;
  Gcm opening_;
  std::vector<std::byte> opened_;
  std::optional<std::string> warning_;
};

}  // namespace sluice::agentlib
