#include "dataplane/gateway/sign_in/token.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <iterator>

#include "dataplane/gateway/common/request.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

constexpr std::size_t kMostTokenBytes = 15 << 10;  // leaves room in the head of a request

// A time may have a fraction.
std::optional<std::uint32_t> seconds_in(Json value) {
  double seconds = 0;
  const std::string_view text = value.raw();
  if (!value.is_number() || std::from_chars(text.begin(), text.end(), seconds).ec != std::errc())
    return std::nullopt;
  return static_cast<std::uint32_t>(std::clamp<double>(seconds, 0, UINT32_MAX));
}

// The value of a claim, for an error.
std::string shown(Json value) {
  if (!value) return "missing";
  if (value.is_number()) return "the number " + cited_text(value.raw());
  return cited_text(value.text().value_or(std::string(value.raw())));
}

// Names of claims are often URLs or hosts, so each dot may or may not end a step of the path, and
// longer names come first. A step leads through all objects of a list.
std::vector<Json> values_at(const JsonObject& object, std::string_view path) {
  if (const Json whole = object[path]) return {whole};
  std::vector<Json> values;
  for (std::size_t dot = path.size(); values.empty() && dot-- > 1;) {
    const Json inner = path[dot] == '.' ? object[path.substr(0, dot)] : Json();
    if (!inner) continue;
    for (const Json one : inner.is_array() ? elements_of(inner) : std::vector{inner})
      std::ranges::copy(values_at(members_of(one), path.substr(dot + 1)),
                        std::back_inserter(values));
  }
  return values;
}

void sort_out(std::vector<std::string>& texts) {
  std::ranges::sort(texts);
  texts.erase(std::ranges::unique(texts).begin(), texts.end());
}

// Returns one spelling for equivalent HTTP URLs (RFC 3986, 6.2). Any audience loses a final slash.
std::string normalized(std::string_view audience) {
  audience = without_last_slash(audience);
  const std::size_t colon = audience.find("://");
  const std::string scheme = lower_case(audience.substr(0, colon));
  if (colon == std::string_view::npos || (scheme != "http" && scheme != "https"))
    return std::string(audience);
  auto [host, path] = parts_of_url(audience);
  const std::string_view default_port = scheme == "http" ? ":80" : ":443";
  if (host.ends_with(default_port)) host.remove_suffix(default_port.size());
  return fmt::format("{}://{}{}", scheme, lower_case(host), path);
}

// Most issuers do not mark access tokens as RFC 9068 asks, but several mark their other tokens.
bool names_other_token_type(Json value) {
  constexpr std::array<std::string_view, 6> kTypes{"id",     "refresh",      "offline",
                                                   "logout", "id_token+jwt", "logout+jwt"};
  const std::string type = lower_case(value.text().value_or(""));
  return std::ranges::count(kTypes, std::string_view(type)) != 0;
}

Failure failed(Check check, std::string_view why) {
  return refused(Refusal::kBadToken, fmt::format("{}: {}", name_of(check), why));
}

}  // namespace

std::string_view name_of(Check check) noexcept {
  constexpr std::array<std::string_view, kChecks.size()> kNames{
      "form", "time", "issuer", "audience", "key", "signature", "user"};
  return kNames[std::to_underlying(check)];
}

Failure token_has_ended(const Token& token) {
  return refused(Refusal::kTokenEnded,
                 "time: the token expired at " + agent::pass_date_text(token.expires_s));
}

Failure rights_have_changed() {
  return refused(Refusal::kClosing, "the user's rights have changed");
}

std::optional<Failure> Token::denial() const {
  if (user_refusal || has_rights()) return user_refusal;
  return refused(Refusal::kDenied, "no grant in the gateway's configuration matches this user");
}

bool Token::owns(std::string_view instance) const {
  const std::string begin = agent::user_instance(user).append(agent::kUserMark);
  return instance.size() == begin.size() + kNameDigits && instance.starts_with(begin) &&
         instance.find_first_not_of("0123456789abcdef", begin.size()) == std::string_view::npos;
}

std::optional<Failure> Token::refusal(std::uint64_t now_s, std::string_view path) const {
  if (now_s >= ends_s()) return token_has_ended(*this);
  if (only_at.empty() || std::ranges::count(only_at, without_last_slash(path)) != 0)
    return std::nullopt;
  return failed(Check::kAudience, fmt::format("the token is valid only at {}, not at {}",
                                              cited_text(only_at.front()), cited_text(path)));
}

std::optional<Failure> TokenReader::check(Check which) {
  std::string why;
  switch (which) {
    case Check::kForm:
      why = check_form();
      break;
    case Check::kTime:
      why = check_time();
      if (why.empty() && trust_.now_s >= token.ends_s()) return token_has_ended(token);
      break;
    case Check::kIssuer:
      why = check_issuer();
      break;
    case Check::kAudience:
      why = check_audience();
      break;
    case Check::kKey:
      why = check_key();
      break;
    case Check::kSignature:
      if (key_ == nullptr || !key_->has_signed(text_))
        why = "the signature does not match the issuer's key";
      break;
    case Check::kUser:
      why = check_user();
      break;
  }
  return why.empty() ? std::nullopt : std::optional(failed(which, why));
}

