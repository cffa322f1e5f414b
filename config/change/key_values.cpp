// Turns typed words into checked values, lists and items. See named_key.hpp.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "config/change/named_key.hpp"
#include "config/change/spelling.hpp"
#include "config/change/typed_key.hpp"
#include "config/change/yaml_text.hpp"
#include "config/load/shorthand.hpp"
#include "config/schema/units.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {
namespace typed_key {
namespace {

// Whether the text is a list in brackets. "[fd00::1] [fd00::2]" is not, but has two addresses.
bool is_in_brackets(std::string_view text) {
  int open = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool opens_quote = open > 0 && (text[i] == '"' || text[i] == '\'') &&
                             std::string_view("[, ").contains(text[i - 1]);
    if (opens_quote && text.find(text[i], i + 1) != text.npos) i = text.find(text[i], i + 1);
    open += text[i] == '[' ? 1 : text[i] == ']' ? -1 : 0;
    if (open == 0) return i > 0 && i + 1 == text.size();
  }
  return false;
}

Status check_key(const KeyInfo& key, const Node& value) {
  Report report{std::string()};
  key.check(Path{}, value, report);
  if (report.count() == 0) return {};
  Checked checked;
  report.finish(checked);
  return invalid_edit(fmt::format("{}: {}", key.name, checked.diagnostics.front().message));
}

// Whether a YAML 1.1 tool such as PyYAML might take this text for a boolean, a number or a date.
bool may_change_type(const std::string& text) {
  for (const char* word : {"yes", "no", "on", "off", "true", "false"})
    if (equal_ignoring_case(text, word)) return true;
  const bool is_date =
      text.size() >= 10 && text[4] == '-' && text.find_first_not_of("0123456789-") >= 10;
  const bool is_number = text.find_first_not_of("0123456789._eE+-") == std::string::npos &&
                         text.find_first_of("0123456789") <= 1 && std::ranges::count(text, '.') < 2;
  return is_date || is_number || text.starts_with("0x") || text.starts_with("0b");
}

// Unlike in a file, a tenant's name comes before another tenant's id, even if it is a number.
void expand_typed(const KeyInfo& key, Node& value, const Node& document) {
  if (key.name == "tenant" || key.name == "allow") {
    for (Node& one : value.is_list() ? std::span(value.children) : std::span(&value, 1)) {
      const Node* const id = find_value(document, {"tenants", one.text, "id"});
      if (one.is_scalar() && id != nullptr) one.text = id->text;
    }
  }
  expand_shorthand(key, value, document);
}

Result<Node> checked_value(const KeyInfo& key, Node value, const Node& document) {
  expand_typed(key, value, document);
  if (auto ok = check_key(key, value); !ok) return std::unexpected(ok.error());
  // Earlier releases cannot read units, so commands write plain numbers.
  for (Node& one : value.is_list() ? std::span(value.children) : std::span(&value, 1)) {
    if (key.number) one.text = in_unit(key.unit, one.text);
    if (key.is_text) one.quoted = may_change_type(one.text);
  }
  return value;
}

// Returns the list at the key, or an empty one, in the form that commands write.
Node present_values(const Node& document, const NamedKey& key) {
  const Node* const old = find_value(document, key.path);
  Node list = old != nullptr && old->is_list() ? *old : Node{.kind = Node::Kind::kList};
  if (old != nullptr && old->is_scalar()) list.children.push_back(text_node(old->text));
  expand_shorthand(*key.info, list, document);
  return list;
}

bool has_key(const Node& item, std::string_view key) {
  return item.find(key) != nullptr;
}

void put_key(Node& item, const KeyInfo& key, Node value) {
  value.key = key.name;
  item.children.push_back(std::move(value));
}

// Collects the tenant numbers that a node defines or refers to.
void collect_tenants(const Node& node, std::set<std::string>& ids) {
  for (const Node& child : node.children) {
    if (child.key == "id" || child.key == "tenant" || node.key == "allow") ids.insert(child.text);
    collect_tenants(child, ids);
  }
}

// Returns the lowest unused number. A new tenant must not inherit the entries of a deleted one.
std::string free_tenant(const Node& document) {
  std::set<std::string> taken;
  collect_tenants(document, taken);
  int id = 1;
  while (taken.contains(std::to_string(id)))
    ++id;
  return std::to_string(id);
}

// Sorts the keys of an item in the order of the table, in which people usually write them.
void sort_keys(Node& item, const KeyInfo& list) {
  const auto place = [&](const Node& key) { return list.find(key.key) - list.keys.data(); };
  std::ranges::sort(item.children, {}, place);
}

std::optional<Node> typed_yaml(const std::string& text) {
  Report report{std::string()};
  auto value = parse_yaml(text, report);
  return report.count() == 0 ? value : std::nullopt;
}

Status check_required(const KeyInfo& list, const Node& item) {
  for (const KeyInfo& own : list.keys) {
    const bool is_required = own.required || list.name == "allow";
    if (is_required && !has_key(item, own.name))
      return invalid_edit(fmt::format("{0} is missing: {0}=..., {1}", own.name, own.allowed));
  }
  if (list.name == "ports" && !has_key(item, "device") && !has_key(item, "members"))
    return invalid_edit("device is missing: device=..., or members=... for a bond");
  return {};
}

std::unexpected<Error> needs_yaml(const KeyInfo& key, bool is_map) {
  if (is_map) {
    return invalid_edit(fmt::format("{}: write the keys in YAML, as in '{{{}: ...}}'", key.name,
                                    key.keys.front().name));
  }
  return invalid_edit(
      fmt::format("{} is a list of items with keys of their own; add each item with a command of "
                  "its own, or write the list in YAML, as in '[{{{}: ...}}]'",
                  key.name, key.keys.front().name));
}

Result<Node> checked_tree(const KeyInfo& key, Node value, const Node& document);

// Checks the keys that a section or an item has.
Result<Node> checked_map(const KeyInfo& key, Node map, const Node& document) {
  if (!map.is_map()) return needs_yaml(key, true);
  for (Node& child : map.children) {
    const KeyInfo* const inner = key.find(child.key);
    if (inner == nullptr) return unknown_key(key, {std::string(key.name)}, child.key);
    auto value = checked_tree(*inner, child, document);
    if (!value) return value;
    child = std::move(*value);
  }
  return map;
}

Result<Node> checked_tree(const KeyInfo& key, Node value, const Node& document) {
  if (!key.has_keys()) return checked_value(key, std::move(value), document);
  if (key.kind == KeyInfo::Kind::kSection) return checked_map(key, std::move(value), document);
  if (!value.is_list()) return needs_yaml(key, false);
  for (Node& item : value.children) {
    auto checked = checked_map(key, item, document);
    if (!checked) return checked;
    if (auto ok = check_required(key, *checked); !ok) return std::unexpected(ok.error());
    item = std::move(*checked);
  }
  return value;
}

Result<Node> assigned_keys(const NamedKey& key, std::span<const std::string> words,
                           const Node& document) {
  Node item{.kind = Node::Kind::kMap};
  for (const std::string& word : words) {
    const auto equals = word.find('=');
    const std::string name = word.substr(0, equals);
    const auto end = name.find_first_of(".[");
    const KeyInfo* const own = key.info->find(name.substr(0, end));
    if (own == nullptr) return unknown_key(*key.info, key.path, name.substr(0, end));
    if (end != std::string::npos && !own->has_items()) {
      return invalid_edit(fmt::format("{}.{} is a single value, so it has no key '{}'",
                                      text_of_path(key.path), own->name, name.substr(end + 1)));
    }
    if (end != std::string::npos) return needs_yaml(*own, false);
    if (equals == std::string::npos)
      return invalid_edit(fmt::format("'{0}' needs a value: {0}=..., {1}", word, own->allowed));
    if (has_key(item, own->name)) return invalid_edit(fmt::format("{} is given twice", own->name));
    const std::string text = word.substr(equals + 1);
    auto value = value_of_key(*own, std::span(&text, 1), document);
    if (!value) return value;
    put_key(item, *own, std::move(*value));
  }
  return item;
}

// Whether `config delete` means this entry. A tenant stands for its whole entry in `allow`.
bool names_entry(const KeyInfo& key, const Node& typed, const Node& entry, const Node& document) {
  const Node* const tenant = typed.is_scalar() ? entry.find("tenant") : nullptr;
  return same_entry(key, typed, tenant != nullptr ? *tenant : entry, document);
}

}  // namespace
}  // namespace typed_key

