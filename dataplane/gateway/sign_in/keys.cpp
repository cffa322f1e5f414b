#include "dataplane/gateway/sign_in/keys.hpp"

#include <cjose/cjose.h>
#include <fmt/format.h>
#include <openssl/err.h>

#include <algorithm>
#include <array>
#include <bit>

#include "dataplane/gateway/common/json.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/names.hpp"

namespace sluice::gateway {
namespace {

constexpr std::size_t kLeastRsaBits = 2048;
constexpr std::size_t kMostRsaBits = 8192;  // bounds the time of a check
constexpr std::size_t kMostExponentBytes = 4;

struct Curve {
  std::string_view name;
  std::string_view algorithm;
  std::size_t coordinate_bytes;
};
constexpr std::array kCurves{Curve{"P-256", "ES256", 32}, Curve{"P-384", "ES384", 48},
                             Curve{"P-521", "ES512", 66}};

// Some issuers pad their numbers or use standard base64, against RFC 7515.
std::string bytes_of(Json value) {
  std::string text = value.text().value_or("");
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return agent::detail::from_base64url(std::string_view(text).substr(0, text.find('=')))
      .value_or("");
}

std::string without_zeros(std::string number) {
  return std::move(number.erase(0, number.find_first_not_of('\0')));
}

// These two add the public members to `json`, and return why the key cannot be used.
std::string read_rsa(const JsonObject& given, IssuerKey& key, JsonWriter& json) {
  const std::string modulus = without_zeros(bytes_of(given["n"]));
  const std::string exponent = without_zeros(bytes_of(given["e"]));
  if (modulus.empty() || exponent.empty() || exponent.size() > kMostExponentBytes ||
      exponent == "\1") {
    return "its n or e is not valid";
  }
  const std::size_t bits =
      8 * modulus.size() -
      static_cast<std::size_t>(std::countl_zero(static_cast<unsigned char>(modulus.front())));
  if (bits < kLeastRsaBits || bits > kMostRsaBits)
    return fmt::format("it has {} bits, not {} to {}", bits, kLeastRsaBits, kMostRsaBits);
  key.signature_bytes = modulus.size();
  json.member("n", agent::detail::to_base64url(modulus))
      .member("e", agent::detail::to_base64url(exponent));
  return {};
}

std::string read_curve(const JsonObject& given, IssuerKey& key, JsonWriter& json) {
  const std::string curve_name = given["crv"].text().value_or("");
  const auto curve = std::ranges::find(kCurves, std::string_view(curve_name), &Curve::name);
  if (curve == kCurves.end()) return "its curve is not P-256, P-384 or P-521";
  if (key.algorithm.empty()) key.algorithm = curve->algorithm;
  if (key.algorithm != curve->algorithm) return "its alg does not match its curve";
  json.member("crv", curve->name);
  for (const std::string_view name : {"x", "y"}) {
    std::string number = without_zeros(bytes_of(given[name]));
    if (number.empty() || number.size() > curve->coordinate_bytes) return "its x or y is not valid";
    number.insert(0, curve->coordinate_bytes - number.size(), '\0');
    json.member(name, agent::detail::to_base64url(number));
  }
  key.signature_bytes = 2 * curve->coordinate_bytes;
  return {};
}

bool is_for_signatures(const JsonObject& given) {
  const auto verifies = [](Json one) { return one.text() == "verify"; };
  return (!given["use"] || given["use"].text() == "sig") &&
         (!given["key_ops"] || std::ranges::any_of(elements_of(given["key_ops"]), verifies));
}

IssuerKey key_in(const JsonObject& given) {
  IssuerKey key;
  key.id = given["kid"].text();
  key.type = given["kty"].text().value_or("");
  key.algorithm = given["alg"].text().value_or("");
  auto json = JsonWriter::object();
  json.member("kty", key.type);
  key.flaw = key.type == "RSA" ? read_rsa(given, key, json) : read_curve(given, key, json);
  if (!key.algorithm.empty() && !is_accepted(key.algorithm)) key.flaw = "its alg is not supported";
  if (!key.flaw.empty()) return key;
  const std::string text = json.take();
  key.digest = id_of_name(text);
  cjose_err error{};
  if (cjose_jwk_t* parsed = ::cjose_jwk_import(text.data(), text.size(), &error)) {
    key.parsed = std::shared_ptr<cjose_jwk_t>(parsed, ::cjose_jwk_release);
  } else {
    key.flaw = "its parameters do not form a valid key";
    ::ERR_clear_error();
  }
  return key;
}

}  // namespace

bool IssuerKey::fits(std::string_view wanted) const noexcept {
  return type == (wanted.starts_with("ES") ? "EC" : "RSA") &&
         (algorithm.empty() || algorithm == wanted);
}

bool IssuerKey::has_signed(std::string_view token) const {
  const auto signature = agent::detail::from_base64url(token.substr(token.rfind('.') + 1));
  if (!parsed || !signature || signature->size() != signature_bytes) return false;
  cjose_err error{};
  const std::unique_ptr<cjose_jws_t, decltype(&::cjose_jws_release)> jws(
      ::cjose_jws_import(token.data(), token.size(), &error), ::cjose_jws_release);
  if (jws && ::cjose_jws_verify(jws.get(), static_cast<cjose_jwk_t*>(parsed.get()), &error))
    return true;
  ::ERR_clear_error();  // or TLS would take it for an error of the next connection
  return false;
}

Result<KeySet> KeySet::parse(std::string_view json) {
  const auto object = JsonObject::parse(json);
  if (!object) return std::unexpected(object.error());
  const auto given = (*object)["keys"].elements();
  if (!given) return fail(ErrorCode::kInvalidArgument, "it has no list 'keys'");
  if (given->size() > kMostKeys) return fail(ErrorCode::kInvalidArgument, "it has over 64 keys");
  KeySet set{.keys = {}, .digest = id_of_name(json)};
  for (const Json one : *given) {
    const JsonObject members = members_of(one);
    const auto type = members["kty"].text();
    if ((type == "RSA" || type == "EC") && is_for_signatures(members))
      set.keys.push_back(key_in(members));
  }
  return set;
}

}  // namespace sluice::gateway
