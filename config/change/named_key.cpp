// Finds the key that a typed name means. key_values.cpp has the rest of named_key.hpp.
#include "config/change/named_key.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "config/change/spelling.hpp"
#include "config/change/typed_key.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::config {
namespace typed_key {
namespace {

// Returns the singular of a list's name: "port" for "ports", "capability" for "capabilities".
std::string one_of_list(std::string_view list) {
  if (list == "allow") return "allow entry for tenant";
  if (list.ends_with("ies")) return std::string(list.substr(0, list.size() - 3)) + "y";
  return std::string(list.substr(0, list.size() - 1));
}

// Returns all names that a user may type for the items of a list (displayed name, id, "[index]"),
// each with the displayed name.
std::vector<std::pair<std::string, std::string>> called(const Node* list) {
  std::vector<std::pair<std::string, std::string>> names;
  if (list == nullptr || !list->is_list()) return names;
  const auto shown = names_of_items(*list);
  for (std::size_t i = 0; i < shown.size(); ++i) {
    names.emplace_back(shown[i], shown[i]);
    const Node* const id = list->children[i].find("id");
    if (id != nullptr && id->is_scalar() && id->text != shown[i])
      names.emplace_back(id->text, shown[i]);
    names.emplace_back(fmt::format("[{}]", i), shown[i]);
  }
  return names;
}

std::vector<std::string_view> key_names(const KeyInfo& parent) {
  std::vector<std::string_view> names;
  names.reserve(parent.keys.size());
  for (const KeyInfo& key : parent.keys)
    names.push_back(key.name);
  return names;
}

bool has_key_in(const KeyInfo& root, const KeyPath& path, std::string_view word) {
  const KeyInfo* info = &root;
  for (const std::string& step : path)
    info = info != nullptr ? info->find(step) : nullptr;
  return info != nullptr && info->find(word) != nullptr;
}

// Returns the name of the item with which the text begins. A name can contain dots, so it ends only
// before a key of the list, which can be misspelt at the end of the text.
std::string_view item_name_in(std::string_view text, const KeyInfo& list) {
  for (auto dot = text.find('.'); dot != std::string_view::npos; dot = text.find('.', dot + 1)) {
    const std::string_view rest = text.substr(dot + 1);
    if (list.find(rest.substr(0, rest.find_first_of(".["))) != nullptr ||
        (rest.size() > 2 && !nearest_key(rest, key_names(list)).empty()))
      return text.substr(0, dot);
  }
  return text;
}

// What a search does at an item that the document does not have.
enum class AbsentItem : std::uint8_t { kIsError, kEndsKey, kIsAssumed };

struct KeySearch {
  const Node& document;
  std::string_view rest;
  NamedKey found = {};
  AbsentItem absent = AbsentItem::kIsError;
  bool suggest_add = false;

  Result<NamedKey> run() {
    while (!rest.empty()) {
      if (found.info->keys.empty()) {
        return invalid_edit(fmt::format("{} is a single value, so it has no key '{}'",
                                        text_of_path(found.path), rest));
      }
      const Status taken = found.info->has_items() && !found.is_item ? take_item() : take_key();
      if (!taken) return std::unexpected(taken.error());
    }
    return std::move(found);
  }

  Status take_key() {
    const auto end = rest.find_first_of(".[");
    const auto word = rest.substr(0, end);
    const KeyInfo* const next = found.info->find(word);
    if (next == nullptr) return unknown_key(*found.info, found.path, word);
    found.path.emplace_back(word);
    found.info = next;
    found.is_item = false;
    rest.remove_prefix(end == std::string_view::npos ? rest.size() : end);
    if (rest.starts_with('.')) rest.remove_prefix(1);
    return {};
  }

  Status enter_item(std::string name, std::size_t typed_bytes) {
    found.is_item = true;
    found.path.push_back(std::move(name));
    rest.remove_prefix(std::min(rest.size(), typed_bytes + 1));
    return {};
  }

