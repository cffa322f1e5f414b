#include "config/load/shorthand.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "config/os/machine.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {
namespace {

void expand_core_ranges(Node& list) {
  constexpr std::size_t kLongestList = 128;  // that any key accepts
  for (Node& item : std::exchange(list.children, {})) {
    const bool is_range = std::ranges::count(item.text, '-') == 1 &&
                          item.text.find_first_not_of("0123456789-") == std::string::npos;
    auto cores = is_range ? parse_core_list(item.text) : CoreSet();
    if (list.children.size() + cores.size() > kLongestList) cores.clear();
    if (cores.empty()) list.children.push_back(item);
    for (const auto core : cores) {
      item.text = std::to_string(core);
      list.children.push_back(item);
    }
  }
}

// A number is always an id, even if another tenant has it as its name.
void expand_tenant_name(Node& value, const Node& document) {
  const Node* const tenants = document.find("tenants");
  if (tenants == nullptr || value.text.find_first_not_of("0123456789") == std::string::npos) return;
  for (const Node& tenant : tenants->children) {
    const Node* const name = tenant.find("name");
    const Node* const id = tenant.find("id");
    if (name == nullptr || id == nullptr || name->text != value.text) continue;
    value.text = id->text;
    return;
  }
}

}  // namespace

void expand_shorthand(const KeyInfo& key, Node& value, const Node& document) {
  if (value.is_list() && key.unit == "core") expand_core_ranges(value);
  for (Node& child : value.children) {
    const bool is_entry = value.is_list() || (key.name == "allow" && child.key == "tenant");
    if (const KeyInfo* const inner = is_entry ? &key : key.find(child.key))
      expand_shorthand(*inner, child, document);
  }
  const auto allows = [&](std::string_view word) {
    return std::ranges::count(key.words, word) != 0;
  };
  if (!value.is_scalar() || allows(value.text)) return;
  if (allows("on") && equal_ignoring_case(value.text, "true")) value.text = "on";
  if (allows("off") && equal_ignoring_case(value.text, "false")) value.text = "off";
  if (allows("warn") && equal_ignoring_case(value.text, "warning")) value.text = "warn";
  if (key.name == "tenant" || key.name == "allow") expand_tenant_name(value, document);
}

}  // namespace sluice::config