std::string TokenReader::finding_of(Check which) const {
  switch (which) {
    case Check::kForm: {
      std::vector<std::string> names;
      for (const JsonObject::Member& member : claims_.members())
        names.push_back(cited_text(member.name));
      return fmt::format("a JWT with the claims {}", fmt::join(names, ", "));
    }
    case Check::kTime:
      return "it expires at " + agent::pass_date_text(token.expires_s);
    case Check::kIssuer:
      return shown(claims_["iss"]);
    case Check::kAudience:
      if (!claims_["aud"])
        return "there is no aud, and client_id is " + shown(claims_["client_id"]);
      return shown(claims_["aud"]) + (token.only_at.empty() ? "" : ", and only at that path");
    case Check::kKey:
      return header_["kid"] ? shown(header_["kid"]) : "the only matching key";
    case Check::kSignature:
      return shown(header_["alg"]);
    case Check::kUser:
      break;
  }
  return cited_text(token.user);
}

std::string TokenReader::check_form() {
  if (text_.size() > kMostTokenBytes) return "a token may have at most 15 KiB";
  if (std::ranges::count(text_, '.') != 2) {
    return "this is neither a pass nor a signed JWT; have the issuer make JWTs as access tokens, "
           "not opaque or encrypted ones";
  }
  std::string_view rest = text_;
  auto header_text = agent::detail::from_base64url(cut(rest, '.'));
  auto claims_text = agent::detail::from_base64url(cut(rest, '.'));
  if (!header_text || !claims_text || !agent::detail::from_base64url(rest))
    return "the token is truncated or damaged: a part is not base64url";
  auto header = JsonObject::parse(header_text_ = *std::move(header_text));
  if (!header) return "its header: " + header.error().message();
  auto claims = JsonObject::parse(claims_text_ = *std::move(claims_text));
  if (!claims) return "its claims: " + claims.error().message();
  header_ = *std::move(header);
  claims_ = *std::move(claims);
  if (header_["crit"]) return "its header has crit, and the gateway supports no JWT extensions";
  if (claims_["cnf"]) return "it is bound to a key by the claim cnf; only bearer tokens work";
  for (const Json type : {header_["typ"], claims_["typ"], claims_["token_use"]}) {
    if (names_other_token_type(type))
      return fmt::format("its type is {}; the client must send its access token", shown(type));
  }
  return {};
}

std::string TokenReader::check_time() {
  const auto expires_s = seconds_in(claims_["exp"]);
  const auto begins_s = claims_["nbf"] ? seconds_in(claims_["nbf"]) : 0;
  if (!expires_s) return "exp must be a number, but is " + shown(claims_["exp"]);
  if (!begins_s) return "nbf must be a number, but is " + shown(claims_["nbf"]);
  token.expires_s = *expires_s;
  if (*begins_s <= trust_.now_s + Token::kLeewayS) return {};
  return fmt::format("the token is valid only from {}; compare the clocks of issuer and gateway",
                     agent::pass_date_text(*begins_s));
}

std::string TokenReader::check_issuer() const {
  if (claims_["iss"].text() == trust_.settings.issuer) return {};
  return fmt::format("iss is {}, not '{}'", shown(claims_["iss"]), trust_.settings.issuer);
}

std::string TokenReader::check_audience() {
  const Json given = claims_["aud"];
  const auto is_listed = [&](const std::string& audience) {
    return std::ranges::count(trust_.settings.audiences, normalized(audience), normalized) != 0;
  };
  // Cognito's access tokens name only their client.
  if (const auto client = claims_["client_id"].text(); client && !given) {
    if (is_listed(*client)) return {};
    return fmt::format("aud is missing, and the client_id {} is not in sign-in.audiences",
                       cited_text(*client));
  }
  const std::string url = normalized(trust_.url);
  for (const Json one : given.is_array() ? elements_of(given) : std::vector{given}) {
    const auto text = one.text();
    if (!text) continue;
    // A query only selects among what the path offers.
    const std::string audience = normalized(std::string_view(*text).substr(0, text->find('?')));
    const bool is_below = audience.starts_with(url);
    const std::string_view path = is_below ? std::string_view(audience).substr(url.size()) : "";
    if ((is_below && (path.empty() || path == "/mcp")) || is_listed(*text)) {
      token.only_at.clear();
      return {};
    }
    if (path.starts_with("/mcp/")) token.only_at.emplace_back(path);
  }
  if (!token.only_at.empty()) return {};
  return fmt::format("aud is {}, not '{}'{}", shown(given), trust_.url,
                     trust_.settings.audiences.empty()
                         ? "; add it to sign-in.audiences only if this is an access token for this "
                           "gateway, not an ID token"
                         : " or one of sign-in.audiences");
}

