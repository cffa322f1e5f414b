// TLS 1.3 with a pre-shared key of the pair and an ephemeral key exchange (psk_dhe_ke, RFC 8446,
// 4.2.9). There are no certificates: the handshake succeeds only if both ends have the key.
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "controlplane/cluster/replication/streams/transport.hpp"

namespace sluice::replication {
namespace {

constexpr const char* kCipher = "TLS_AES_128_GCM_SHA256";
constexpr std::array<unsigned char, 2> kCipherNumber{0x13, 0x01};
constexpr long kReadBuffer = 65536;  // takes several records with one system call

struct Free {
  void operator()(SSL_CTX* context) const noexcept { SSL_CTX_free(context); }
  void operator()(SSL* ssl) const noexcept { SSL_free(ssl); }
  void operator()(SSL_SESSION* session) const noexcept { SSL_SESSION_free(session); }
};

// The data that all connections share.
struct Shared {
  DeriveKey derive;
  Admit admit;
  std::uint64_t rekey_after;
  std::unique_ptr<SSL_CTX, Free> context;
};

// Converts a pre-shared key to the form that OpenSSL expects. Returns nullptr on failure.
SSL_SESSION* session_of(SSL* ssl, const PairKey& key) {
  std::unique_ptr<SSL_SESSION, Free> session(SSL_SESSION_new());
  const auto* cipher = SSL_CIPHER_find(ssl, kCipherNumber.data());
  const bool made =
      session && cipher != nullptr &&
      SSL_SESSION_set1_master_key(session.get(), key.secret.data(), key.secret.size()) == 1 &&
      SSL_SESSION_set_cipher(session.get(), cipher) == 1 &&
      SSL_SESSION_set_protocol_version(session.get(), TLS1_3_VERSION) == 1;
  return made ? session.release() : nullptr;
}

class TlsTransport final : public Transport {
 public:
  TlsTransport(const Shared& shared, int socket)
      : shared_(shared), ssl_(SSL_new(shared.context.get())) {
    if (!ssl_) return;
    SSL_set_app_data(ssl_.get(), this);
    if (SSL_set_fd(ssl_.get(), socket) != 1) ssl_.reset();
  }
  void dial(const Pair& pair) {
    pair_ = pair;
    if (!ssl_) return;
    SSL_set_connect_state(ssl_.get());
    SSL_set_verify(ssl_.get(), SSL_VERIFY_PEER, nullptr);  // trusts no certificate at all
  }
  void accept() {
    if (ssl_) SSL_set_accept_state(ssl_.get());
  }

  Progress handshake() override {
    if (!ssl_) return fail("no memory for TLS");
    ERR_clear_error();
    const int result = SSL_do_handshake(ssl_.get());
    if (result != 1) return why(result, true);
    // If no pre-shared key was used, the peer is not a member of the cluster.
    return SSL_session_reused(ssl_.get()) == 1 ? Progress::kDone
                                               : fail("the peer did not use a key of the cluster");
  }

  Moved read(std::span<char> into) override {
    ERR_clear_error();
    std::size_t bytes = 0;
    const int result = SSL_read_ex(ssl_.get(), into.data(), into.size(), &bytes);
    if (result != 1) return {why(result, false)};
    return {Progress::kDone, bytes, bytes < into.size() && SSL_has_pending(ssl_.get()) == 0};
  }

  // Writes bytes, and changes the traffic key now and then: AES-GCM allows 2^24.5 records under one
  // key (RFC 8446, 5.5), and connections last for months.
  Moved write(std::string_view bytes) override {
    // SSL_key_update() fails while a record is partly written. The next call tries again.
    if (records_ >= shared_.rekey_after &&
        SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1) {
      records_ = 0;
    }
    ERR_clear_error();
    std::size_t written = 0;
    const int result = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written);
    if (result != 1) return {why(result, false)};
    ++records_;
    return {Progress::kDone, written};
  }

