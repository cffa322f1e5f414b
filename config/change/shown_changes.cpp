#include "config/change/shown_changes.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "config/change/candidate.hpp"
#include "config/change/spelling.hpp"
#include "config/change/yaml_text.hpp"
#include "config/config.hpp"
#include "config/schema/keys.hpp"
#include "config/schema/value.hpp"

namespace sluice::config {
namespace {

// Describes the value at a path that exists; null: the table does not know it.
const KeyInfo* info_at(const KeyInfo& root, const KeyPath& path) {
  const KeyInfo* info = &root;
  bool in_list = false;
  for (const std::string& name : path) {
    if (in_list) {
      in_list = false;
      continue;
    }
    info = info->find(name);
    if (info == nullptr || info->kind == KeyInfo::Kind::kValues) return info;
    in_list = info->kind == KeyInfo::Kind::kList;
  }
  return info;
}

void hide_secrets(Node& value, const KeyInfo* info, UnknownKeys unknown) {
  const bool secret = info == nullptr ? unknown == UnknownKeys::kMasked : info->secret;
  if (secret && value.is_scalar()) value.text = kHidden;
  // The maps in a list of values, which tenants[].allow can have, are not in the table of keys.
  const bool has_keys = info != nullptr && value.is_map() && info->kind != KeyInfo::Kind::kValues;
  for (Node& child : value.children)
    hide_secrets(child, has_keys ? info->find(child.key) : info, unknown);
}

std::string value_for_people(std::optional<Node> value, const KeyInfo* info, UnknownKeys unknown) {
  if (value && info != nullptr && info->secret) return std::string(kHidden);
  if (value) {
    hide_secrets(*value, info, unknown);
    return one_line(*value, Form::kBlock);
  }
  if (info == nullptr || info->has_keys() || info->fallback.empty()) return "-";
  return info->fallback + " (default)";
}

// Whether the change makes the router join a cluster, which is possible without a restart.
bool enters_cluster(const KeyChange& change, const Node& before) {
  return change.path.front() == "cluster" && find_value(before, {"cluster", "bind"}) == nullptr;
}

// Whether a default is only written out, or no longer written out.
bool keeps_default(const KeyChange& change, const KeyInfo& key, const Node& document) {
  if (change.before && change.after) return false;
  const auto& value = change.before ? change.before : change.after;
  return value && !key.has_keys() && is_default_value(key, *value, document);
}

Node item_names(const Node& list) {
  Node names{.kind = Node::Kind::kList};
  for (std::string& name : names_of_items(list))
    names.children.push_back({.kind = Node::Kind::kScalar, .text = std::move(name)});
  return names;
}

// Returns the changes of values. A new order of the rules is one change, which lists their names.
std::vector<KeyChange> changes_of_meaning(const Node& before, Node after, const KeyInfo& root) {
  keep_spelling(after, before, root);
  auto changes = changes_between(before, after);
  const auto order = std::ranges::find_if(changes, is_ordered_list, &KeyChange::path);
  if (order == changes.end()) return changes;
  KeyChange whole = *order;
  if (!whole.before || !whole.after || !has_map_items(*whole.before) ||
      !has_map_items(*whole.after))
    return changes;
  KeyChange names{whole.path, item_names(*whole.before), item_names(*whole.after)};
  order_items_like(*whole.after, *whole.before);
  if (!put_value(after, whole.path, whole.after)) return changes;
  changes = changes_between(before, after);
  changes.push_back(std::move(names));
  return changes;
}

// The text of the revision before this one; empty for the very first.
Result<std::string> text_before_revision(const History& history, std::uint32_t revision) {
  const auto all = history.list();
  const auto older =
      std::ranges::find_if(all, [&](const Revision& one) { return one.number < revision; });
  if (older == all.end() && revision == 1) return std::string();
  if (older == all.end()) {
    return fail(ErrorCode::kNotFound,
                fmt::format("the revision before {} is no longer kept in the configuration history",
                            revision),
                ErrorSource::kConfig);
  }
  auto whole = history.read(older->number);
  if (!whole) return std::unexpected(whole.error());
  return std::move(whole->text);
}

}  // namespace

std::vector<ShownChange> shown_changes(const Node& before, const Node& after, UnknownKeys unknown,
                                       const KeyInfo& root) {
  std::vector<ShownChange> shown;
  for (const KeyChange& change : changes_of_meaning(before, after, root)) {
    const KeyInfo* const info = info_at(root, change.path);
    ShownChange one{.key = text_of_path(change.path),
                    .before = value_for_people(change.before, info, unknown),
                    .after = value_for_people(change.after, info, unknown),
                    .restart = {}};
    // A single entry of a list of values has no default.
    if (info != nullptr && info->name != change.path.back()) {
      if (!change.before) one.before = "-";
      if (!change.after) one.after = "-";
    }
    if (info != nullptr && !enters_cluster(change, before) && !keeps_default(change, *info, after))
      one.restart = info->restart;
    shown.push_back(std::move(one));
  }
  return shown;
}

std::vector<ShownRevision> shown_revisions(const History& history) {
  const auto text = history.text();
  const auto trial = history.trial();
  std::vector<ShownRevision> shown;
  bool found = !text;
  for (Revision& one : history.list()) {
    const std::uint32_t number = one.number;
    shown.push_back({std::move(one), false, trial && trial->revision == number});
    if (found) continue;
    const auto whole = history.read(number);
    found = whole && whole->text == *text;
    shown.back().in_file = found;
  }
  return shown;
}

Result<ComparedTexts> texts_to(const History& history, std::uint32_t revision, ComparedWith with) {
  const auto wanted = history.read(revision);
  if (!wanted) return std::unexpected(wanted.error());
  const bool with_file = with == ComparedWith::kFile;
  const auto other = with_file ? Result<std::string>(history.text().value_or(""))
                               : text_before_revision(history, revision);
  if (!other) return std::unexpected(other.error());
  return ComparedTexts{*other, wanted->text};
}

Result<std::vector<ShownChange>> changes_to(const History& history, std::uint32_t revision,
                                            ComparedWith with, UnknownKeys unknown) {
  const auto texts = texts_to(history, revision, with);
  if (!texts) return std::unexpected(texts.error());
  const auto before = document_of(
      texts->before, with == ComparedWith::kFile ? history.file() : "the revision before");
  const auto after = document_of(texts->after, fmt::format("revision {}", revision));
  if (!before || !after) return std::unexpected(before ? after.error() : before.error());
  return shown_changes(*before, *after, unknown);
}

}  // namespace sluice::config
