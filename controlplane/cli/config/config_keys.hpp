// The keys of the configuration as people type them: "ports.agents.mtu", "tenants.research.rate",
// "ports[0].mtu". Finds the key that is meant, converts values with units, and explains errors and
// allowed values. All of this comes from the one table of keys. Any thread; no state.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/change/document_tree.hpp"
#include "config/schema/keys.hpp"

namespace sluice::cli {

struct NamedKey {
  config::KeyPath path;
  const config::KeyInfo* info = nullptr;  // of the value; for an item that of its list
  bool is_item = false;
};

// `may_be_new`: the last part may name an item that does not exist yet. `suggest_add`: if an item
// does not exist, the error names the command that adds it, and otherwise the existing items.
Result<NamedKey> find_key(std::string_view text, const config::Node& document, bool may_be_new,
                          bool suggest_add = false);

// In a list of cores, replaces each range such as 2-5 by its cores. Other items stay unchanged.
std::vector<std::string> expand_ranges(const config::KeyInfo& key,
                                       std::span<const std::string> items);

// Checks a value and returns it as it is written in the file. Several words are a list.
Result<config::Node> value_of_key(const config::KeyInfo& key, std::span<const std::string> words,
                                  const config::Node& document);
// An item for a list from words such as "device=net_tap0". Its name comes from the path.
Result<config::Node> new_item(const NamedKey& key, std::span<const std::string> words,
                              const config::Node& document);

// The possible completions of `text`, each with the text itself.
std::vector<std::string> complete_key(std::string_view text, const config::Node& document);
std::vector<std::string> complete_value(const NamedKey& key, std::string_view text);

}  // namespace sluice::cli