  // Called by OpenSSL on the dialer's side: names the key that the dialer will use.
  static int offer(SSL* ssl, const EVP_MD*, const unsigned char** identity, std::size_t* size,
                   SSL_SESSION** session) {
    auto& self = *static_cast<TlsTransport*>(SSL_get_app_data(ssl));
    auto key = self.shared_.derive("", encode(self.pair_));
    if (!key) {
      self.reason_ = key.error().message();
      return 0;
    }
    self.key_ = key->fingerprint;
    self.identity_ = encode(Identity{key->fingerprint, self.pair_});
    *identity = reinterpret_cast<const unsigned char*>(self.identity_.data());
    *size = self.identity_.size();
    *session = session_of(ssl, *key);
    OPENSSL_cleanse(key->secret.data(), key->secret.size());
    return *session != nullptr ? 1 : 0;
  }
  // Called by OpenSSL on the acceptor's side: finds the key that the dialer named. If no key is
  // returned, the handshake continues and then fails, because there are no certificates.
  static int find(SSL* ssl, const unsigned char* bytes, std::size_t size, SSL_SESSION** session) {
    auto& self = *static_cast<TlsTransport*>(SSL_get_app_data(ssl));
    *session = nullptr;
    const auto identity = decode_identity({reinterpret_cast<const char*>(bytes), size});
    if (!identity) {
      self.reason_ = "the dialer did not identify itself as a router";
      return 1;
    }
    self.reason_ = self.shared_.admit(identity->pair);
    if (!self.reason_.empty()) return 1;
    auto key = self.shared_.derive(identity->fingerprint, encode(identity->pair));
    if (!key) {
      self.reason_ = "router " + to_string(identity->pair.dialer) + ": " + key.error().message();
      return 1;
    }
    self.pair_ = identity->pair;
    self.key_ = identity->fingerprint;
    *session = session_of(ssl, *key);
    OPENSSL_cleanse(key->secret.data(), key->secret.size());
    return 1;
  }

 private:
  Progress why(int result, bool in_handshake) {
    const int system = errno;
    switch (SSL_get_error(ssl_.get(), result)) {
      case SSL_ERROR_WANT_READ:
        return Progress::kNeedsRead;
      case SSL_ERROR_WANT_WRITE:
        return Progress::kNeedsWrite;
      case SSL_ERROR_ZERO_RETURN:
        return Progress::kClosed;
      case SSL_ERROR_SYSCALL:
        return system == 0 ? Progress::kClosed : fail(std::strerror(system));
      default:
        break;
    }
    if (!reason_.empty()) return Progress::kFailed;  // a callback has set a more precise reason
    const auto error = ERR_get_error();
    const char* text = ERR_reason_error_string(error);
    // These numbers (1000 and above) stand for alerts that the other end sent.
    if (in_handshake && ERR_GET_REASON(error) >= SSL_AD_REASON_OFFSET && !SSL_is_server(ssl_.get()))
      return fail("the peer refused key " + key_ + " or this router; see its log for the reason",
                  ErrorCode::kPermissionDenied);
    return fail(std::string("TLS: ") + (text != nullptr ? text : "unknown error"));
  }

  const Shared& shared_;
  std::unique_ptr<SSL, Free> ssl_;
  std::string identity_;
  std::uint64_t records_ = 0;
};

class TlsTransports final : public Transports {
 public:
  TlsTransports(DeriveKey derive, Admit admit, std::uint64_t rekey_after)
      : shared_{std::move(derive), std::move(admit), rekey_after,
                std::unique_ptr<SSL_CTX, Free>(SSL_CTX_new(TLS_method()))} {}

  bool prepare() {
    auto* context = shared_.context.get();
    if (context == nullptr || SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1 ||
        SSL_CTX_set_ciphersuites(context, kCipher) != 1 ||
        SSL_CTX_set1_groups_list(context, "X25519:P-256") != 1 ||
        SSL_CTX_set_num_tickets(context, 0) != 1) {
      return false;
    }
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_clear_options(context, SSL_OP_ENABLE_MIDDLEBOX_COMPAT);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                  SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_default_read_buffer_len(context, kReadBuffer);
    SSL_CTX_set_psk_use_session_callback(context, TlsTransport::offer);
    SSL_CTX_set_psk_find_session_callback(context, TlsTransport::find);
    return true;
  }

  std::unique_ptr<Transport> dial(int socket, const Pair& pair) override {
    auto transport = std::make_unique<TlsTransport>(shared_, socket);
    transport->dial(pair);
    return transport;
  }
  std::unique_ptr<Transport> accept(int socket) override {
    auto transport = std::make_unique<TlsTransport>(shared_, socket);
    transport->accept();
    return transport;
  }

 private:
  Shared shared_;
};

}  // namespace

Result<std::unique_ptr<Transports>> tls_transports(DeriveKey derive, Admit admit,
                                                   std::uint64_t rekey_after) {
  auto transports =
      std::make_unique<TlsTransports>(std::move(derive), std::move(admit), rekey_after);
  if (!transports->prepare()) return fail(ErrorCode::kUnsupported, "TLS 1.3 is not available");
  return transports;
}

}  // namespace sluice::replication
