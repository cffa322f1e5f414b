// The keys of the configuration as people type them: "ports.agents.mtu", "tenants.research.rate",
// "ports[0].mtu". Finds the key that is meant, converts values with units, and explains errors and
// allowed values. All of this comes from the router's or the gateway's table of keys. Any thread;
// no state.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/change/document_tree.hpp"
#include "config/schema/keys.hpp"

namespace sluice::config {

struct NamedKey {
  KeyPath path;
  const KeyInfo* info = nullptr;  // of the value; for an item that of its list
  bool is_item = false;
};

// `may_be_new`: the last part may name an item that does not exist yet. `suggest_add`: if an item
// does not exist, the error names the command that adds it, and otherwise the existing items.
Result<NamedKey> find_key(std::string_view text, const Node& document, bool may_be_new,
                          bool suggest_add = false, const KeyInfo& root = all_keys());
// Like find_key() for the router, but the items on the path need only valid names.
Result<NamedKey> find_possible_key(std::string_view text, const Node& document);

// Splits a typed list at commas and spaces that are not in quotes.
std::vector<std::string> split_list(std::string_view text);
// Checks a value and returns it as it is written in the file. Several words are a list. A section
// or a list of items is written in YAML.
Result<Node> value_of_key(const KeyInfo& key, std::span<const std::string> words,
                          const Node& document);
// The same for a text in which quotes have no meaning, and only commas separate list items.
Result<Node> literal_value(const KeyInfo& key, std::string_view text);
// Returns the keys of an item, from words such as "device=net_tap0" or from a map in YAML.
Result<Node> given_keys(const NamedKey& key, std::span<const std::string> words,
                        const Node& document);
// Like given_keys(), but the item must be complete. Its name comes from the path.
Result<Node> new_item(const NamedKey& key, std::span<const std::string> words,
                      const Node& document);

Node list_of_texts(std::span<const std::string> texts);
// These change a list of values, such as ports.agents.addresses. Adding a value twice has no
// effect, whereas removing an absent one is an error unless `may_be_absent`.
Status add_values(Node& document, const NamedKey& key, const Node& values);
Status remove_values(Node& document, const NamedKey& key, Node values, bool may_be_absent = false);

}  // namespace sluice::config
