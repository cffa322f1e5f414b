// A pass is the credential of all instances of a service; agent.proto specifies it. This file
// writes and reads passes, and says what one allows. Reading proves nothing: only a router has the
// key to check the secret. No error contains any part of the text. Any thread may use this file.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/agent/auth.hpp"
#include "sluice/base/base64.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/protobuf.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::agent {

inline constexpr std::string_view kPassPrefix = "sluice-pass1.";
// The HMAC that derives a pass's secret covers this text and then the claims.
inline constexpr std::string_view kPassContext = "sluice-pass-1";
// This entry of `offer` allows every capability that begins with "shard:".
inline constexpr std::string_view kAllShards = "shard";
// The patterns of `want` are encoded as entries of `offer` with this prefix (see agent.proto).
inline constexpr std::string_view kWantEntry = "weight:want:";
inline constexpr const char* kPassVariable = "SLUICE_PASS";
inline constexpr std::size_t kMaxClaimsBytes = 400;
// The limit leaves room for the instance in an agent's name.
inline constexpr std::size_t kMaxServiceBytes = 200;
inline constexpr std::uint32_t kMaxPassWeight = 1000;
inline constexpr std::uint32_t kDefaultInstances = 1000;
inline constexpr std::uint32_t kLongestPassWarningS = 14 * 86'400;
// A reader may ignore unknown claims whose field numbers are in this range (see agent.proto).
inline constexpr std::uint32_t kFirstOptionalClaim = 1024;
inline constexpr std::uint32_t kLastOptionalClaim = 2047;
inline constexpr std::uint32_t kActForClaim = 1024;

// Holds the decoded message Claims of agent.proto.
struct PassClaims {
  std::uint16_t tenant = 0;
  std::string service;
  std::uint64_t id = 0;
  std::uint32_t issued_s = 0;  // Both times are Unix times.
  std::uint32_t expires_s = 0;
  // The holder may offer the capabilities that match these patterns.
  std::vector<std::string> offer;
  std::uint32_t weight = 1;  // This is the highest load-balancing weight that it may offer.
  std::uint32_t instances = kDefaultInstances;  // This many agents may use the pass at one router.
  std::uint32_t key = 0;     // This is the key_id() of the signing key, or 0 if it is not stated.
  bool has_unknown = false;  // The pass has a mandatory claim of a later release.
  // The holder may call the capabilities that match these patterns. If both `call` and `tools` are
  // empty, it may call everything that its tenant may.
  std::vector<std::string> call = {};
  // The holder may subscribe to the selectors that match these patterns (see fits_want()). With
  // nullopt, as in passes of release 0.3.0, it may subscribe to all.
  std::optional<std::vector<std::string>> want = std::nullopt;
  bool sealed = false;  // The holder accepts no plaintext messages.
  bool users = false;   // The instances are signed-in users, named by user_instance().
  // The holder may call these MCP tools, given as SERVER/TOOL.
  std::vector<std::string> tools = {};
  // The holder may name the users of these services in its calls (see sluice/agent/users.hpp).
  std::vector<std::string> act_for = {};

  friend bool operator==(const PassClaims&, const PassClaims&) = default;
};

struct Pass {
  PassClaims claims;
  // These are the encoded claims, exactly as they were issued.
  std::string bytes;
  Token secret{};

  friend bool operator==(const Pass&, const Pass&) = default;
};

inline std::string pass_id_text(std::uint64_t id) {
  std::array<char, 17> text{};
  std::snprintf(text.data(), text.size(), "%016llx", static_cast<unsigned long long>(id));
  return text.data();
}

inline std::string key_id_text(std::uint32_t key) {
  return pass_id_text(key).substr(8);
}

// Returns a text such as "2027-03-26 11:20:00 UTC".
inline std::string pass_date_text(std::uint32_t epoch_s) {
  const std::time_t time = epoch_s;
  std::tm parts{};
  std::array<char, 32> text{};
  const bool ok = ::gmtime_r(&time, &parts) != nullptr &&
                  std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S UTC", &parts) != 0;
  return ok ? text.data() : std::to_string(epoch_s);
}

// Returns the number by which passes, leases and commands name a tenant's key. It is never 0, and
// does not reveal the key.
inline std::uint32_t key_id(std::span<const std::uint8_t> tenant_key) {
  return std::max(load<Big32>(detail::hmac_sha256(tenant_key, "sluice-key-1").data()).get(), 1U);
}

