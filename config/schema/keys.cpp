#include "config/schema/keys.hpp"

#include <algorithm>

#include "config/schema/table.hpp"
#include "config/schema/table_gateway.hpp"
#include "sluice/base/edit_distance.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {
namespace {

// The properties that the keys of a section or list have in common.
struct Shared {
  bool live = false;  // the whole list can change while running
  std::string_view restart;
};

std::string flat(const Value& value) {
  if (value.kind != Value::Kind::kList) return value.text.empty() ? "\"\"" : value.text;
  return value.children.empty() ? "[]" : "a list";
}

template <class T>
std::string default_of(const Rule& rule, const T& value) {
  if (rule.required) return {};
  if (!rule.fallback.empty()) return std::string(rule.fallback);
  if (rule.omit_empty) return "none";
  return flat(write(rule, value));
}

// Splits a description of allowed words: "poll | adaptive" gives {"poll", "adaptive"}. Returns
// nothing for any other description.
std::vector<std::string> words_in(std::string_view allowed) {
  constexpr std::string_view kBetween = " | ";
  std::vector<std::string> words;
  if (!allowed.contains(kBetween)) return words;
  for (;;) {
    const auto end = allowed.find(kBetween);
    words.emplace_back(allowed.substr(0, end));
    if (end == std::string_view::npos) return words;
    allowed.remove_prefix(end + kBetween.size());
  }
}

template <class T>
struct Element {
  using Type = T;
  static constexpr bool kIsList = false;
};
template <class T>
struct Element<std::vector<T>> {
  using Type = T;
  static constexpr bool kIsList = true;
};
template <class T>
constexpr bool kIsNumber =
    std::is_same_v<T, std::uint16_t> || std::is_same_v<T, std::uint32_t> ||
    std::is_same_v<T, std::optional<std::uint32_t>> || std::is_same_v<T, Allowed>;

// The long form of an entry of tenants[].allow.
struct AllowEntry {
  std::uint16_t tenant = 0;
  std::vector<std::string> capabilities;
};
constexpr std::tuple kAllowEntryKeys{
    Key{"tenant",
        &AllowEntry::tenant,
        {.help = "Tenant whose agents may be addressed.",
         .min = 1,
         .max = 65535,
         .required = true}},
    Key{"capabilities",
        &AllowEntry::capabilities,
        {.help = "Capabilities of that tenant that may be called. Calls by name need none.",
         .syntax = &kCapabilityPattern,
         .max_items = 256,
         .fallback = "**"}},
};

std::string unambiguous_text(const Value& value) {
  std::string text = std::to_string(value.text.size()) + ':' + value.text;
  for (const Value& child : value.children)
    text += '(' + unambiguous_text(child) + ')';
  return text;
}

template <class T>
std::optional<std::string> meaning_as(const Rule& rule, const Node& node) {
  T value{};
  Report report{std::string()};
  read(Place{Path{}, report}, node, rule, value);
  if (report.count() != 0) return std::nullopt;
  if (!rule.word.empty() && equal_ignoring_case(node.text, rule.word))
    return std::string(rule.word);
  if (rule.syntax == &kCapabilityAddress) {
    const auto expression = Expression::parse(node.text);
    return expression ? std::string(expression->text()) : node.text;
  }
  return unambiguous_text(write(Rule{}, value));  // An empty rule does not hide secrets.
}

template <class T>
void add_readers(KeyInfo& info, const Rule& rule) {
  info.check = [&rule](const Path& path, const Node& value, Report& report) {
    T ignored{};
    read(Place{path, report}, value, rule, ignored);
  };
  info.meaning = [&rule](const Node& value) { return meaning_as<T>(rule, value); };
}

template <class Keys>
std::vector<KeyInfo> infos_of(const Keys& keys, const Shared& shared);

template <class S, class T>
KeyInfo info_of(const Key<S, T>& key, const Shared& shared) {
  static const S kDefaults{};
  using Single = typename Element<T>::Type;
  const Rule& rule = key.rule;
  KeyInfo info{.name = key.name,
               .kind = Element<T>::kIsList ? KeyInfo::Kind::kValues : KeyInfo::Kind::kValue,
               .help = rule.help,
               .details = rule.details,
               .allowed = allowed(rule, kDefaults.*key.member),
               .words = words_in(allowed(rule, Single{})),
               .fallback = default_of(rule, kDefaults.*key.member),
               .unit = rule.unit,
               .number = kIsNumber<Single>,
               .secret = rule.secret,
               .required = rule.required,
               .change = shared.live ? Change::kLive : rule.change};
  if (info.change == Change::kBoot) info.restart = shared.restart;
  info.also_restart = rule.also_restart;
  info.is_text = std::is_same_v<Single, std::string> && info.words.empty();
  if (!rule.word.empty()) info.words.emplace_back(rule.word);
  add_readers<T>(info, rule);
  if constexpr (std::is_same_v<Single, Allowed>)
    info.keys = infos_of(kAllowEntryKeys, {.live = true});
  return info;
}

template <class S, class T, class Keys>
KeyInfo info_of(const Section<S, T, Keys>& section, const Shared&) {
  return {.name = section.name,
          .kind = KeyInfo::Kind::kSection,
          .help = section.help,
          .restart = section.restart,
          .keys = infos_of(section.keys, {.restart = section.restart})};
}

template <class S, class T, class Keys>
KeyInfo info_of(const List<S, T, Keys>& list, const Shared& shared) {
  const bool live = shared.live || list.change == Change::kLive;
  const bool items_live = live && !list.by_name;
  return {.name = list.name,
          .kind = KeyInfo::Kind::kList,
          .help = list.help,
          .required = list.required,
          .change = live ? Change::kLive : Change::kBoot,
          .restart = live ? std::string_view() : list.restart,
          .keys = infos_of(list.keys, {.live = items_live, .restart = list.restart})};
}

template <class Keys>
std::vector<KeyInfo> infos_of(const Keys& keys, const Shared& shared) {
  std::vector<KeyInfo> infos;
  for_each(keys, [&](const auto& entry) { infos.push_back(info_of(entry, shared)); });
  return infos;
}

}  // namespace

const KeyInfo* KeyInfo::find(std::string_view key) const noexcept {
  const auto found = std::ranges::find(keys, key, &KeyInfo::name);
  return found == keys.end() ? nullptr : &*found;
}

const KeyInfo& all_keys() {
  static const KeyInfo kAll{.keys = infos_of(kConfigKeys, {})};
  return kAll;
}

const KeyInfo& all_gateway_keys() {
  static const KeyInfo kAll{.keys = infos_of(kGatewayFileKeys, {})};
  return kAll;
}

const KeyInfo& gateway_section() {
  return all_gateway_keys().keys.front();
}

std::string_view also_restart_for(std::string_view key) {
  const KeyInfo* const section = all_keys().find(cut(key, '.'));
  const KeyInfo* const info = section != nullptr ? section->find(key) : nullptr;
  return info != nullptr ? info->also_restart : std::string_view();
}

std::string_view nearest_key(std::string_view name, const std::vector<std::string_view>& known) {
  constexpr std::size_t kLongestKey = 40;
  if (name.size() > kLongestKey) return {};
  const unsigned limit = std::max(1u, static_cast<unsigned>(name.size() / 3));
  std::string folded(name);
  for (char& c : folded) {
    if (c == '_') c = '-';
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  std::string_view best;
  unsigned least = limit + 1;
  for (const auto key : known) {
    const unsigned distance = edit_distance(folded, key, limit);
    if (distance < least) {
      least = distance;
      best = key;
    }
  }
  return best;
}

}  // namespace sluice::config
