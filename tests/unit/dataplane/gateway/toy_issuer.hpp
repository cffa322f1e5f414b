// An issuer for tests: keys and signatures by libcrypto alone, and a gateway in memory at which
// people sign in. Its requests for keys are answered when the test says so. One thread.
#pragma once

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tests/unit/dataplane/gateway/toy_server.hpp"

namespace sluice::gateway::toy {

using agent::detail::to_base64url;

class SigningKey {
 public:
  // `bits`: of RSA; 0: a key on the curve.
  explicit SigningKey(std::size_t bits = 0, const char* curve = "P-256")
      : is_rsa_(bits != 0),
        curve_(curve),
        key_(is_rsa_ ? ::EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", bits)
                     : ::EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve),
             ::EVP_PKEY_free) {}

  // `more`: further members, each with a comma behind it.
  std::string jwk(std::string_view more) const {
    if (is_rsa_) {
      return fmt::format(R"({{{}"kty":"RSA","n":"{}","e":"AQAB"}})", more,
                         number(OSSL_PKEY_PARAM_RSA_N));
    }
    return fmt::format(R"({{{}"kty":"EC","crv":"{}","x":"{}","y":"{}"}})", more, curve_,
                       number(OSSL_PKEY_PARAM_EC_PUB_X), number(OSSL_PKEY_PARAM_EC_PUB_Y));
  }

  std::string sign(std::string_view header, std::string_view claims) const {
    const std::string text = to_base64url(header) + '.' + to_base64url(claims);
    const std::unique_ptr<EVP_MD_CTX, decltype(&::EVP_MD_CTX_free)> context(::EVP_MD_CTX_new(),
                                                                            ::EVP_MD_CTX_free);
    EVP_PKEY_CTX* options = nullptr;
    const EVP_MD* hash = header.contains("S384")   ? ::EVP_sha384()
                         : header.contains("S512") ? ::EVP_sha512()
                                                   : ::EVP_sha256();
    ::EVP_DigestSignInit(context.get(), &options, hash, nullptr, key_.get());
    if (is_rsa_ && header.contains("\"PS")) {
      ::EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING);
      ::EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST);
    }
    std::string signature(1024, '\0');
    std::size_t size = signature.size();
    auto* bytes = reinterpret_cast<unsigned char*>(signature.data());
    ::EVP_DigestSign(context.get(), bytes, &size,
                     reinterpret_cast<const unsigned char*>(text.data()), text.size());
    if (is_rsa_) return text + '.' + to_base64url(signature.substr(0, size));
    const unsigned char* der = bytes;
    ECDSA_SIG* pair = ::d2i_ECDSA_SIG(nullptr, &der, static_cast<std::int64_t>(size));
    const int width = (::EVP_PKEY_get_bits(key_.get()) + 7) / 8;
    ::BN_bn2binpad(::ECDSA_SIG_get0_r(pair), bytes, width);
    ::BN_bn2binpad(::ECDSA_SIG_get0_s(pair), bytes + width, width);
    ::ECDSA_SIG_free(pair);
    return text + '.' + to_base64url(signature.substr(0, 2 * static_cast<std::size_t>(width)));
  }

 private:
  std::string number(const char* name) const {
    BIGNUM* value = nullptr;
    ::EVP_PKEY_get_bn_param(key_.get(), name, &value);
    std::string bytes(static_cast<std::size_t>(::BN_num_bits(value) + 7) / 8, '\0');
    ::BN_bn2bin(value, reinterpret_cast<unsigned char*>(bytes.data()));
    ::BN_free(value);
    return to_base64url(bytes);
  }

  bool is_rsa_;
  std::string_view curve_;
  std::shared_ptr<EVP_PKEY> key_;
};

inline const SigningKey& usual_key() {
  static const SigningKey key;
  return key;
}

inline std::string key_set_of(const std::vector<std::string>& keys) {
  return JsonWriter::object().raw("keys", json_array(keys)).take();
}

// `changes`: an object whose members replace those of a good token; null removes one.
inline std::string claims_with(std::string_view changes = "{}") {
  const std::string usual = fmt::format(
      R"({{"iss":"https://id","aud":"http://gw","exp":{},"sub":"ann","client_id":"desk",)"
      R"("groups":["all"]}})",
      kNowS + 600);
  const JsonObject changed = JsonObject::parse(changes).value();
  const JsonObject others = JsonObject::parse(usual).value();
  auto json = JsonWriter::object();
  for (const auto& [name, value] : others.members())
    if (!changed[name]) json.raw(name, value.raw());
  for (const auto& [name, value] : changed.members())
    if (!value.is_null()) json.raw(name, value.raw());
  return json.take();
}

inline std::string token_with(std::string_view changes = "{}") {
  return usual_key().sign(R"({"alg":"ES256","kid":"1"})", claims_with(changes));
}

inline UsersPass users_pass(std::uint64_t id = 50, std::uint32_t lasts_s = 400'000) {
  return UsersPass::parse(
             agent::make_pass(std::array<std::uint8_t, 16>{}, {.tenant = 1,
                                                               .service = "a/b/people",
                                                               .id = id,
                                                               .issued_s = kNowS,
                                                               .expires_s = kNowS + lasts_s,
                                                               .offer = {"web/**"},
                                                               .call = {"web/a", "mcp/*"},
                                                               .users = true})
                 .value())
      .value();
}

struct SignInServer : Server {
  explicit SignInServer(std::uint16_t ports = 32) : Server(ports) {
    settings.issuer = "https://id";
    settings.scopes = {"fleet", "more"};
    settings.grants = {{.claim = "groups", .has = "all", .call = {"web/*", "mcp/*"}},
                       {.claim = "groups", .has = "some", .tools = {"a/get_*", "a/read.me"}}};
    sign_in.fetch = [this](const KeyRequest& request) { requests.push_back(request); };
    sign_in.review = [this] {
      for (Peer& peer : peers)
        if (peer.connection) peer.connection->review();
    };
    world.services.calls.audit.write = [this](std::string_view lines) { log += lines; };
    reload();
    give_keys();
  }
  ~SignInServer() { world.services.calls.audit.write = nullptr; }
  SignInServer(const SignInServer&) = delete;
  SignInServer& operator=(const SignInServer&) = delete;

  void reload(UsersPass pass = users_pass()) {
    world.services.calls.audit.cover(world.settings.audit);
    sign_in.configure(world.settings, std::move(pass));
  }
  // These two answer the last request.
  void give_keys() {
    sign_in.take_keys(requests.back().number,
                      FetchedKeys{"https://id/keys", KeySet::parse(key_set_of(keys)).value()});
  }
  void give_no_keys() {
    sign_in.take_keys(requests.back().number, fail(ErrorCode::kUnavailable, "it is away"));
  }

  config::GatewaySignIn& settings = world.settings.sign_in;
  SignIn& sign_in = world.services.sign_in;
  std::vector<std::string> keys = {usual_key().jwk(R"("kid":"1",)")};
  std::vector<KeyRequest> requests;
  std::string log;  // the record of calls
};

}  // namespace sluice::gateway::toy
