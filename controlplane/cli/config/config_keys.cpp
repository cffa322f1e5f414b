#include "controlplane/cli/config/config_keys.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <optional>

#include "config/os/machine.hpp"
#include "controlplane/cli/shell/values.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::cli {
namespace {

using config::KeyInfo;
using config::Node;

std::unexpected<Error> no_such(std::string message) {
  return fail(ErrorCode::kInvalidArgument, std::move(message));
}

Node scalar(std::string text) {
  return {.kind = Node::Kind::kScalar, .text = std::move(text)};
}

std::string unquoted(std::string_view text) {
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
  const auto shown = config::names_of_items(*list);
  for (std::size_t i = 0; i < shown.size(); ++i) {
    names.emplace_back(shown[i], shown[i]);
    const Node* const id = list->children[i].find("id");
    if (id != nullptr && id->is_scalar() && id->text != shown[i])
      names.emplace_back(id->text, shown[i]);
    names.emplace_back(fmt::format("[{}]", i), shown[i]);
  }
  return names;
}

struct Search {
  const Node& document;
  std::string_view rest;
  NamedKey found{.info = &config::all_keys()};
  bool suggest_add = false;

  const Node* here() const { return config::find_value(document, found.path); }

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

  Status unknown_key(std::string_view word) const {
    std::vector<std::string_view> known;
    for (const KeyInfo& key : found.info->keys)
      known.push_back(key.name);
    const auto meant = config::nearest_key(word, known);
    const std::string where = found.path.empty() ? "" : " in " + config::text_of_path(found.path);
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
    found.path.push_back(unquoted(rest));
    rest = {};
    return {};
  }