  // A name may contain dots, so the longest one that matches is taken.
  Status take_item() {
    const std::pair<std::string, std::string>* best = nullptr;
    const Node* const list = find_value(document, found.path);
    const auto names = called(list);
    for (const auto& name : names) {
      const bool fits = rest == name.first || rest.starts_with(name.first + ".");
      if (fits && (best == nullptr || name.first.size() > best->first.size())) best = &name;
    }
    if (best != nullptr) return enter_item(best->second, best->first.size());
    const std::string_view typed = item_name_in(rest, *found.info);
    const std::string name = without_quotes(typed);
    if (const auto at =
            names.empty() ? std::nullopt : find_respelled_item(*found.info, *list, name, document))
      return enter_item(names_of_items(*list)[*at], typed.size());
    if (absent == AbsentItem::kIsError) return unknown_item(names, typed);
    if (absent == AbsentItem::kEndsKey) return enter_item(without_quotes(rest), rest.size());
    const std::string plain = without_ordinal(name);
    const auto valid = value_of_key(naming_key(*found.info, plain), {&plain, 1}, document);
    if (!valid && !(found.info->name == "allow" && is_tenant_name(plain)))
      return std::unexpected(valid.error());
    return enter_item(name, typed.size());
  }

  Status unknown_item(const std::vector<std::pair<std::string, std::string>>& names,
                      std::string_view word) const {
    std::vector<std::string_view> known;
    for (const auto& [name, shown] : names)
      if (name == shown) known.push_back(name);
    const std::string list = text_of_path(found.path);
    const auto longer = std::ranges::find_if(
        known, [&](std::string_view name) { return word.size() > 1 && name.starts_with(word); });
    const auto near = longer != known.end() ? *longer : nearest_key(word, known);
    std::string hint = fmt::format("; there are {}", fmt::join(known, ", "));
    if (known.empty()) hint = fmt::format("; {} is empty", list);
    if (suggest_add) hint = fmt::format("; add it with `sluice config add {}.{}`", list, word);
    if (!near.empty()) hint = fmt::format(". Did you mean '{}'?", near);
    return invalid_edit(
        fmt::format("there is no {} '{}'{}", one_of_list(found.info->name), word, hint));
  }
};

}  // namespace

std::unexpected<Error> unknown_key(const KeyInfo& parent, const KeyPath& path,
                                   std::string_view word) {
  if (&parent == &all_keys() && word == "gateway")
    return invalid_edit(
        "the gateway has its own file; use `sluice gateway show` and `sluice gateway set`");
  if (has_key_in(gateway_section(), path, word))
    return invalid_edit(
        fmt::format("'{}' is a key of the gateway; use `sluice gateway set`", word));
  if (has_key_in(all_keys(), path, word))
    return invalid_edit(fmt::format("'{}' is a key of the router; use `sluice config set`", word));
  const auto known = key_names(parent);
  const auto meant = nearest_key(word, known);
  const std::string where = path.empty() ? "" : " in " + text_of_path(path);
  return invalid_edit(fmt::format("there is no key '{}'{}; {}", word, where,
                                  meant.empty()
                                      ? fmt::format("valid keys are {}", fmt::join(known, ", "))
                                      : fmt::format("did you mean '{}'?", meant)));
}

const KeyInfo& naming_key(const KeyInfo& list, std::string_view name) {
  if (list.find("name") == nullptr) return list.keys.front();
  return *list.find(list.find("id") != nullptr && parse_id(name) ? "id" : "name");
}

bool is_tenant_name(const std::string& text) {
  return value_of_key(*all_keys().find("tenants")->find("name"), {&text, 1}, {}).has_value();
}

std::string without_ordinal(std::string_view name) {
  const auto sign = name.find_last_not_of("0123456789");
  const bool has_ordinal =
      sign != std::string_view::npos && name[sign] == '#' && sign + 1 < name.size();
  return std::string(has_ordinal ? name.substr(0, sign) : name);
}

}  // namespace typed_key

Result<NamedKey> find_key(std::string_view text, const Node& document, bool may_be_new,
                          bool suggest_add, const KeyInfo& root) {
  using enum typed_key::AbsentItem;
  return typed_key::KeySearch{
      document, text, {.info = &root}, may_be_new ? kEndsKey : kIsError, suggest_add}
      .run();
}

Result<NamedKey> find_possible_key(std::string_view text, const Node& document) {
  return typed_key::KeySearch{
      document, text, {.info = &all_keys()}, typed_key::AbsentItem::kIsAssumed}
      .run();
}

}  // namespace sluice::config
