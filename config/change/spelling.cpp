#include "config/change/spelling.hpp"

#include <unordered_map>
#include <utility>

#include "config/change/document_tree.hpp"
#include "config/load/shorthand.hpp"

namespace sluice::config {
namespace spelling {
namespace {

using Meaning = std::optional<std::string>;

Meaning meaning_of(const KeyInfo& key, Node value, const Node& document) {
  if (key.has_keys()) return std::nullopt;
  expand_shorthand(key, value, document);
  return key.meaning(value);
}

Node list_of(const Node& entry) {
  return {.kind = Node::Kind::kList, .children = {entry}};
}

// Returns the key by which an item is named; null for a plain value.
const KeyInfo* naming_key_of(const KeyInfo& list, const Node& item) {
  if (item.is_scalar()) return list.find("tenant");
  const Node* const name = naming_value(item);
  return name != nullptr ? list.find(name->key) : nullptr;
}

// Returns what the name of an item or an entry means.
Meaning identity_of(const KeyInfo& list, const Node& item, const Node& document) {
  const KeyInfo* const key = naming_key_of(list, item);
  if (key != nullptr) return meaning_of(*key, *naming_value(item), document);
  return meaning_of(list, list_of(item), document);
}

void respell(const KeyInfo& key, Node& value, const Node& model, const Node& document);

void respell_item(const KeyInfo& list, Node& item, const Node& model, const Node& document) {
  if (item.is_map()) {
    respell(list, item, model, document);
  } else if (same_entry(list, item, model, document)) {
    item = model;
  }
}

// Lists can be very long, so only the names that have no literal match are interpreted.
void respell_items(const KeyInfo& key, Node& list, const Node& model, const Node& document) {
  std::unordered_map<std::string, const Node*> by_name;
  for (std::size_t i = 0; std::string & name : names_of_items(model))
    by_name.emplace(std::move(name), &model.children[i++]);
  std::vector<Node*> unmatched;
  for (std::size_t i = 0; const std::string& name : names_of_items(list)) {
    Node& item = list.children[i++];
    if (const auto old = by_name.extract(name)) {
      respell_item(key, item, *old.mapped(), document);
    } else {
      unmatched.push_back(&item);
    }
  }
  if (unmatched.empty()) return;
  std::unordered_map<Meaning, const Node*> by_identity;
  for (const auto& [name, old] : by_name)
    by_identity.emplace(identity_of(key, *old, document), old);
  by_identity.erase(std::nullopt);
  for (Node* const item : unmatched) {
    if (const auto old = by_identity.extract(identity_of(key, *item, document)))
      respell_item(key, *item, *old.mapped(), document);
  }
}

void respell(const KeyInfo& key, Node& value, const Node& model, const Node& document) {
  if (same_value(value, model)) return;
  const Meaning meaning = meaning_of(key, value, document);
  if (meaning && meaning == meaning_of(key, model, document)) {
    std::string name = std::move(value.key);
    value = model;
    value.key = std::move(name);
  } else if (value.is_list() && model.is_list()) {
    respell_items(key, value, model, document);
  } else if (value.is_map() && model.is_map()) {
    for (Node& child : value.children) {
      const KeyInfo* const inner = key.find(child.key);
      const Node* const old = model.find(child.key);
      if (inner != nullptr && old != nullptr) respell(*inner, child, *old, document);
    }
  }
}

}  // namespace
}  // namespace spelling

bool same_meaning(const KeyInfo& key, const Node& a, const Node& b, const Node& document) {
  Node respelled = a;
  spelling::respell(key, respelled, b, document);
  return same_value(respelled, b);
}

bool same_entry(const KeyInfo& key, const Node& a, const Node& b, const Node& document) {
  if (same_value(a, b)) return true;
  const auto meaning = spelling::meaning_of(key, spelling::list_of(a), document);
  return meaning && meaning == spelling::meaning_of(key, spelling::list_of(b), document);
}

bool is_default_value(const KeyInfo& key, const Node& value, const Node& document) {
  if (key.kind == KeyInfo::Kind::kList || key.fallback == "[]") return is_nothing(value);
  // An omitted policy can be chosen elsewhere, and "none" describes a key that is not set.
  if (key.name == "policy" || key.fallback.empty() || key.fallback == "none") return false;
  const Node fallback{.kind = Node::Kind::kScalar,
                      .text = key.fallback == "\"\"" ? "" : key.fallback};
  return same_meaning(key, value, fallback, document);
}

std::optional<std::size_t> find_respelled_item(const KeyInfo& key, const Node& list,
                                               const std::string& name, const Node& document) {
  const Node typed{.kind = Node::Kind::kScalar, .text = name};
  for (std::size_t i = 0; i < list.children.size(); ++i) {
    const Node& item = list.children[i];
    const KeyInfo* const naming = spelling::naming_key_of(key, item);
    if (naming == nullptr || naming->name == "name") continue;  // A name has only one spelling.
    if (same_meaning(*naming, typed, *naming_value(item), document)) return i;
  }
  return std::nullopt;
}

void keep_spelling(Node& document, const Node& model, const KeyInfo& root) {
  spelling::respell(root, document, model, document);
}

}  // namespace sluice::config