// Returns the Unix time at which expiry warnings begin. They cover the last fifth of the pass's
// lifetime, but at most 14 days.
constexpr std::uint32_t pass_warning_s(std::uint32_t issued_s, std::uint32_t expires_s) noexcept {
  const std::uint32_t lasts_s = expires_s - std::min(issued_s, expires_s);
  return expires_s - std::min(lasts_s / 5, kLongestPassWarningS);
}

// Returns a warning that the pass expires soon or has expired, or "" before pass_warning_s().
inline std::string pass_warning(const PassClaims& claims, std::uint64_t epoch_s) {
  if (epoch_s < pass_warning_s(claims.issued_s, claims.expires_s)) return {};
  return "pass " + pass_id_text(claims.id) + " of " + claims.service +
         (epoch_s < claims.expires_s ? " expires at " : " expired at ") +
         pass_date_text(claims.expires_s) + "; renew it with 'sluice pass renew FILE'";
}

// Returns what a program should be told after RegisterReply.previous_key.
inline std::string previous_key_warning(bool has_pass) {
  return std::string("this agent's ") + (has_pass ? "pass" : "token") +
         " was made with the tenant's previous key, and becomes invalid when that key is removed; "
         "replace it";
}

// Returns the text with stars in place of passes, which users give by mistake as names or paths.
inline std::string without_passes(std::string text) {
  constexpr std::string_view kLetters =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
  for (std::size_t at = 0; (at = text.find(kPassPrefix, at)) != std::string::npos;) {
    at += kPassPrefix.size();
    const std::size_t end = std::min(text.find_first_not_of(kLetters, at), text.size());
    if (end != at) text.replace(at, end - at, "***");
  }
  return text;
}

namespace detail {

inline std::unexpected<Error> bad_pass(std::string why) {
  return fail(ErrorCode::kInvalidArgument, std::move(why));
}

// Encodes base64 with the URL alphabet and without padding (RFC 4648, section 5).
inline std::string to_base64url(std::string_view bytes) {
  std::string text = to_base64(bytes);
  std::erase(text, '=');
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return text;
}

inline std::optional<std::string> from_base64url(std::string_view digits) {
  if (digits.find_first_of("+/=") != std::string_view::npos) return std::nullopt;
  std::string text(digits);
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  return from_base64(text.append((4 - text.size() % 4) % 4, '='));
}

// Returns whether a valid name matches a pattern of `offer` or `call`. "*" matches one segment, and
// a final "**" matches the rest.
inline bool fits_offer(std::string_view pattern, std::string_view name) noexcept {
  while (pattern != "**") {
    const std::size_t in_pattern = pattern.find('/');
    const std::size_t in_name = name.find('/');
    const std::string_view part = pattern.substr(0, in_pattern);
    if (part != "*" && part != name.substr(0, in_name)) return false;
    if (in_pattern == std::string_view::npos || in_name == std::string_view::npos) {
      return in_pattern == in_name;
    }
    pattern.remove_prefix(in_pattern + 1);
    name.remove_prefix(in_name + 1);
  }
  return true;
}

// Returns whether a selector matches a pattern of `want`, which is FIELD=VALUE, FIELD or PREFIX*.
inline bool fits_want(std::string_view pattern, std::string_view selector) noexcept {
  if (pattern.contains('=')) return pattern == selector;
  const std::string_view field = selector.substr(0, selector.find('='));
  return pattern.ends_with('*') ? field.starts_with(pattern.substr(0, pattern.size() - 1))
                                : field == pattern;
}

// Adds an encoded entry of `offer` to the claims, either as an offer or as a pattern of `want`.
inline void take_offer(PassClaims& claims, std::string_view entry) {
  if (!entry.starts_with(kWantEntry)) return void(claims.offer.emplace_back(entry));
  if (!claims.want) claims.want.emplace();
  auto pattern = from_base64url(entry.substr(kWantEntry.size()));
  if (pattern && !pattern->empty()) claims.want->push_back(std::move(*pattern));
}

}  // namespace detail

