#include "config/change/key_edits.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "config/change/candidate.hpp"
#include "config/change/named_key.hpp"
#include "config/change/spelling.hpp"
#include "config/change/typed_key.hpp"

namespace sluice::config {
namespace key_edits {
namespace {

using typed_key::invalid_edit;

KeyPath parent_of(const KeyPath& path) {
  return {path.begin(), path.end() - (path.empty() ? 0 : 1)};
}

bool is_in_yaml(std::span<const std::string> words) {
  return !words.empty() && (words[0].starts_with('{') || words[0].starts_with('['));
}

// Whether this is a key such as tenants.lab.allow.1.capabilities.
bool is_in_allow_entry(const NamedKey& key) {
  return key.path.size() == 5 && key.path[0] == "tenants" && key.path[2] == "allow";
}

// Before a key of an `allow` entry is changed, creates the entry or gives it its long form.
Status prepare_allow_entry(Node& document, std::string_view name) {
  const auto key = find_possible_key(name, document);
  if (!key || !is_in_allow_entry(*key)) return {};
  if (find_value(document, {key->path[0], key->path[1]}) == nullptr) return {};
  const NamedKey entry{parent_of(key->path), all_keys().find("tenants")->find("allow"), true};
  const Node* const old = find_value(document, entry.path);
  if (old != nullptr && old->is_map()) return {};
  const std::string capabilities = old != nullptr ? "capabilities=**" : "capabilities=";
  auto item = new_item(entry, {&capabilities, 1}, document);
  if (!item) return std::unexpected(item.error());
  return put_value(document, entry.path, std::move(*item));
}

// ---- the order of rules ------------------------------------------------------------------------

// Returns whether the rule had to move.
Result<bool> place_rule(Node& document, const NamedKey& key, const RulePosition& position) {
  using enum RulePosition::Kind;
  if (position.kind == kAny) return false;
  const KeyPath path = parent_of(key.path);
  if (!key.is_item || !is_ordered_list(path)) {
    return invalid_edit(
        fmt::format("{} is not a rule; only rules.NAME has a position", text_of_path(key.path)));
  }
  Node rules = *find_value(document, path);
  const auto names = names_of_items(rules);
  const auto index_of = [&](const NamedKey& rule) {
    return std::ranges::find(names, rule.path.back()) - names.begin();
  };
  const auto from = index_of(key);
  auto to = position.kind == kFirst ? 0 : std::ssize(names) - 1;
  if (position.kind == kBefore || position.kind == kAfter) {
    auto other = find_key("rules." + position.other, document, false);
    if (!other && position.other.starts_with("rules."))
      other = find_key(position.other, document, false);
    if (!other) return std::unexpected(other.error());
    if (!other->is_item || other->path == key.path)
      return invalid_edit(fmt::format("'{}' is not the name of another rule", position.other));
    to = position.kind == kBefore ? std::min(from, index_of(*other))
                                  : std::max(from, index_of(*other));
  }
  if (from == to) return false;
  Node rule = std::move(rules.children[static_cast<std::size_t>(from)]);
  rules.children.erase(rules.children.begin() + from);
  rules.children.insert(rules.children.begin() + to, std::move(rule));
  if (auto ok = put_value(document, path, std::move(rules)); !ok)
    return std::unexpected(ok.error());
  return true;
}

// Returns the rules in the order of the names; nullopt unless each rule is named once.
std::optional<Node> in_order(const Node& rules, std::span<const std::string> words) {
  const auto wanted = split_list(fmt::format("{}", fmt::join(words, " ")));
  if (!rules.is_list() || !std::ranges::is_permutation(wanted, names_of_items(rules)))
    return std::nullopt;
  Node ordered = rules;
  order_items_like(ordered, list_of_texts(wanted));
  return ordered;
}

// ---- set, add ----------------------------------------------------------------------------------

Result<Node> wanted_value(const Node& document, const NamedKey& key,
                          std::span<const std::string> words) {
  const std::string name = text_of_path(key.path);
  if (key.path.empty()) return invalid_edit("the key is empty");
  if (!key.is_item && !key.info->has_keys()) return value_of_key(*key.info, words, document);
  if (is_ordered_list(key.path) && !words.empty() && !words[0].contains('{')) {
    const Node* const rules = find_value(document, key.path);
    if (auto ordered = rules != nullptr ? in_order(*rules, words) : std::nullopt) return *ordered;
    if (words[0] != "[]")
      return invalid_edit(
          "rules is a list; name each rule once to set their order, or use `sluice config add "
          "rules.NAME`, `move` or `delete`");
  }
  if (is_in_yaml(words))
    return key.is_item ? new_item(key, words, document) : value_of_key(*key.info, words, document);
  if (key.info->has_items() && !key.is_item)
    return invalid_edit(
        fmt::format("{0} is a list; use `sluice config add {0}.NAME` or `delete`", name));
  return invalid_edit(fmt::format("{0} has keys of its own; specify one: {0}.KEY", name));
}

Status add_entries(Node& document, const NamedKey& key, const KeyEdit& edit) {
  const auto values = value_of_key(*key.info, edit.words, document);
  if (!values) return std::unexpected(values.error());
  const Node* const list = find_value(document, key.path);
  if (!edit.is_idempotent || !key.info->has_items() || list == nullptr)
    return add_values(document, key, *values);
  for (const Node& entry : values->children) {
    const std::string& tenant = naming_value(entry)->text;
    const auto old = find_respelled_item(*key.info, *list, tenant, document);
    if (!old || same_entry(*key.info, entry, list->children[*old], document)) continue;
    return invalid_edit(
        fmt::format("{0} already has another entry for tenant {1}; `sluice config set "
                    "{0}.{1}.capabilities LIST` changes it",
                    text_of_path(key.path), tenant));
  }
  return add_values(document, key, *values);
}

// Compares an existing item with the one that `add` describes, and moves an equal rule.
Result<std::string> confirm_item(Node& document, const NamedKey& key, const KeyEdit& edit) {
  const std::string name = text_of_path(key.path);
  const auto given = given_keys(key, edit.words, document);
  if (!given) return std::unexpected(given.error());
  const Node item = *find_value(document, key.path);
  for (const Node& wanted : given->children) {
    const KeyInfo& own = *key.info->find(wanted.key);
    const Node* const present = item.find(wanted.key);
    if (present != nullptr ? same_meaning(own, wanted, *present, document)
                           : is_default_value(own, wanted, document))
      continue;
    return invalid_edit(fmt::format(
        "{0} already exists, and its key {1} differs{2}; `sluice config set {0}.{1} "
        "VALUE` changes it",
        name, wanted.key, edit.is_idempotent ? ", which --idempotent does not accept" : ""));
  }
  const auto moved = place_rule(document, key, edit.position);
  if (!moved) return std::unexpected(moved.error());
  if (*moved && !edit.is_idempotent) {
    return invalid_edit(
        fmt::format("{0} already exists at another position; `sluice config move {0}` moves it{1}",
                    name, typed_key::kIdempotentHint));
  }
  if (!edit.is_idempotent) {
    return invalid_edit(
        fmt::format("{0} already exists; `sluice config set {0}.KEY VALUE` changes it{1}", name,
                    typed_key::kIdempotentHint));
  }
  std::vector<std::string_view> others;
  for (const Node& own : item.children) {
    if (given->find(own.key) == nullptr && &own != naming_value(item) && own.key != "id")
      others.push_back(own.key);
  }
  if (others.empty()) return std::string();
  return fmt::format("{} keeps its other keys: {}", name, fmt::join(others, ", "));
}

// Entries of `capabilities` for different tenants may spell one expression differently. So a name
// that has matched only by its meaning stands for a new entry if the given tenant is another one.
void keep_name_for_other_tenant(const Node& document, NamedKey& key, const KeyEdit& edit) {
  constexpr std::string_view kList = "capabilities.";
  const Node* const item = find_value(document, key.path);
  if (!key.is_item || item == nullptr || !edit.key.starts_with(kList)) return;
  const auto given = given_keys(key, edit.words, document);
  const Node* const wanted = given ? given->find("tenant") : nullptr;
  const Node* const present = item->find("tenant");
  const bool is_same = wanted != nullptr && present != nullptr
                           ? same_meaning(*key.info->find("tenant"), *wanted, *present, document)
                           : wanted == present;
  if (!is_same) key.path.back() = typed_key::without_quotes(edit.key.substr(kList.size()));
}

// The name of a second item with the same name ends with "#2", and so on.
Status put_item(Node& document, const NamedKey& key, Node item) {
  if (auto ok = put_value(document, key.path, std::move(item)); !ok) return ok;
  const std::string& name = key.path.back();
  if (typed_key::without_ordinal(name) == name || find_value(document, key.path) != nullptr)
    return {};
  return invalid_edit(fmt::format("the new item would be called '{}', not '{}'",
                                  names_of_items(*find_value(document, parent_of(key.path))).back(),
                                  name));
}

// ---- delete ------------------------------------------------------------------------------------

Status already_absent(const KeyEdit& edit, const std::string& why) {
  return edit.is_idempotent ? Status()
                            : invalid_edit(why + std::string(typed_key::kIdempotentHint));
}

// Returns the tenant of an `allow` entry in YAML, if that is a name which no tenant has.
std::optional<std::string> unknown_tenant_in(const Node& document, const KeyEdit& edit) {
  const auto entry = document_of(fmt::format("{}", fmt::join(edit.words, " ")), {});
  const Node* const tenant = entry ? entry->find("tenant") : nullptr;
  if (tenant == nullptr || !typed_key::is_tenant_name(tenant->text) ||
      find_key("tenants." + tenant->text, document, false))
    return std::nullopt;
  return tenant->text;
}

Status delete_entries(Node& document, const NamedKey& key, const KeyEdit& edit) {
  if (key.info->has_items() && edit.words[0].contains('{')) {
    const auto entries = value_of_key(*key.info, edit.words, document);
    if (entries) return remove_values(document, key, *entries, edit.is_idempotent);
    const auto tenant = unknown_tenant_in(document, edit);
    if (!tenant) return std::unexpected(entries.error());
    return remove_values(document, key, list_of_texts({&*tenant, 1}), edit.is_idempotent);
  }
  std::vector<std::string> texts;
  for (const std::string& word : edit.words) {
    KeyPath entry = key.path;
    entry.push_back(word);
    const bool is_literal = word.empty() || find_value(document, entry) != nullptr;
    for (std::string& text : is_literal ? std::vector{word} : split_list(word))
      texts.push_back(std::move(text));
  }
  return remove_values(document, key, list_of_texts(texts), edit.is_idempotent);
}

// A single value is deleted only if it is the given one.
Status check_deleted_value(const Node& document, const NamedKey& key, const KeyEdit& edit) {
  const std::string name = text_of_path(key.path);
  if (key.is_item || key.info->has_keys()) {
    return invalid_edit(
        fmt::format("{0} is not a list of values; to delete a part of it, use `sluice "
                    "config delete {0}.NAME`",
                    name));
  }
  const auto value = value_of_key(*key.info, edit.words, document);
  if (!value) return std::unexpected(value.error());
  const Node* const present = find_value(document, key.path);
  if (present == nullptr || same_meaning(*key.info, *value, *present, document)) return {};
  return invalid_edit(name + " has another value; omit the value to delete the key anyway");
}

}  // namespace
}  // namespace key_edits

Status set_key(Node& document, const KeyEdit& edit) {
  if (auto ok = key_edits::prepare_allow_entry(document, edit.key); !ok) return ok;
  auto key = find_key(edit.key, document, false, true);
  if (!key && key_edits::is_in_yaml(edit.words)) {
    auto item = find_possible_key(edit.key, document);
    if (item && item->is_item) key = std::move(item);
  }
  if (!key) return std::unexpected(key.error());
  auto value = key_edits::wanted_value(document, *key, edit.words);
  if (!value) return std::unexpected(value.error());
  if (key->is_item) return key_edits::put_item(document, *key, std::move(*value));
  return put_value(document, key->path, std::move(*value));
}

Result<std::string> add_to_key(Node& document, const KeyEdit& edit) {
  if (auto ok = key_edits::prepare_allow_entry(document, edit.key); !ok)
    return std::unexpected(ok.error());
  // Plain values are meant for a list of an existing item, even if its key could be part of a name.
  const auto possible = find_possible_key(edit.key, document);
  const bool adds_values = possible && !possible->is_item && !edit.words.empty() &&
                           possible->info->kind == KeyInfo::Kind::kValues &&
                           !edit.words[0].contains('=');
  auto key = find_key(edit.key, document, !adds_values, adds_values);
  if (!key) return std::unexpected(key.error());
  key_edits::keep_name_for_other_tenant(document, *key, edit);
  if (key->is_item && find_value(document, key->path) != nullptr)
    return key_edits::confirm_item(document, *key, edit);
  Status added;
  if (key->is_item) {
    auto item = new_item(*key, edit.words, document);
    if (!item) return std::unexpected(item.error());
    added = key_edits::put_item(document, *key, std::move(*item));
  } else if (key->info->kind == KeyInfo::Kind::kValues && !edit.words.empty()) {
    added = key_edits::add_entries(document, *key, edit);
  } else {
    added = typed_key::invalid_edit(
        fmt::format("{} is not an item of a list, such as ports.NAME; use `sluice config set`",
                    text_of_path(key->path)));
  }
  if (!added) return std::unexpected(added.error());
  const auto moved = key_edits::place_rule(document, *key, edit.position);
  if (!moved) return std::unexpected(moved.error());
  return std::string();
}

Status delete_key(Node& document, const KeyEdit& edit) {
  const auto key = find_key(edit.key, document, false);
  if (!key && find_possible_key(edit.key, document))
    return key_edits::already_absent(edit, key.error().message());
  if (!key) return std::unexpected(key.error());
  const Node* const parent = find_value(document, key_edits::parent_of(key->path));
  if (key_edits::is_in_allow_entry(*key) && (edit.words.empty() || parent->is_scalar())) {
    return typed_key::invalid_edit(
        fmt::format("use `sluice config set {}`, or delete the whole entry", edit.key));
  }
  if (!edit.words.empty()) {
    if (key->info->kind == KeyInfo::Kind::kValues && !key->is_item)
      return key_edits::delete_entries(document, *key, edit);
    if (auto ok = key_edits::check_deleted_value(document, *key, edit); !ok) return ok;
  }
  if (find_value(document, key->path) != nullptr)
    return put_value(document, key->path, std::nullopt);
  return key_edits::already_absent(
      edit, text_of_path(key->path) +
                " is not in the configuration, so it already has its default value");
}

Status move_rule(Node& document, const KeyEdit& edit) {
  const auto key = find_key(edit.key, document, false);
  if (!key) return std::unexpected(key.error());
  const auto moved = key_edits::place_rule(document, *key, edit.position);
  return moved ? Status() : std::unexpected(moved.error());
}

}  // namespace sluice::config