  Status unknown_item(const std::vector<std::pair<std::string, std::string>>& names) const {
    std::vector<std::string_view> known;
    for (const auto& [name, shown] : names)
      if (name == shown) known.push_back(name);
    const auto word = rest.substr(0, rest.find('.'));
    const std::string list = config::text_of_path(found.path);
    const auto near = nearest(word, known);
    std::string hint = fmt::format("; there are {}", fmt::join(known, ", "));
    if (known.empty()) hint = fmt::format("; {} is empty", list);
    if (suggest_add) hint = fmt::format("; add it with `sluice config add {}.{}`", list, word);
    if (!near.empty()) hint = did_you_mean(word, known);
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

// Converts 2s, 512M or 10k to the unit of the key. Other texts stay as they are, and are checked
// like those in the file.
std::string in_unit(const KeyInfo& key, const std::string& text) {
  const bool has_unit = !text.empty() && std::isdigit(static_cast<unsigned char>(text[0])) != 0 &&
                        std::isalpha(static_cast<unsigned char>(text.back())) != 0;
  if (!key.number || !has_unit) return text;
  const auto whole = [&](std::uint64_t value, std::uint64_t unit) {
    return value % unit == 0 ? std::to_string(value / unit) : text;
  };
  const auto time = [&](std::uint64_t unit) {
    const auto duration = parse_duration(text);
    return duration ? whole(static_cast<std::uint64_t>(duration->count()), unit) : text;
  };
  if (key.unit == "s") return time(1'000'000'000);
  if (key.unit == "ms") return time(1'000'000);
  if (key.unit == "us") return time(1'000);
  if (key.unit.starts_with("MiB")) {
    const auto bytes = parse_bytes(text);
    return bytes ? whole(*bytes, 1 << 20) : text;
  }
  const auto count = parse_count(text);
  return count ? whole(*count, key.unit == "Mbit/s" ? 1'000'000 : 1) : text;
}

// If the key's value is a tenant, converts its name to its number, which the file contains. Returns
// other texts unchanged.
std::string number_of_tenant(const KeyInfo& key, const std::string& text, const Node& document) {
  if (key.name != "tenant" && key.name != "allow") return text;
  const Node* const id = config::find_value(document, {"tenants", text, "id"});
  return id != nullptr && id->is_scalar() ? id->text : text;
}

Status check_key(const KeyInfo& key, const Node& value) {
  config::Report report{std::string()};
  key.check(config::Path{}, value, report);
  if (report.count() == 0) return {};
  config::Checked checked;
  report.finish(checked);
  return no_such(fmt::format("{}: {}", key.name, checked.diagnostics.front().message));
}

bool is_given(const Node& item, std::string_view key) {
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

// Returns the lowest number that no tenant has, for a new tenant.
std::string free_tenant(const Node& document) {
  const Node* const tenants = config::find_value(document, {"tenants"});
  const auto is_taken = [&](const std::string& id) {
    return tenants != nullptr && std::ranges::any_of(tenants->children, [&](const Node& tenant) {
             const Node* const own = tenant.find("id");
             return own != nullptr && own->text == id;
           });
  };
  int id = 1;
  while (is_taken(std::to_string(id)))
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
                          bool suggest_add) {
  Search search{.document = document, .rest = text, .suggest_add = suggest_add};
  while (!search.rest.empty()) {
    const bool at_list = search.found.info->kind == KeyInfo::Kind::kList && !search.found.is_item;
    if (!search.found.info->has_keys()) {
      return no_such(fmt::format("{} is a single value, so it has no key '{}'",
                                 config::text_of_path(search.found.path), search.rest));
    }
    const Status taken = at_list ? search.take_item(may_be_new) : search.take_key();
    if (!taken) return std::unexpected(taken.error());
  }
  return std::move(search.found);
}

std::vector<std::string> expand_ranges(const KeyInfo& key, std::span<const std::string> items) {
  std::vector<std::string> expanded;
  for (const std::string& item : items) {
    const bool is_range = key.unit == "core" && std::ranges::count(item, '-') == 1 &&
                          item.find_first_not_of("0123456789-") == std::string::npos;
    const auto cores = is_range ? config::parse_core_list(item) : config::CoreSet();
    if (cores.empty()) expanded.push_back(item);
    for (const auto core : cores)
      expanded.push_back(std::to_string(core));
  }
  return expanded;
}

Result<Node> value_of_key(const KeyInfo& key, std::span<const std::string> words,
                          const Node& document) {
  std::string text = fmt::format("{}", fmt::join(words, " "));
  Node value;
  if (key.name == "allow" && text.contains('{')) {
    config::Report ignored{std::string()};
    auto entries = config::parse_yaml(is_in_brackets(text) ? text : "[" + text + "]", ignored);
    if (!entries || ignored.count() != 0)
      return no_such("allow: write an entry as \"{tenant: 2, capabilities: ['translate/**']}\"");
    value = *std::move(entries);
  } else if (key.kind == KeyInfo::Kind::kValues) {
    value.kind = Node::Kind::kList;
    for (const std::string& item : expand_ranges(key, split_list(text)))
      value.children.push_back(scalar(in_unit(key, number_of_tenant(key, item, document))));
  } else {
    value = scalar(in_unit(key, number_of_tenant(key, unquoted(text), document)));
  }
  if (auto ok = check_key(key, value); !ok) return std::unexpected(ok.error());
  return value;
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
    Search search{.document = document, .rest = std::string_view(word).substr(0, equals)};
    search.found = {.path = key.path, .info = &list};
    if (auto ok = search.take_key(); !ok) return std::unexpected(ok.error());
    const KeyInfo& own = *search.found.info;
    if (equals == std::string::npos) {
      return no_such(fmt::format("'{}' needs a value: {}=..., {}", word, word, own.allowed));
    }
    if (is_given(item, own.name)) return no_such(fmt::format("{} is given twice", own.name));
    const std::string text = word.substr(equals + 1);
    auto value = value_of_key(own, std::span(&text, 1), document);
    if (!value) return value;
    put_key(item, own, std::move(*value));
  }
  if (list.name == "tenants" && !is_given(item, "id"))
    put_key(item, *list.find("id"), scalar(free_tenant(document)));
  for (const KeyInfo& own : list.keys) {
    if (own.required && !is_given(item, own.name)) {
      return no_such(fmt::format("{0} is missing: {0}=..., {1}", own.name, own.allowed));
    }
  }
  if (list.name == "ports" && !is_given(item, "device") && !is_given(item, "members"))
    return no_such("device is missing: device=..., or members=... for a bond");
  sort_keys(item, list);
  return item;
}

std::vector<std::string> complete_key(std::string_view text, const Node& document) {
  const auto dot = text.rfind('.');
  const std::string before(text.substr(0, dot == std::string_view::npos ? 0 : dot));
  const auto above = find_key(before, document, false);
  std::vector<std::string> found;
  if (!above) return found;
  const std::string prefix = before.empty() ? "" : before + ".";
  if (above->info->kind == KeyInfo::Kind::kList && !above->is_item) {
    for (const auto& [name, shown] : called(config::find_value(document, above->path)))
      if (name == shown) found.push_back(prefix + name + ".");
    return found;
  }
  for (const KeyInfo& key : above->info->keys)
    found.push_back(prefix + std::string(key.name) + (key.has_keys() ? "." : ""));
  return found;
}

std::vector<std::string> complete_value(const NamedKey& key, std::string_view text) {
  std::vector<std::string> found;
  if (!key.info->has_keys()) {
    found = key.info->words;
    if (key.info->number && !key.info->fallback.empty() && std::isdigit(key.info->fallback[0]) != 0)
      found.push_back(key.info->fallback);
    return found;
  }
  const auto equals = text.find('=');
  if (equals == std::string_view::npos) {
    for (const KeyInfo& own : key.info->keys)
      found.push_back(std::string(own.name) + "=");
    return found;
  }
  const KeyInfo* const own = key.info->find(text.substr(0, equals));
  if (own == nullptr) return found;
  for (const std::string& word : own->words)
    found.push_back(std::string(text.substr(0, equals + 1)) + word);
  return found;
}

}  // namespace sluice::cli