std::vector<std::string> split_list(std::string_view text) {
  if (typed_key::is_in_brackets(text)) text = text.substr(1, text.size() - 2);
  std::vector<std::string> items;
  std::string item;
  char quote = 0;
  bool any = false;
  const auto take = [&] {
    if (any) items.push_back(std::exchange(item, {}));
    any = false;
  };
  for (const char c : text) {
    if (quote != 0) {
      if (c == quote) {
        quote = 0;
      } else {
        item += c;
      }
    } else if ((c == '"' || c == '\'') && item.empty()) {
      quote = c;
      any = true;
    } else if (c == ',' || c == ' ') {
      take();
    } else {
      item += c;
      any = true;
    }
  }
  take();
  return items;
}

Result<Node> value_of_key(const KeyInfo& key, std::span<const std::string> words,
                          const Node& document) {
  const std::string text = fmt::format("{}", fmt::join(words, " "));
  const bool is_section = key.kind == KeyInfo::Kind::kSection;
  if (key.has_keys() || (key.has_items() && text.contains('{'))) {
    auto value = typed_key::typed_yaml(
        is_section || typed_key::is_in_brackets(text) ? text : "[" + text + "]");
    if (!value && !key.has_keys())
      return typed_key::invalid_edit(
          "allow: write an entry as \"{tenant: 2, capabilities: ['translate/**']}\"");
    if (!value || (key.has_keys() && !text.contains('{') && text != "[]"))
      return typed_key::needs_yaml(key, is_section);
    return typed_key::checked_tree(key, *std::move(value), document);
  }
  const bool is_list = key.kind == KeyInfo::Kind::kValues;
  return typed_key::checked_value(key,
                                  is_list ? list_of_texts(split_list(text))
                                          : typed_key::text_node(typed_key::without_quotes(text)),
                                  document);
}

