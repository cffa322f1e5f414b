// config show: the configuration in effect, or one key of it.
#include <string>
#include <string_view>

#include "config/change/candidate.hpp"
#include "config/change/named_key.hpp"
#include "config/change/yaml_text.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace shown_key {
namespace {

using config::KeyInfo;
using config::Node;

std::string section_of(const std::string& key) {
  return key.substr(0, key.find_first_of(".["));
}

// Returns the lines of one top-level key. With many agents, the whole text is too long to parse.
std::string section_text(std::string_view text, std::string_view name) {
  std::string lines;
  for (bool is_inside = false; !text.empty();) {
    const std::string_view line = cut(text, '\n');
    if (!line.starts_with(' ')) is_inside = line.substr(0, line.find(':')) == name;
    if (is_inside) lines.append(line).push_back('\n');
  }
  return lines;
}

// The router omits keys that are not set, and some that have their defaults. An omitted policy is
// chosen elsewhere.
Node omitted_value(const KeyInfo& key) {
  Node value{.key = std::string(key.name)};
  if (key.kind == KeyInfo::Kind::kSection) {
    value.kind = Node::Kind::kMap;
    for (const KeyInfo& inner : key.keys)
      value.children.push_back(omitted_value(inner));
  } else if (key.kind != KeyInfo::Kind::kValue) {
    value.kind = Node::Kind::kList;
  } else if (key.name != "policy" && key.fallback != "none" && !key.fallback.contains(' ')) {
    value.kind = Node::Kind::kScalar;
    value.text = key.fallback;
  }
  return value;
}

Result<std::string> render(std::string_view all, const std::string& name, bool json) {
  const auto document =
      config::document_of(section_text(all, section_of(name)), "the configuration in effect");
  if (!document) return std::unexpected(document.error());
  const auto key = config::find_key(name, *document, false);
  if (!key) return std::unexpected(key.error());
  if (key->path.empty()) return wrong_usage("the key is empty");
  const Node* const found = config::find_value(*document, key->path);
  Node value = found != nullptr ? *found : omitted_value(*key->info);
  // An entry of `allow` that is a plain number stands for its tenant with all capabilities.
  const Node* const parent =
      config::find_value(*document, {key->path.begin(), key->path.end() - 1});
  if (parent != nullptr && parent->is_scalar())
    value = value.is_list() ? config::list_of_texts({&key->info->fallback, 1}) : *parent;
  if (json) return config::one_line(value, config::Form::kJson);
  if (value.is_scalar()) return printable(value.text);
  return config::needs_lines(value) ? config::block_lines(value, 0, {})
                                    : config::one_line(value, config::Form::kBlock);
}

}  // namespace
}  // namespace shown_key

Outcome config_show(Context& c) {
  const bool has_key = c.args.has("KEY");
  const auto section = config::find_key(shown_key::section_of(c.args.text("KEY")), {}, false);
  if (!section) return std::unexpected(section.error());
  api::ShowConfigRequest request;
  request.set_json(c.json && !has_key);
  const auto reply = c.client.call(request);
  if (!reply) return std::unexpected(reply.error());
  const auto text =
      has_key ? shown_key::render(reply->text(), c.args.text("KEY"), c.json) : reply->text();
  if (!text) return std::unexpected(text.error());
  c.print(*text);
  if (!text->ends_with('\n')) c.print("\n");
  return kDone;
}

}  // namespace sluice::cli
