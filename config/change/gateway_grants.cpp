#include "config/change/gateway_grants.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "config/change/candidate.hpp"
#include "config/change/named_key.hpp"
#include "config/change/yaml_text.hpp"

namespace sluice::config {
namespace gateway_grants {
namespace {

constexpr std::string_view kName = "sign-in.grants";
constexpr std::array<const char*, 2> kPermissions{"call", "tools"};

std::unexpected<Error> wrong(std::string_view problem) {
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("{}: {}; write a grant like this: claim=groups has=engineering "
                          "call=mcp/demo tools=files/read,files/list",
                          kName, problem));
}

std::vector<std::string> texts_at(const Node& grant, std::string_view key) {
  const Node* const value = grant.find(key);
  if (value == nullptr) return {};
  if (value->is_scalar()) return {value->text};
  std::vector<std::string> texts;
  texts.reserve(value->children.size());
  for (const Node& item : value->children)
    texts.push_back(item.text);
  return texts;
}

bool is_for_same_users(const Node& one, const Node& other) {
  return texts_at(one, "claim") == texts_at(other, "claim") &&
         texts_at(one, "has") == texts_at(other, "has");
}

bool grants_nothing(const Node& grant) {
  return texts_at(grant, "call").empty() && texts_at(grant, "tools").empty();
}

std::string users_of(const Node& grant) {
  if (grant.find("claim") == nullptr) return "all users";
  return fmt::format("claim={} has={}", grant.find("claim")->text, grant.find("has")->text);
}

Node present(const Node& section) {
  const Node* const list = find_value(section, {"sign-in", "grants"});
  return list != nullptr && list->is_list() ? *list : Node{.kind = Node::Kind::kList};
}

Status put_texts(Node& grant, const char* key, const std::vector<std::string>& texts) {
  return put_value(grant, {key},
                   texts.empty() ? std::nullopt : std::optional(list_of_texts(texts)));
}

// A misspelt or missing key must not turn a grant into one for all users.
Status check_keys_of(const Node& grant, const KeyInfo& info) {
  if (!grant.is_map()) return wrong("a grant must be a map");
  for (const Node& value : grant.children) {
    const KeyInfo* const key = info.find(value.key);
    if (key == nullptr) return wrong(fmt::format("there is no key '{}'", value.key));
    if (grant.find(value.key) != &value) return wrong(value.key + " is given twice");
    const auto texts = texts_at(grant, value.key);
    if (texts.empty() || std::ranges::count(texts, "") != 0 || value.is_map() ||
        (value.is_list() && key->kind == KeyInfo::Kind::kValue))
      return wrong(fmt::format("{} must be {}", value.key, key->allowed));
  }
  if ((grant.find("claim") == nullptr) != (grant.find("has") == nullptr))
    return wrong("give both 'claim' and 'has', or neither for all users");
  return {};
}

Result<Node> grant_of_words(std::span<const std::string> words, const KeyInfo& info) {
  Node grant{.kind = Node::Kind::kMap};
  for (const std::string& word : words) {
    const std::size_t sign = word.find('=');
    if (sign == std::string::npos) return wrong(fmt::format("'{}' is not KEY=VALUE", word));
    const std::string name = word.substr(0, sign);
    const KeyInfo* const key = info.find(name);
    if (key == nullptr) return wrong(fmt::format("there is no key '{}'", name));
    auto value = literal_value(*key, std::string_view(word).substr(sign + 1));
    if (!value) return value;
    value->key = name;
    grant.children.push_back(std::move(*value));
  }
  return grant;
}

bool allows(const Node& list, const Node& users, const char* key, const std::string& entry) {
  return std::ranges::any_of(list.children, [&](const Node& grant) {
    return is_for_same_users(grant, users) && std::ranges::count(texts_at(grant, key), entry) != 0;
  });
}

Status add_one(Node& list, const Node& given) {
  if (grants_nothing(given)) return wrong("a grant needs 'call' or 'tools'");
  const auto grant = std::ranges::find_if(
      list.children, [&](const Node& other) { return is_for_same_users(other, given); });
  if (grant == list.children.end()) {
    list.children.push_back(given);
    return {};
  }
  for (const char* key : kPermissions) {
    for (const std::string& entry : texts_at(given, key)) {
      if (allows(list, given, key, entry)) continue;
      auto entries = texts_at(*grant, key);
      entries.push_back(entry);
      if (auto ok = put_texts(*grant, key, entries); !ok) return ok;
    }
  }
  return {};
}

Status remove_entry(Node& list, const Node& users, const char* key, const std::string& entry) {
  for (Node& grant : list.children) {
    auto entries = texts_at(grant, key);
    if (!is_for_same_users(grant, users) || std::erase(entries, entry) == 0) continue;
    if (auto ok = put_texts(grant, key, entries); !ok) return ok;
  }
  return {};
}

Status remove_one(Node& list, const Node& given, bool may_be_absent) {
  const auto absent = [&](const std::string& what) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("there is no grant {}for {}; `sluice gateway show {}` lists the grants",
                            what, users_of(given), kName));
  };
  for (const char* key : kPermissions) {
    for (const std::string& entry : texts_at(given, key)) {
      if (!may_be_absent && !allows(list, given, key, entry))
        return absent(fmt::format("with {}={} ", key, entry));
      if (auto ok = remove_entry(list, given, key, entry); !ok) return ok;
    }
  }
  const bool is_whole = grants_nothing(given);
  const auto removed = std::erase_if(list.children, [&](const Node& grant) {
    return is_for_same_users(grant, given) && (is_whole || grants_nothing(grant));
  });
  return is_whole && removed == 0 && !may_be_absent ? Status(absent("")) : Status();
}

