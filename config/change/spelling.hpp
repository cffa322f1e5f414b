// Compares values by what they mean rather than by how they are written: 2M and 2000000, `off` and
// `false`, a tenant's name and its id, or two notations of an IPv6 address. An invalid value equals
// only the same text. `document` provides the tenants' names. Any thread; no state.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "config/schema/keys.hpp"

namespace sluice::config {

// Compares two values of a key. They can also be sections, items or lists of items.
bool same_meaning(const KeyInfo& key, const Node& a, const Node& b, const Node& document);
// Compares two entries of a list of values.
bool same_entry(const KeyInfo& key, const Node& a, const Node& b, const Node& document);
// Whether the key has this value anyway if it is omitted.
bool is_default_value(const KeyInfo& key, const Node& value, const Node& document);

// Returns the position of the first item that has this name in any spelling.
std::optional<std::size_t> find_respelled_item(const KeyInfo& key, const Node& list,
                                               const std::string& name, const Node& document);

// Gives each value the spelling that it has in `model`, if it means the same there.
void keep_spelling(Node& document, const Node& model, const KeyInfo& root = all_keys());

}  // namespace sluice::config
