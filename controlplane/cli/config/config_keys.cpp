#include "controlplane/cli/config/config_keys.hpp"

#include <fmt/format.h>

#include <cctype>

#include "controlplane/cli/shell/text.hpp"

namespace sluice::cli {

using config::KeyInfo;
using config::Node;

Result<std::vector<Assignment>> assignments_of(const Invocation& args) {
  const std::string first = args.text("KEY");
  std::vector<std::string> words = args.all("VALUE");
  if (!first.contains('=') && !words.empty()) return std::vector{Assignment{first, words}};
  words.insert(words.begin(), first);
  std::vector<Assignment> all;
  for (const std::string& word : words) {
    const std::size_t sign = word.find('=');
    if (sign == std::string::npos && !all.empty()) {  // The word may be a secret.
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("the argument after the value of '{}' is not KEY=VALUE; quote a "
                              "value that has blanks",
                              printable(all.back().key)));
    }
    if (sign == std::string::npos) {
      return fail(
          ErrorCode::kInvalidArgument,
          fmt::format("VALUE is missing after '{}'; write KEY VALUE, or KEY=VALUE for each key",
                      printable(word)));
    }
    all.push_back({word.substr(0, sign), {word.substr(sign + 1)}, true});
  }
  return all;
}

std::vector<std::string> complete_key(std::string_view text, const Node& document,
                                      const KeyInfo& root) {
  if (const auto sign = text.find('='); sign != std::string_view::npos) {
    const auto key = find_key(text.substr(0, sign), document, false, false, root);
    auto values = key ? key->info->words : std::vector<std::string>();
    for (std::string& value : values)
      value.insert(0, text.substr(0, sign + 1));
    return values;
  }
  const auto dot = text.rfind('.');
  const std::string before(text.substr(0, dot == std::string_view::npos ? 0 : dot));
  const auto above = find_key(before, document, false, false, root);
  std::vector<std::string> found;
  if (!above) return found;
  const std::string prefix = before.empty() ? "" : before + ".";
  if (above->info->has_items() && !above->is_item) {
    const Node* const list = config::find_value(document, above->path);
    if (list == nullptr || !list->is_list()) return found;
    for (const std::string& name : config::names_of_items(*list))
      found.push_back(prefix + name + ".");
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

std::vector<std::string> complete_gateway(std::string_view verb,
                                          std::span<const std::string> before,
                                          std::string_view text) {
  const KeyInfo& root = config::gateway_section();
  if (before.empty() || verb == "unset" || before.front().contains('='))
    return complete_key(text, {}, root);
  const auto key = config::find_key(before.front(), {}, false, false, root);
  if (!key || key->info->has_keys() || verb != "set") return {};
  return complete_value(*key, text);
}

}  // namespace sluice::cli
