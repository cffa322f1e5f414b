// What named_key.cpp, key_values.cpp and key_edits.cpp have in common: the errors for keys that a
// user has typed, and the names of items. Any thread; no state.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "config/change/named_key.hpp"

namespace sluice::config::typed_key {

// Ends an error that --idempotent would have prevented.
inline constexpr std::string_view kIdempotentHint = "\nwith --idempotent, this is not an error";

inline std::unexpected<Error> invalid_edit(std::string message) {
  return fail(ErrorCode::kInvalidArgument, std::move(message));
}

inline Node text_node(std::string text) {
  return {.kind = Node::Kind::kScalar, .text = std::move(text)};
}

inline std::string without_quotes(std::string_view text) {
  const bool quoted = text.size() > 1 && text.front() == text.back() &&
                      (text.front() == '"' || text.front() == '\'');
  return std::string(quoted ? text.substr(1, text.size() - 2) : text);
}

// Explains that a section or an item at this path does not have the key `word`.
std::unexpected<Error> unknown_key(const KeyInfo& parent, const KeyPath& path,
                                   std::string_view word);
// Returns the key in which an item with this name stores it.
const KeyInfo& naming_key(const KeyInfo& list, std::string_view name);
// Whether a tenant could have this name. An `allow` entry for a deleted tenant is merely absent.
bool is_tenant_name(const std::string& text);
// Returns the name without the "#2" that distinguishes items of the same name.
std::string without_ordinal(std::string_view name);

}  // namespace sluice::config::typed_key