// Checks SERVER/TOOL, where TOOL may end in a star.
inline Status check_tool_pattern(std::string_view pattern) {
  const std::size_t slash = std::min(pattern.find('/'), pattern.size());
  std::string_view tool = pattern.substr(std::min(slash + 1, pattern.size()));
  const bool has_tool = !tool.empty();
  if (tool.ends_with('*')) tool.remove_suffix(1);
  const auto is_plain = [](char c) { return c != '*' && static_cast<unsigned char>(c) >= ' '; };
  if (has_tool && check_capability_name(pattern.substr(0, slash)) &&
      std::ranges::all_of(tool, is_plain)) {
    return {};
  }
  return detail::bad_pass(
      "a tool must be given as SERVER/TOOL, with '*' only at the end, not as '" +
      std::string(pattern) + "'");
}

inline Status check_service(std::string_view service) {
  if (service.size() > kMaxServiceBytes) {
    return detail::bad_pass("the name of a service can have at most 200 bytes");
  }
  return sluice::detail::check_segments(service, 3, 3, "service (organisation/namespace/service)");
}

// Fails unless a router could accept these claims. The errors repeat the claims, so they are for
// whoever makes a pass.
inline Status check_claims(const PassClaims& claims) {
  using detail::bad_pass;
  if (claims.tenant == 0) return bad_pass("a pass needs a tenant number of 1 or higher");
  if (auto ok = check_service(claims.service); !ok) return ok;
  if (claims.id == 0) return bad_pass("a pass needs an id");
  if (claims.expires_s <= claims.issued_s) return bad_pass("a pass must expire after it is issued");
  if (claims.weight == 0 || claims.weight > kMaxPassWeight) {
    return bad_pass("the load-balancing weight in a pass must be 1 to 1000");
  }
  if (claims.instances == 0)
    return bad_pass("a pass must allow at least one instance of its service");
  for (const auto* patterns : {&claims.offer, &claims.call}) {
    for (const std::string& pattern : *patterns) {
      if (pattern == "**") continue;
      if (auto ok = check_capability_pattern(pattern); !ok) return ok;
    }
  }
  for (const std::string& pattern : claims.tools)
    if (auto ok = check_tool_pattern(pattern); !ok) return ok;
  if (claims.users && !claims.act_for.empty())
    return bad_pass("--users and --act-for cannot be combined: a user cannot act for other users");
  for (const std::string& service : claims.act_for)
    if (auto ok = check_service(service); !ok) return fail(ok.error(), "--act-for");
  return {};
}

inline std::string write_claims(const PassClaims& claims) {
  std::string id;
  detail::append(id, Big64(claims.id));
  ProtobufWriter writer;
  writer.number(1, claims.tenant).bytes(2, claims.service).bytes(3, id).number(4, claims.expires_s);
  for (const std::string& offer : claims.offer)
    writer.bytes(5, offer);
  if (claims.want) {
    if (claims.want->empty()) writer.bytes(5, kWantEntry);
    for (const std::string& want : *claims.want)
      writer.bytes(5, std::string(kWantEntry) + detail::to_base64url(want));
  }
  for (const std::string& call : claims.call)
    writer.bytes(6, call);
  writer.number(7, claims.issued_s).number(8, claims.weight).number(9, claims.instances);
  writer.number(10, claims.key).number(11, claims.sealed ? 1 : 0).number(12, claims.users ? 1 : 0);
  for (const std::string& tool : claims.tools)
    writer.bytes(13, tool);
  for (const std::string& service : claims.act_for)
    writer.bytes(kActForClaim, service);
  return writer.take();
}

inline Result<PassClaims> read_claims(std::string_view bytes) {
  if (bytes.size() > kMaxClaimsBytes) return detail::bad_pass("the pass is too long");
  PassClaims claims;
  bool fits = true;
  const auto take = [&fits]<class T>(T& claim, const ProtobufField& field) {
    fits = fits && std::in_range<T>(field.value) && field.bytes.empty();
    if (field.value != 0) claim = static_cast<T>(field.value);
  };
  ProtobufReader reader(bytes);
  while (const auto field = reader.next()) {
    switch (field->number) {
      case 1:
        take(claims.tenant, *field);
        break;
      case 2:
        claims.service = field->bytes;
        break;
      case 3:
        claims.id = field->bytes.size() == 8 ? load<Big64>(field->bytes.data()).get() : 0;
        break;
      case 4:
        take(claims.expires_s, *field);
        break;
      case 5:
        detail::take_offer(claims, field->bytes);
        break;
      case 6:
        claims.call.emplace_back(field->bytes);
        break;
      case 7:
        take(claims.issued_s, *field);
        break;
      case 8:
        take(claims.weight, *field);
        break;
      case 9:
        take(claims.instances, *field);
        break;
      case 10:
        take(claims.key, *field);
        break;
      case 11:
        claims.sealed = field->value != 0;
        break;
      case 12:
        claims.users = field->value != 0;
        break;
      case 13:
        claims.tools.emplace_back(field->bytes);
        break;
      case kActForClaim:  // The claim is optional, so an entry of another form is ignored.
        if (check_service(field->bytes)) claims.act_for.emplace_back(field->bytes);
        break;
      default:
        if (field->number < kFirstOptionalClaim || field->number > kLastOptionalClaim)
          claims.has_unknown = true;
    }
  }
  if (reader.is_damaged() || !fits || !check_claims(claims)) {
    return detail::bad_pass("the pass is damaged: its claims cannot be read");
  }
  return claims;
}