// Keys and URLs in the header are ignored.
std::string TokenReader::check_key() {
  const std::string algorithm = header_["alg"].text().value_or("");
  if (!is_accepted(algorithm))
    return fmt::format("alg is {}, not one of RS, PS or ES with 256, 384 or 512",
                       shown(header_["alg"]));
  const auto id = header_["kid"].text();
  if (header_["kid"] && !id) return "kid is not a string";
  std::size_t named = 0;
  std::size_t fitting = 0;
  const IssuerKey* found = nullptr;
  for (const IssuerKey& key : trust_.keys.keys) {
    if (id ? key.id != id : !key.flaw.empty()) continue;
    ++named;
    if (key.fits(algorithm) && fitting++ == 0) found = &key;
  }
  lacks_key_ = id ? named == 0 : fitting == 0;
  if (lacks_key_) return "the issuer has no key " + (id ? cited_text(*id) : "for " + algorithm);
  if (!id && fitting > 1) return "the token has no kid, and several keys of the issuer match";
  const std::string name = id ? "the key " + cited_text(*id) : "the key";
  if (found == nullptr) return fmt::format("{} is not for {}", name, algorithm);
  if (!found->flaw.empty()) return fmt::format("{} cannot be used: {}", name, found->flaw);
  key_ = found;
  token.key = found->digest;
  return {};
}

std::string TokenReader::check_user() {
  const config::GatewaySignIn& settings = trust_.settings;
  for (const std::string_view name : {"client_id", "azp", "cid", "appid"}) {
    if (token.client.empty()) token.client = claims_[name].text().value_or("");
  }
  token.user = claim(settings.user_claim).text().value_or("");
  if (token.user.empty() || token.user.contains('\0')) {
    return fmt::format("{} must be a string, but is {}", settings.user_claim,
                       shown(claim(settings.user_claim)));
  }
  const std::size_t room =
      kMaxNameBytes - trust_.service.size() - 1 - agent::kUserMark.size() - Token::kNameDigits;
  if (agent::user_instance(token.user).size() > room) {
    return fmt::format("{} is too long for the name of an agent, which has room for {} bytes",
                       settings.user_claim, room);
  }
  if (is_unverified_address(settings.user_claim))
    return "the issuer has not verified the email address " + cited_text(token.user);
  const auto names_user = [&](const std::string& name) {
    return name.contains('@') ? equal_ignoring_case(name, token.user) : name == token.user;
  };
  if (std::ranges::any_of(settings.blocked, names_user))
    return cited_text(token.user) + " is blocked";
  agent::PassClaims& rights = token.rights;
  for (std::size_t i = 0; i < settings.grants.size(); ++i) {
    const config::Grant& grant = settings.grants[i];
    if (!fits(grant)) continue;
    grants_.push_back(i);
    if (tests_scope(grant)) token.scopes.push_back(grant.has);
    rights.call.insert(rights.call.end(), grant.call.begin(), grant.call.end());
    rights.tools.insert(rights.tools.end(), grant.tools.begin(), grant.tools.end());
  }
  sort_out(rights.call);
  sort_out(rights.tools);
  return {};
}

Json TokenReader::claim(std::string_view name) const {
  const std::vector<Json> values = values_at(claims_, name);
  return values.empty() ? Json() : values.front();
}

std::string TokenReader::finding_of(const config::Grant& grant) const {
  if (is_unverified_address(grant.claim)) return grant.claim + " is not verified";
  const Json value = claim(grant.claim);
  return value ? fmt::format("{} is {}", grant.claim, shown(value))
               : "the token has no claim " + grant.claim;
}

// Anybody can enter another person's address at an issuer, but nobody chooses `sub`.
bool TokenReader::is_unverified_address(const std::string& name) const {
  const auto is_false = [](Json value) {
    return value.raw() == "false" || value.text() == "false";
  };
  const bool is_unverified = is_false(claims_["email_verified"]);
  if (name.ends_with("email")) return is_unverified || is_false(claim(name + "_verified"));
  const auto address = claims_["email"].text();
  return is_unverified && name != "sub" && address &&
         equal_ignoring_case(*address, claim(name).text().value_or(""));
}

bool TokenReader::fits(const config::Grant& grant) const {
  if (grant.claim.empty()) return true;
  if (is_unverified_address(grant.claim)) return false;
  const auto is_wanted = [&](Json one) {
    return one.is_boolean() || one.is_number() ? one.raw() == grant.has : one.text() == grant.has;
  };
  for (const Json value : values_at(claims_, grant.claim))
    if (is_wanted(value) || std::ranges::any_of(elements_of(value), is_wanted)) return true;
  if (!tests_scope(grant)) return false;
  const std::string words = claim(grant.claim).text().value_or("");
  for (std::string_view rest = words; !rest.empty();)
    if (cut(rest, ' ') == grant.has) return true;
  return false;
}

}  // namespace sluice::gateway
