// Transfers bytes over a connected socket, with TLS or without encryption. A transport first
// identifies the other end, then reads and writes. It never blocks, and does not own the socket.
// Belongs to the thread of its connection.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "controlplane/cluster/replication/streams/pair.hpp"
#include "sluice/base/result.hpp"

namespace sluice::replication {

// A secret that only the routers of this cluster can derive, and the fingerprint of the cluster key
// from which it is derived.
struct PairKey {
  std::string fingerprint;
  std::array<std::uint8_t, 32> secret{};
};
// Derives the secret for a context (see pair.hpp) from the cluster key with this fingerprint;
// empty: from the key in use. Fails if there is no such key. Called on the connections' thread.
using DeriveKey =
    std::function<Result<PairKey>(std::string_view fingerprint, std::string_view context)>;

// Decides whether to accept a dialer that claims this pair. Returns the reason for a refusal;
// empty: the dialer is accepted.
using Admit = std::function<std::string(const Pair& pair)>;

enum class Progress : std::uint8_t {
  kDone,
  kNeedsRead,   // try again when the socket can be read
  kNeedsWrite,  // try again when it can be written
  kClosed,      // by the other end
  kFailed,      // see reason()
};

struct Moved {
  Progress progress;
  std::size_t bytes = 0;  // for kDone: at least one
  bool drained = false;   // after read(): probably no more bytes have arrived yet
};

class Transport {
 public:
  virtual ~Transport() = default;

  // Call this until it returns kDone. Then pair() is authenticated, or, without encryption, only
  // claimed by the other end.
  virtual Progress handshake() = 0;
  virtual Moved read(std::span<char> into) = 0;
  // Writes bytes. After kNeedsRead or kNeedsWrite the next call must begin with the same bytes.
  virtual Moved write(std::string_view bytes) = 0;

  const Pair& pair() const noexcept { return pair_; }
  // Fingerprint of the cluster key; empty: not encrypted.
  const std::string& key() const noexcept { return key_; }
  const std::string& reason() const noexcept { return reason_; }
  ErrorCode error_code() const noexcept { return error_code_; }

 protected:
  Progress fail(std::string reason, ErrorCode code = ErrorCode::kUnavailable) {
    error_code_ = code;
    reason_ = std::move(reason);
    return Progress::kFailed;
  }

  Pair pair_;
  std::string key_;
  std::string reason_;
  ErrorCode error_code_ = ErrorCode::kUnavailable;
};

// Creates the transports of all connections. Must outlive them.
class Transports {
 public:
  virtual ~Transports() = default;
  virtual std::unique_ptr<Transport> dial(int socket, const Pair& pair) = 0;
  virtual std::unique_ptr<Transport> accept(int socket) = 0;
};

std::unique_ptr<Transports> plain_transports(Admit admit);
// `rekey_after`: records after which the sender changes its traffic key.
inline constexpr std::uint64_t kRekeyAfter = std::uint64_t{1} << 23;
Result<std::unique_ptr<Transports>> tls_transports(DeriveKey derive, Admit admit,
                                                   std::uint64_t rekey_after = kRekeyAfter);

}  // namespace sluice::replication
