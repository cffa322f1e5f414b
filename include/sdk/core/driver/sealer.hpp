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
  // The size of the random value that identifies this start of the program.
  static constexpr std::size_t kStartBytes = 16;
  static constexpr std::size_t kNonceBytes = kStartBytes + 8;
  // Encryption adds this many bytes to each datagram.
  static constexpr std::uint32_t kMoreBytes = kNonceBytes + Gcm::kTagBytes;

  // Reads lines of "NUMBER: 64 hexadecimal digits". All keys decrypt, and the one with the highest
  // number encrypts. But hosts do not get a new file at the same time, so an agent that uses a
  // lower one is answered with that.
  static Result<Sealer> read(const std::string& path);
  // Reloads the file if it has changed, which is checked once a second. Call this before each use.
  void follow(std::uint64_t now_ns) {
    if (now_ns >= look_ns_) look(now_ns);
  }
  // Checks the file ahead of time, at most every 10 ms. Call this for a datagram whose key is
  // missing, because it may just have been added.
  void look_early(std::uint64_t now_ns);
  // Returns a warning once: the file repeats a key number, or could not be reloaded.
  std::optional<std::string> take_warning() { return std::exchange(warning_, std::nullopt); }

  // Encrypts a datagram that has a frame, and updates its header. Its new body is in `buffer`.
  // Returns false if the cipher fails.
  bool seal(Datagram& datagram, std::vector<std::byte>& buffer);
  // Whether the datagram is encrypted with one of the keys.
  bool has_key(Bytes datagram) const noexcept;
  // Returns the datagram as it was before seal(), valid until the next call. Returns nullopt if it
  // is not encrypted, has an unknown key or was altered. Remembers the sender's key for replies.
  std::optional<Bytes> open(Bytes datagram);
  // Returns whether the datagram from the last open() is a refusal because of a missing key. The
  // call must then be sent again, and messages to capabilities use the refusal's own key for 10 s.
  bool takes_refusal(Bytes opened, std::uint64_t now_ns) noexcept;

 private:
  using Keys = std::map<std::uint16_t, Key>;
  using Start = std::array<std::uint8_t, kStartBytes>;

  explicit Sealer(const std::string& path);
  // Replaces the keys with those in the file, and forgets which keys other agents use. Changes
  // nothing if it fails.
  Status load_keys(const std::string& path);
  // Reloads a changed file, or sets the warning if that fails. Also resets an expired
  // `members_key_`.
  void look(std::uint64_t now_ns);
  // Returns the number of the key with which to encrypt for the envelope's destination.
  std::uint16_t key_for(const Envelope& envelope) const noexcept;
  // Records the key of a decrypted datagram in `last_key_` and `behind_`.
  void note_key(const Id& sender, std::uint16_t key);
  // Derives the encryption key for one start of a program from a shared key, with HMAC-SHA256.
  static Key derive(const Key& key, const Start& start) noexcept;

  FollowedFile file_;
  // When the file is checked next.
  std::uint64_t look_ns_ = 0;
  // The shared keys from the file, by their number.
  Keys keys_;
  // The random value of this start, which each datagram carries.
  Start start_;
  // The last nonce. It is shared by all keys, and continues when the file changes.
  std::uint64_t counter_ = 0;
  // The derived keys for sending, by their number.
  Keys seals_;
  // Caches the derived keys for receiving, by the sender's start and the key's number.
  std::unordered_map<std::string, Key> opens_;
  // The key numbers of the agents that do not use the highest one.
  std::map<Id, std::uint16_t> behind_;
  // The key number of the last datagram that was decrypted.
  std::uint16_t last_key_ = 0;
  // For capabilities, whose member is not known: the key of the last refusal for a while, otherwise
  // the highest.
  std::uint16_t members_key_ = 0;
  std::uint64_t members_key_until_ns_ = 0;
  Gcm sealing_;
  Gcm opening_;
  // The buffer for the result of open().
  std::vector<std::byte> opened_;
  std::optional<std::string> warning_;
};

}  // namespace sluice::agentlib