Result<Node> literal_value(const KeyInfo& key, std::string_view text) {
  if (key.kind != KeyInfo::Kind::kValues)
    return typed_key::checked_value(key, typed_key::text_node(std::string(text)), {});
  std::vector<std::string> items;
  if (typed_key::is_in_brackets(text)) text = text.substr(1, text.size() - 2);
  while (!text.empty())
    items.emplace_back(trimmed(cut(text, ',')));
  return typed_key::checked_value(key, list_of_texts(items), {});
}

Node list_of_texts(std::span<const std::string> texts) {
  Node list{.kind = Node::Kind::kList};
  for (const std::string& text : texts)
    list.children.push_back(typed_key::text_node(text));
  return list;
}

Status add_values(Node& document, const NamedKey& key, const Node& values) {
  Node list = typed_key::present_values(document, key);
  for (const Node& item : values.children) {
    const auto is_same = [&](const Node& other) {
      return same_entry(*key.info, other, item, document);
    };
    if (std::ranges::none_of(list.children, is_same)) list.children.push_back(item);
  }
  return put_value(document, key.path, std::move(list));
}

Status remove_values(Node& document, const NamedKey& key, Node values, bool may_be_absent) {
  const KeyInfo& info = *key.info;
  Node list = typed_key::present_values(document, key);
  const std::size_t before = list.children.size();
  typed_key::expand_typed(info, values, document);
  for (const Node& value : values.children) {
    const auto is_meant = [&](const Node& entry) {
      return typed_key::names_entry(info, value, entry, document);
    };
    if (std::erase_if(list.children, is_meant) != 0) continue;
    const std::string absent =
        fmt::format("{} does not contain {}", text_of_path(key.path),
                    value.is_scalar() ? value.text : one_line(value, Form::kFlow));
    const auto valid = typed_key::check_key(info, {.kind = Node::Kind::kList, .children = {value}});
    if (!valid && !(info.name == "allow" && typed_key::is_tenant_name(value.text)))
      return typed_key::invalid_edit(absent + "; " + valid.error().message());
    // The default of some lists is not empty, and may contain the value.
    const bool is_known = find_value(document, key.path) != nullptr || info.fallback == "[]" ||
                          info.fallback == "none" || info.required ||
                          find_value(document, {key.path.begin(), key.path.end() - 1}) == nullptr;
    if (!is_known)
      return typed_key::invalid_edit(
          fmt::format("{}, because it has its default ({}); set the whole list instead", absent,
                      info.fallback));
    if (value.is_map() && find_respelled_item(info, list, naming_value(value)->text, document))
      return typed_key::invalid_edit(
          absent + ", but another entry for that tenant; specify only the tenant");
    if (!may_be_absent)
      return typed_key::invalid_edit(absent + std::string(typed_key::kIdempotentHint));
  }
  return list.children.size() == before ? Status() : put_value(document, key.path, std::move(list));
}

Result<Node> given_keys(const NamedKey& key, std::span<const std::string> words,
                        const Node& document) {
  if (words.empty() || !words[0].starts_with('{'))
    return typed_key::assigned_keys(key, words, document);
  auto map = typed_key::typed_yaml(fmt::format("{}", fmt::join(words, " ")));
  return typed_key::checked_map(*key.info, std::move(map).value_or(Node()), document);
}

Result<Node> new_item(const NamedKey& key, std::span<const std::string> words,
                      const Node& document) {
  const KeyInfo& list = *key.info;
  const Node* const old = find_value(document, key.path);
  const std::string name = typed_key::without_ordinal(key.path.back());
  const KeyInfo& naming = typed_key::naming_key(list, name);
  auto named = value_of_key(naming, std::span(&name, 1), document);
  if (!named) return named;
  auto item = given_keys(key, words, document);
  if (!item) return item;
  if (const Node* const given = item->find(naming.name); given == nullptr) {
    typed_key::put_key(*item, naming, std::move(*named));
  } else if (!same_meaning(naming, *given, *named, document)) {
    return typed_key::invalid_edit(
        fmt::format("{} is given twice, with different values", naming.name));
  }
  if (list.name == "tenants" && !typed_key::has_key(*item, "id")) {
    const Node* const id = old != nullptr ? old->find("id") : nullptr;
    typed_key::put_key(
        *item, *list.find("id"),
        id != nullptr ? *id : typed_key::text_node(typed_key::free_tenant(document)));
  }
  if (auto ok = typed_key::check_required(list, *item); !ok) return std::unexpected(ok.error());
  typed_key::sort_keys(*item, list);
  return item;
}

}  // namespace sluice::config
