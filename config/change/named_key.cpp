#include "config/change/named_key.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "config/load/shorthand.hpp"
#include "config/schema/units.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {
namespace {

std::unexpected<Error> no_such(std::string message) {
  return fail(ErrorCode::kInvalidArgument, std::move(message));
}

Node text_node(std::string text) {
  return {.kind = Node::Kind::kScalar, .text = std::move(text)};
}

std::string without_quotes(std::string_view text) {
  const bool quoted = text.size() > 1 && text.front() == text.back() &&
                      (text.front() == '"' || text.front() == '\'');
  return std::string(quoted ? text.substr(1, text.size() - 2) : text);
}

// Returns the singular of a list's name: "port" for "ports", "capability" for "capabilities".
std::string one_of_list(std::string_view list) {
  if (list.ends_with("ies")) return std::string(list.substr(0, list.size() - 3)) + "y";
  return std::string(list.substr(0, list.size() - 1));
}

// ---- finding a key -----------------------------------------------------------------------------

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

struct KeySearch {
  const Node& document;
  std::string_view rest;
  NamedKey found = {};
  bool suggest_add = false;

  const Node* here() const { return find_value(document, found.path); }

  Status take_key() {
    const auto end = rest.find_first_of(".[");
    const auto word = rest.substr(0, end);
    const KeyInfo* const next = found.info->find(word);
    if (next == nullptr) return unknown_key(word);
    found.path.emplace_back(word);
    found.info = next;
    found.is_item = false;
    rest.remove_prefix(end == std::string_view::npos ? rest.size() : end);
    if (rest.starts_with('.')) rest.remove_prefix(1);
    return {};
  }

  bool has_key_in(const KeyInfo& root, std::string_view word) const {
    const KeyInfo* info = &root;
    for (const std::string& step : found.path)
      info = info != nullptr ? info->find(step) : nullptr;
    return info != nullptr && info->find(word) != nullptr;
  }

  Status unknown_key(std::string_view word) const {
    if (found.info == &all_keys() && word == "gateway")
      return no_such(
          "the gateway has its own file; use `sluice gateway show` and `sluice gateway set`");
    if (has_key_in(gateway_section(), word))
      return no_such(fmt::format("'{}' is a key of the gateway; use `sluice gateway set`", word));
    if (has_key_in(all_keys(), word))
      return no_such(fmt::format("'{}' is a key of the router; use `sluice config set`", word));
    std::vector<std::string_view> known;
    known.reserve(found.info->keys.size());
    for (const KeyInfo& key : found.info->keys)
      known.push_back(key.name);
    const auto meant = nearest_key(word, known);
    const std::string where = found.path.empty() ? "" : " in " + text_of_path(found.path);
    return no_such(fmt::format("there is no key '{}'{}; {}", word, where,
                               meant.empty()
                                   ? fmt::format("valid keys are {}", fmt::join(known, ", "))
                                   : fmt::format("did you mean '{}'?", meant)));
  }

  // A name may contain dots, so the longest one that matches is taken.
  Status take_item(bool may_be_new) {
    const std::pair<std::string, std::string>* best = nullptr;
    const auto names = called(here());
    for (const auto& name : names) {
      const bool fits = rest == name.first || rest.starts_with(name.first + ".");
      if (fits && (best == nullptr || name.first.size() > best->first.size())) best = &name;
    }
    found.is_item = true;
    if (best != nullptr) {
      found.path.push_back(best->second);
      rest.remove_prefix(std::min(rest.size(), best->first.size() + 1));
      return {};
    }
    if (!may_be_new) return unknown_item(names);
    found.path.push_back(without_quotes(rest));
    rest = {};
    return {};
  }

  Status unknown_item(const std::vector<std::pair<std::string, std::string>>& names) const {
    std::vector<std::string_view> known;
    for (const auto& [name, shown] : names)
      if (name == shown) known.push_back(name);
    const auto word = rest.substr(0, rest.find('.'));
    const std::string list = text_of_path(found.path);
    const auto longer = std::ranges::find_if(
        known, [&](std::string_view name) { return word.size() > 1 && name.starts_with(word); });
    const auto near = longer != known.end() ? *longer : nearest_key(word, known);
    std::string hint = fmt::format("; there are {}", fmt::join(known, ", "));
    if (known.empty()) hint = fmt::format("; {} is empty", list);
    if (suggest_add) hint = fmt::format("; add it with `sluice config add {}.{}`", list, word);
    if (!near.empty()) hint = fmt::format(". Did you mean '{}'?", near);
    return no_such(fmt::format("there is no {} '{}'{}", one_of_list(found.info->name), word, hint));
  }
};

// ---- values ------------------------------------------------------------------------------------

// Whether the text is a list in brackets. "[fd00::1] [fd00::2]" is not, but has two addresses.
bool is_in_brackets(std::string_view text) {
  int open = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    open += text[i] == '[' ? 1 : text[i] == ']' ? -1 : 0;
    if (open == 0) return i > 0 && i + 1 == text.size();
  }
  return false;
}