bool is_same_grant(const Node& one, const Node& other) {
  return is_for_same_users(one, other) && std::ranges::all_of(kPermissions, [&](const char* key) {
           return texts_at(one, key) == texts_at(other, key);
         });
}

// Removes the first grant that matches from the list, and returns its text.
template <class Matches>
std::optional<std::string> take_first(Node& list, const Node& grant, Matches matches) {
  const auto found =
      std::ranges::find_if(list.children, [&](const Node& other) { return matches(other, grant); });
  if (found == list.children.end()) return std::nullopt;
  std::string text = one_line(*found, Form::kBlock);
  list.children.erase(found);
  return text;
}

}  // namespace
}  // namespace gateway_grants

bool is_grants_key(std::string_view name) {
  if (name.starts_with("gateway.")) name.remove_prefix(name.find('.') + 1);
  return name == gateway_grants::kName;
}

Result<Node> grants_of_words(std::span<const std::string> words) {
  const KeyInfo& info = *gateway_section().find("sign-in")->find("grants");
  const std::string text = fmt::format("{}", fmt::join(words, " "));
  const bool is_yaml = text.starts_with('{') || text.starts_with('[');
  auto given =
      is_yaml ? document_of(text, "the grant") : gateway_grants::grant_of_words(words, info);
  if (!given) return given;
  Node list{.kind = Node::Kind::kList};
  list.children = given->is_list() ? std::move(given->children) : std::vector<Node>(1, *given);
  for (const Node& grant : list.children)
    if (auto ok = gateway_grants::check_keys_of(grant, info); !ok)
      return std::unexpected(ok.error());
  return list;
}

Status set_grants(Node& section, Node grants) {
  if (same_value(grants, gateway_grants::present(section))) return {};
  return put_value(section, {"sign-in", "grants"},
                   grants.children.empty() ? std::nullopt : std::optional(std::move(grants)));
}

Status add_grants(Node& section, const Node& grants) {
  Node list = gateway_grants::present(section);
  for (const Node& given : grants.children)
    if (auto ok = gateway_grants::add_one(list, given); !ok) return ok;
  return set_grants(section, std::move(list));
}

Status remove_grants(Node& section, const Node& grants, bool may_be_absent) {
  Node list = gateway_grants::present(section);
  for (const Node& given : grants.children)
    if (auto ok = gateway_grants::remove_one(list, given, may_be_absent); !ok) return ok;
  return set_grants(section, std::move(list));
}

std::vector<ShownChange> changed_grants(const Node& section_before, const Node& section_after) {
  Node before = gateway_grants::present(section_before);
  Node after = gateway_grants::present(section_after);
  std::erase_if(before.children, [&](const Node& grant) {
    return gateway_grants::take_first(after, grant, gateway_grants::is_same_grant).has_value();
  });
  const std::string key(gateway_grants::kName);
  std::vector<ShownChange> changes;
  for (const Node& grant : before.children) {
    const auto next = gateway_grants::take_first(after, grant, gateway_grants::is_for_same_users);
    changes.push_back({key, one_line(grant, Form::kBlock), next.value_or("-"), {}});
  }
  for (const Node& grant : after.children)
    changes.push_back({key, "-", one_line(grant, Form::kBlock), {}});
  return changes;
}

}  // namespace sluice::config
