#include "config/change/document_tree.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <span>
#include <unordered_map>
#include <utility>

#include "config/schema/keys.hpp"

namespace sluice::config {
namespace {

std::string_view name_of_item(const Node& item) {
  const Node* const name = naming_value(item);
  return name != nullptr ? std::string_view(name->text) : "?";
}

// Returns the kind in which to create a missing value: a list if the table of keys says so,
// otherwise a map.
Node::Kind kind_of_missing(const KeyInfo* info) {
  return info != nullptr && info->has_items() ? Node::Kind::kList : Node::Kind::kMap;
}

std::optional<std::size_t> index_of_child(const Node& parent, const std::string& name) {
  std::vector<std::string> names;
  if (parent.is_list()) {
    names = names_of_items(parent);
  } else {
    std::ranges::transform(parent.children, std::back_inserter(names), &Node::key);
  }
  const auto found = std::ranges::find(names, name);
  if (found == names.end()) return std::nullopt;
  return static_cast<std::size_t>(found - names.begin());
}

// Changes the value at the end of `path`, which begins below `parent`. `info` describes `parent`,
// or the list that contains `parent`; null if the table of keys has no entry for it.
bool put_below(Node& parent, const KeyInfo* info, std::span<const std::string> path,
               std::optional<Node>& value) {
  if (parent.is_null()) parent.kind = kind_of_missing(info);
  if (parent.is_scalar()) return false;
  const bool in_list = parent.is_list();
  auto at = index_of_child(parent, path[0]);
  if (!at) {
    if (!value) return true;
    if (in_list && path.size() > 1) return false;  // only a whole item can be added
    at = parent.children.size();
    parent.children.emplace_back().key = in_list ? std::string() : path[0];
  }
  Node& child = parent.children[*at];
  if (path.size() > 1) {
    const KeyInfo* const below = in_list || info == nullptr ? info : info->find(path[0]);
    if (!put_below(child, below, path.subspan(1), value)) return false;
    // A section goes with its last key, and a list inside an item with its last item.
    const bool in_item = info != nullptr && info->kind == KeyInfo::Kind::kList;
    if (value || in_list || !(child.is_map() || in_item) || !child.children.empty()) return true;
  } else if (value) {
    value->key = child.key;
    child = *value;
    return true;
  }
  parent.children.erase(parent.children.begin() + static_cast<std::ptrdiff_t>(*at));
  return true;
}

bool holds_items(const Node* node) {
  return node != nullptr && has_map_items(*node);
}

void compare_values(const KeyPath& path, const Node* before, const Node* after,
                    std::vector<KeyChange>& out);

// Whether the items that are in both lists have the same order in both. With `is_strict`, new items
// must also come last.
bool has_same_order(const std::vector<std::string>& before, const std::vector<std::string>& after,
                    bool is_strict) {
  std::unordered_map<std::string_view, std::size_t> places;
  for (std::size_t i = 0; i < before.size(); ++i)
    places.emplace(before[i], i);
  std::size_t least = 0;
  for (const auto& name : after) {
    const auto found = places.find(name);
    if (found == places.end()) {
      if (is_strict) least = before.size();
      continue;
    }
    if (found->second < least) return false;
    least = found->second;
  }
  return true;
}

// Compares the children of two maps or of two lists of maps. Null: the map or list does not exist.
void compare_children(const KeyPath& path, const Node* before, const Node* after,
                      std::vector<KeyChange>& out) {
  const auto names_of = [](const Node* node) {
    std::vector<std::string> names;
    if (node == nullptr || node->is_null()) return names;
    if (node->is_list()) return names_of_items(*node);
    for (const Node& child : node->children)
      names.push_back(child.key);
    return names;
  };
  const auto old_names = names_of(before);
  const auto new_names = names_of(after);
  const bool lists = holds_items(before) && holds_items(after);
  if (lists && !has_same_order(old_names, new_names, is_ordered_list(path))) {
    out.push_back({path, *before, *after});
    return;
  }
  std::unordered_map<std::string_view, std::size_t> in_after;
  for (std::size_t i = 0; i < new_names.size(); ++i)
    in_after.emplace(new_names[i], i);
  KeyPath inner = path;
  inner.emplace_back();
  std::vector<bool> compared(new_names.size());
  for (std::size_t i = 0; i < old_names.size(); ++i) {
    inner.back() = old_names[i];
    const auto found = in_after.find(old_names[i]);
    const Node* other = nullptr;
    if (found != in_after.end()) {
      other = &after->children[found->second];
      compared[found->second] = true;
    }
    compare_values(inner, &before->children[i], other, out);
  }
  for (std::size_t i = 0; i < new_names.size(); ++i) {
    if (compared[i]) continue;
    inner.back() = new_names[i];
    compare_values(inner, nullptr, &after->children[i], out);
  }
}

void compare_values(const KeyPath& path, const Node* before, const Node* after,
                    std::vector<KeyChange>& out) {
  if (before != nullptr && after != nullptr && same_value(*before, *after)) return;
  const auto is_section = [](const Node* node) { return node != nullptr && node->is_map(); };
  const bool appears = before == nullptr || is_nothing(*before);
  const bool vanishes = after == nullptr || is_nothing(*after);
  if (appears && vanishes && path.size() <= 1) return;
  // A top-level section that exists in only one of the documents is reported key by key; an item
  // that exists in only one of the lists is reported as a whole. The path of a section has one
  // part, that of an item has two.
  const bool sections =
      (is_section(before) && is_section(after)) ||
      (path.size() <= 1 && (is_section(before) || is_section(after)) && (appears || vanishes));
  const bool lists = (holds_items(before) || appears) && (holds_items(after) || vanishes) &&
                     (holds_items(before) || holds_items(after));
  if (sections || lists) return compare_children(path, before, after, out);
  const auto value = [](const Node* node) { return node ? std::optional(*node) : std::nullopt; };
  out.push_back({path, value(before), value(after)});
}

}  // namespace

std::string text_of_path(const KeyPath& path) {
  return fmt::format("{}", fmt::join(path, "."));
}

const Node* naming_value(const Node& item) {
  if (item.is_scalar()) return &item;
  for (const std::string_view key : {"name", "id", "address", "hosts", "to", "tenant", "has"}) {
    const Node* const name = item.find(key);
    if (name != nullptr && name->is_scalar()) return name;
  }
  return nullptr;
}

bool is_ordered_list(const KeyPath& path) {
  return path.size() == 1 && path[0] == "rules";
}

std::vector<std::string> names_of_items(const Node& list) {
  std::vector<std::string> names;
  std::unordered_map<std::string_view, int> times;
  for (const Node& item : list.children) {
    const auto name = name_of_item(item);
    const int time = ++times[name];
    names.push_back(time == 1 ? std::string(name) : fmt::format("{}#{}", name, time));
  }
  return names;
}

bool has_map_items(const Node& list) {
  return list.is_list() && !list.children.empty() &&
         std::ranges::all_of(list.children, &Node::is_map);
}

bool same_value(const Node& a, const Node& b) {
  if (a.kind != b.kind || a.text != b.text || a.children.size() != b.children.size()) return false;
  if ((a.alias == 0) != (b.alias == 0)) return false;
  for (std::size_t i = 0; i < a.children.size(); ++i) {
    const Node* const other = a.is_map() ? b.find(a.children[i].key) : &b.children[i];
    if (other == nullptr || !same_value(a.children[i], *other)) return false;
  }
  return true;
}

bool is_nothing(const Node& node) noexcept {
  return node.is_null() || (!node.is_scalar() && node.children.empty());
}

bool same_document(const Node& a, const Node& b) {
  const auto in = [](const Node& one, const Node& other) {
    return std::ranges::all_of(one.children, [&](const Node& section) {
      const Node* const match = other.find(section.key);
      return is_nothing(section) ? match == nullptr || is_nothing(*match)
                                 : match != nullptr && same_value(section, *match);
    });
  };
  const bool maps = (a.is_map() || a.is_null()) && (b.is_map() || b.is_null());
  return maps ? in(a, b) && in(b, a) : same_value(a, b);
}

const Node* find_value(const Node& document, const KeyPath& path) {
  const Node* node = &document;
  for (const std::string& name : path) {
    const auto at = index_of_child(*node, name);
    if (!at) return nullptr;
    node = &node->children[*at];
  }
  return node;
}

Status put_value(Node& document, const KeyPath& path, std::optional<Node> value) {
  if (!path.empty() && put_below(document, &all_keys(), path, value)) return {};
  return fail(ErrorCode::kNotFound, text_of_path(path) + ": its parent item does not exist",
              ErrorSource::kConfig);
}

void order_items_like(Node& document, const Node& model) {
  if (document.kind != model.kind) return;
  const auto names = document.is_list() ? names_of_items(model) : std::vector<std::string>{};
  std::unordered_map<std::string_view, std::size_t> places;
  for (std::size_t i = 0; i < names.size(); ++i)
    places.emplace(names[i], i);
  if (document.is_list() && has_map_items(document)) {
    const auto place = [&](const Node& item) {
      const auto found = places.find(name_of_item(item));
      return found == places.end() ? names.size() : found->second;
    };
    std::ranges::stable_sort(document.children, {}, place);
  }
  for (Node& child : document.children) {
    const auto found = places.find(document.is_list() ? name_of_item(child) : std::string_view());
    const Node* const same = document.is_map()       ? model.find(child.key)
                             : found != places.end() ? &model.children[found->second]
                                                     : nullptr;
    if (same != nullptr) order_items_like(child, *same);
  }
}

std::vector<KeyChange> changes_between(const Node& before, const Node& after) {
  std::vector<KeyChange> out;
  compare_values({}, &before, &after, out);
  return out;
}

}  // namespace sluice::config