std::vector<std::string> split_list(std::string_view text) {
  if (is_in_brackets(text)) text = text.substr(1, text.size() - 2);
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

Status check_key(const KeyInfo& key, const Node& value) {
  Report report{std::string()};
  key.check(Path{}, value, report);
  if (report.count() == 0) return {};
  Checked checked;
  report.finish(checked);
  return no_such(fmt::format("{}: {}", key.name, checked.diagnostics.front().message));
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

// Returns the key in which an item with this name stores it.
std::string_view naming_key(const KeyInfo& list, std::string_view name) {
  if (list.find("name") == nullptr) return list.keys.front().name;
  return list.find("id") != nullptr && parse_id(name) ? "id" : "name";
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

}  // namespace

Result<NamedKey> find_key(std::string_view text, const Node& document, bool may_be_new,
                          bool suggest_add, const KeyInfo& root) {
  KeySearch search{
      .document = document, .rest = text, .found = {.info = &root}, .suggest_add = suggest_add};
  while (!search.rest.empty()) {
    const bool at_list = search.found.info->kind == KeyInfo::Kind::kList && !search.found.is_item;
    if (!search.found.info->has_keys()) {
      return no_such(fmt::format("{} is a single value, so it has no key '{}'",
                                 text_of_path(search.found.path), search.rest));
    }
    const Status taken = at_list ? search.take_item(may_be_new) : search.take_key();
    if (!taken) return std::unexpected(taken.error());
  }
  return std::move(search.found);
}

Result<Node> value_of_key(const KeyInfo& key, std::span<const std::string> words,
                          const Node& document) {
  std::string text = fmt::format("{}", fmt::join(words, " "));
  Node value;
  if (key.name == "allow" && text.contains('{')) {
    Report ignored{std::string()};
    auto entries = parse_yaml(is_in_brackets(text) ? text : "[" + text + "]", ignored);
    if (!entries || ignored.count() != 0)
      return no_such("allow: write an entry as \"{tenant: 2, capabilities: ['translate/**']}\"");
    value = *std::move(entries);
  } else if (key.kind == KeyInfo::Kind::kValues) {
    value = list_of_texts(split_list(text));
  } else {
    value = text_node(without_quotes(text));
  }
  return checked_value(key, std::move(value), document);
}

Result<Node> literal_value(const KeyInfo& key, std::string_view text) {
  if (key.kind != KeyInfo::Kind::kValues)
    return checked_value(key, text_node(std::string(text)), {});
  std::vector<std::string> items;
  if (is_in_brackets(text)) text = text.substr(1, text.size() - 2);
  while (!text.empty())
    items.emplace_back(trimmed(cut(text, ',')));
  return checked_value(key, list_of_texts(items), {});
}

Node list_of_texts(std::span<const std::string> texts) {
  Node list{.kind = Node::Kind::kList};
  for (const std::string& text : texts)
    list.children.push_back(text_node(text));
  return list;
}

Status add_values(Node& document, const NamedKey& key, const Node& values) {
  Node list = present_values(document, key);
  for (const Node& item : values.children) {
    const auto is_same = [&](const Node& other) { return same_value(other, item); };
    if (std::ranges::none_of(list.children, is_same)) list.children.push_back(item);
  }
  return put_value(document, key.path, std::move(list));
}

Status remove_values(Node& document, const NamedKey& key, Node values) {
  Node list = present_values(document, key);
  expand_typed(*key.info, values, document);
  for (const Node& value : values.children) {
    const auto removed = std::erase_if(list.children, [&](const Node& item) {
      const Node* const tenant = item.is_map() ? item.find("tenant") : nullptr;  // in `allow`
      return value.text == (tenant != nullptr ? tenant->text : item.text);
    });
    if (removed == 0)
      return no_such(fmt::format("{} does not contain {}", text_of_path(key.path), value.text));
  }
  return put_value(document, key.path, std::move(list));
}

Result<Node> new_item(const NamedKey& key, std::span<const std::string> words,
                      const Node& document) {
  const KeyInfo& list = *key.info;
  Node item{.kind = Node::Kind::kMap};
  const std::string& name = key.path.back();
  const KeyInfo& naming = *list.find(naming_key(list, name));
  auto named = value_of_key(naming, std::span(&name, 1), document);
  if (!named) return named;
  put_key(item, naming, std::move(*named));
  for (const std::string& word : words) {
    const auto equals = word.find('=');
    KeySearch search{.document = document, .rest = std::string_view(word).substr(0, equals)};
    search.found = {.path = key.path, .info = &list};
    if (auto ok = search.take_key(); !ok) return std::unexpected(ok.error());
    const KeyInfo& own = *search.found.info;
    if (equals == std::string::npos) {
      return no_such(fmt::format("'{}' needs a value: {}=..., {}", word, word, own.allowed));
    }
    if (has_key(item, own.name)) return no_such(fmt::format("{} is given twice", own.name));
    const std::string text = word.substr(equals + 1);
    auto value = value_of_key(own, std::span(&text, 1), document);
    if (!value) return value;
    put_key(item, own, std::move(*value));
  }
  if (list.name == "tenants" && !has_key(item, "id"))
    put_key(item, *list.find("id"), text_node(free_tenant(document)));
  for (const KeyInfo& own : list.keys) {
    if (own.required && !has_key(item, own.name)) {
      return no_such(fmt::format("{0} is missing: {0}=..., {1}", own.name, own.allowed));
    }
  }
  if (list.name == "ports" && !has_key(item, "device") && !has_key(item, "members"))
    return no_such("device is missing: device=..., or members=... for a bond");
  sort_keys(item, list);
  return item;
}

}  // namespace sluice::config
