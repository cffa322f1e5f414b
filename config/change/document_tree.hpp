// A YAML document as a tree in which each value has a path of names: "ports.agents.mtu" is the key
// `mtu` of the port with the name `agents`. Finds, compares and changes the values of a document;
// rewrite.hpp changes its text. Any thread; no state; nothing throws.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/schema/node.hpp"
#include "sluice/base/result.hpp"

namespace sluice::config {

// The path to a value: the names of the keys of maps and of the items of lists that contain it.
using KeyPath = std::vector<std::string>;
std::string text_of_path(const KeyPath& path);  // "ports.agents.mtu"

// Names the items of a list. A map is named by its key `name`, else `id` or `address`; a single
// value by its text. Repeated names get the suffix "#2", "#3", ...
std::vector<std::string> names_of_items(const Node& list);
// Returns the value by which an item is named; null if it has none.
const Node* naming_value(const Node& item);
// Whether the position of an item decides its effect, as that of a content rule does.
bool is_ordered_list(const KeyPath& path);
// Whether the items of this list are maps, so that they have keys of their own.
bool has_map_items(const Node& list);

// Whether two values are written alike, apart from the order of the keys of maps. See spelling.hpp.
bool same_value(const Node& a, const Node& b);
// Like same_value(), for whole documents: an empty section equals a missing one.
bool same_document(const Node& a, const Node& b);
// Whether a section or list has no content.
bool is_nothing(const Node& node) noexcept;

const Node* find_value(const Node& document, const KeyPath& path);  // null: not given

// Sets the value of a key; a new item is added at the end of its list. Creates missing sections and
// lists above the key, but no items. Without a value, removes the key, and its section if that
// becomes empty. kNotFound: the item that the key belongs to does not exist; the document may then
// be unusable.
Status put_value(Node& document, const KeyPath& path, std::optional<Node> value);

// Puts the items of all lists in the order that they have in `model`, and items that `model` does
// not have after them. An item that was deleted and added again thus returns to its place.
void order_items_like(Node& document, const Node& model);

struct KeyChange {
  KeyPath path;
  std::optional<Node> before;  // nullopt: not given
  std::optional<Node> after;
};
// The differences, as small as possible: single values, and whole items that were added or removed.
// A list whose order has changed is reported as a whole.
std::vector<KeyChange> changes_between(const Node& before, const Node& after);

}  // namespace sluice::config
