// What `sluice config set`, `add`, `delete` and `move` do to the document of a router. With
// `is_idempotent`, it is no error that the document already has the wanted state. After an error,
// the document is unusable. Any thread; no state.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "config/schema/node.hpp"
#include "sluice/base/result.hpp"

namespace sluice::config {

// Where a rule must be. It is before or after `other` even if further rules lie between them.
struct RulePosition {
  enum class Kind : std::uint8_t { kAny, kFirst, kLast, kBefore, kAfter };

  Kind kind = Kind::kAny;
  std::string other = {};
};

struct KeyEdit {
  std::string_view key;
  std::span<const std::string> words = {};
  bool is_idempotent = false;
  RulePosition position = {};
};

// Accepts every key that a diff prints: items and sections in YAML, and the names of all rules as
// their order.
Status set_key(Node& document, const KeyEdit& edit);
// An existing item matches if the given keys have the given values. Returns a note if it also has
// other keys, and otherwise an empty text.
Result<std::string> add_to_key(Node& document, const KeyEdit& edit);
Status delete_key(Node& document, const KeyEdit& edit);
Status move_rule(Node& document, const KeyEdit& edit);

}  // namespace sluice::config