// Returns the text of a pass with these encoded claims, which it does not check.
inline std::string sign_claims(std::span<const std::uint8_t> tenant_key, std::string_view bytes) {
  const Mac secret = detail::hmac_sha256(tenant_key, std::string(kPassContext).append(bytes));
  return std::string(kPassPrefix) + detail::to_base64url(bytes) + '.' +
         detail::to_base64url({reinterpret_cast<const char*>(secret.data()), secret.size()});
}

// Returns the text of a pass. Sets the claim `key` itself.
inline Result<std::string> make_pass(std::span<const std::uint8_t> tenant_key, PassClaims claims) {
  if (auto ok = check_claims(claims); !ok) return std::unexpected(ok.error());
  claims.key = key_id(tenant_key);
  const std::string bytes = write_claims(claims);
  if (bytes.size() > kMaxClaimsBytes) {
    return detail::bad_pass("the pass would be " + std::to_string(bytes.size() - kMaxClaimsBytes) +
                            " bytes too long; use a pattern instead of many names");
  }
  return sign_claims(tenant_key, bytes);
}

inline Result<Pass> parse_pass(std::string_view text) {
  if (!text.starts_with(kPassPrefix)) {
    return detail::bad_pass("this is not a pass, which begins with '" + std::string(kPassPrefix) +
                            "'");
  }
  if (text.size() > 2 * kMaxClaimsBytes) return detail::bad_pass("the pass is too long");
  text.remove_prefix(kPassPrefix.size());
  const std::size_t dot = std::min(text.find('.'), text.size());
  auto bytes = detail::from_base64url(text.substr(0, dot));
  const auto secret = detail::from_base64url(text.substr(std::min(dot + 1, text.size())));
  if (!bytes || !secret || secret->size() != sizeof(Token)) {
    return detail::bad_pass("the pass is truncated or damaged; copy all of it again");
  }
  auto claims = read_claims(*bytes);
  if (!claims) return std::unexpected(claims.error());
  return Pass{std::move(*claims), std::move(*bytes), load<Token>(secret->data())};
}

// Says which permission a pass lacks for offering a capability.
enum class Lacks : std::uint8_t { kNothing, kOffer, kWeight, kShard };

inline Lacks lacks_for(const PassClaims& claims, std::string_view capability) noexcept {
  constexpr std::string_view kWeight = "weight:";
  if (capability == kDrainingName) return Lacks::kNothing;
  if (capability.starts_with(kWeight)) {
    const auto weight = parse_number<std::uint32_t>(capability.substr(kWeight.size()));
    return weight && *weight <= claims.weight ? Lacks::kNothing : Lacks::kWeight;
  }
  const bool is_shard = capability.starts_with("shard:");
  const bool ok = std::ranges::any_of(claims.offer, [&](const std::string& offer) {
    return is_shard ? offer == kAllShards || offer == capability
                    : detail::fits_offer(offer, capability);
  });
  return ok ? Lacks::kNothing : is_shard ? Lacks::kShard : Lacks::kOffer;
}

inline bool limits_calls(const PassClaims& claims) noexcept {
  return !claims.call.empty() || !claims.tools.empty();
}

// Returns whether the pass allows every call to the capability with this valid name.
inline bool may_call(const PassClaims& claims, std::string_view capability) noexcept {
  return !limits_calls(claims) || std::ranges::any_of(claims.call, [&](const std::string& call) {
    return detail::fits_offer(call, capability);
  });
}

