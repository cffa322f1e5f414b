// Defines how a call names the user for whom it is made, and which passes may name that user. The
// text is SERVICE/NAME, as in "acme/prod/people/ann@example.com". NAME is not escaped, and may
// contain slashes. Any thread may use this file.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "sluice/agent/pass.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::agent {

// Every user who can sign in at a gateway fits, because the user's agent has an even longer name.
inline constexpr std::size_t kMaxUserBytes = kMaxNameBytes;

// Both parts point into the text that was parsed.
struct UserName {
  std::string_view service;
  std::string_view name;
};

// Returns nullopt unless the text is a service, a slash and a name in UTF-8 without zero bytes.
inline std::optional<UserName> parse_user(std::string_view text) {
  if (text.size() > kMaxUserBytes) return std::nullopt;
  std::size_t name_at = 0;
  for (int part = 0; part < 3; ++part) {
    const std::size_t slash = text.find('/', name_at);
    if (slash == std::string_view::npos) return std::nullopt;
    name_at = slash + 1;
  }
  const UserName user{text.substr(0, name_at - 1), text.substr(name_at)};
  if (user.name.empty() || user.name.contains('\0') ||
      find_bad_utf8(user.name) != user.name.size() || !check_service(user.service)) {
    return std::nullopt;
  }
  return user;
}

// Fails unless parse_user() accepts the text. The error does not repeat the text.
inline Status check_user(std::string_view text) {
  if (parse_user(text)) return {};
  return fail(ErrorCode::kInvalidArgument,
              "a user must be given as organisation/namespace/service/NAME, in at most 255 bytes "
              "of UTF-8");
}

// Returns whether the holder of the pass may name this user. It is false for a malformed user. The
// answer applies only within the tenant of the pass, which the caller must compare itself.
inline bool may_act_for(const PassClaims& claims, std::string_view user) {
  if (claims.users || claims.act_for.empty()) return false;
  const auto parsed = parse_user(user);
  return parsed && std::ranges::find(claims.act_for, parsed->service) != claims.act_for.end();
}

}  // namespace sluice::agent