// Returns whether an entry of `tools` allows this tool of an MCP server.
inline bool fits_tool(std::string_view pattern, std::string_view server,
                      std::string_view tool) noexcept {
  const std::size_t slash = pattern.find('/');
  if (slash == std::string_view::npos || pattern.substr(0, slash) != server) return false;
  pattern.remove_prefix(slash + 1);
  return pattern.ends_with('*') ? tool.starts_with(pattern.substr(0, pattern.size() - 1))
                                : tool == pattern;
}

// Works like may_call(), but is also true for an MCP server of which some tools are allowed.
inline bool may_reach(const PassClaims& claims, std::string_view capability) noexcept {
  constexpr std::string_view kMcp = "mcp/";
  return may_call(claims, capability) ||
         (capability.starts_with(kMcp) &&
          std::ranges::any_of(claims.tools, [&](std::string_view tool) {
            return tool.substr(0, tool.find('/')) == capability.substr(kMcp.size());
          }));
}

inline bool may_want(const PassClaims& claims, std::string_view selector) noexcept {
  return !claims.want || std::ranges::any_of(*claims.want, [&](const std::string& want) {
    return detail::fits_want(want, selector);
  });
}

// Returns the last part of an agent's name, or "" if the name belongs to another service.
inline std::string_view instance_of(std::string_view service, std::string_view name) noexcept {
  const bool fits =
      name.size() > service.size() && name.starts_with(service) && name[service.size()] == '/';
  return fits ? name.substr(service.size() + 1) : std::string_view();
}

// Returns by how much the pass makes each request of this agent longer, at most.
inline std::size_t pass_bytes(const std::optional<Pass>& pass, std::string_view name) noexcept {
  constexpr std::size_t kHeads = 6;  // The two fields each have a tag and a length.
  return pass ? kHeads + pass->bytes.size() + instance_of(pass->claims.service, name).size() : 0;
}

// Fails unless an agent of this name and tenant can use the pass.
inline Status check_holder(const PassClaims& claims, std::string_view name, std::uint16_t tenant) {
  if (tenant != claims.tenant) {
    return detail::bad_pass("the pass belongs to tenant " + std::to_string(claims.tenant) +
                            ", not to tenant " + std::to_string(tenant));
  }
  if (!instance_of(claims.service, name).empty()) return {};
  return detail::bad_pass("the pass is for the names " + claims.service + "/*, not for '" +
                          std::string(name) + "'");
}

// Returns a name for a new instance: the service, the host's name and eight random digits.
inline std::string new_instance_name(std::string_view service) {
  std::array<char, 256> host{};
  std::string name = std::string(service) + '/';
  if (::gethostname(host.data(), host.size() - 1) != 0) host[0] = '\0';
  for (const char c : std::string_view(host.data()).substr(0, 40))
    if (c != '/' && check_capability_name({&c, 1})) name += c;
  if (!name.ends_with('/')) name += '-';
  return name + key_id_text(load<std::uint32_t>(random_bytes<4>().data()));
}

// With the claim `users`, an instance is named user_instance(), this mark, and random digits.
inline constexpr std::string_view kUserMark = ".gw-";

// Escapes a user's name for an instance name. A colon, and each byte that names do not allow,
// becomes a colon and two hexadecimal digits.
inline std::string user_instance(std::string_view user) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const char c : user) {
    const auto byte = static_cast<unsigned char>(c);
    if (c != ':' && check_capability_name({&c, 1})) {
      text += c;
    } else {
      text += {':', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return text;
}

// Returns the user after whom an instance is named, or "" for any other instance.
inline std::string user_of_instance(std::string_view instance) {
  const std::size_t mark = instance.rfind(kUserMark);
  if (mark == std::string_view::npos) return {};
  std::string user;
  for (std::size_t at = 0; at < mark; ++at) {
    auto byte = static_cast<unsigned char>(instance[at]);
    if (byte == ':') {
      if (at + 3 > mark) return {};
      const char* end = instance.data() + at + 3;
      if (std::from_chars(end - 2, end, byte, 16).ptr != end || byte == 0) return {};
      at += 2;
    }
    user += static_cast<char>(byte);
  }
  return user;
}

// Returns the error for a router that is too old for passes. Such a router refuses with BAD_TOKEN,
// and does not set RegisterReply.knows_passes.
inline Error passes_unknown() {
  return {
      ErrorCode::kPermissionDenied,
      "the router refused: its release is too old to support passes; upgrade it, or use a token",
      ErrorSource::kRemote, false};
}

}  // namespace sluice::agent
