// Changes and compares the OAuth grants in gateway.yaml. Grants have no names, so `claim` and `has`
// identify them. A user gets the permissions of all matching grants, so their order has no meaning.
// Any thread; no state.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/change/shown_changes.hpp"

namespace sluice::config {

bool is_grants_key(std::string_view name);

// Returns a list of grants. The words are the keys of one grant, such as "has=engineering", or
// YAML.
Result<Node> grants_of_words(std::span<const std::string> words);

// `section` is the section `gateway` of the document.
Status set_grants(Node& section, Node grants);
// Adds the permissions that are missing, to the existing grant for the same users if there is one.
Status add_grants(Node& section, const Node& grants);
// Removes the given `call` and `tools` entries, or the whole grant if there are none.
Status remove_grants(Node& section, const Node& grants, bool may_be_absent);

// Returns a change for each grant that is added, removed or modified.
std::vector<ShownChange> changed_grants(const Node& section_before, const Node& section_after);

}  // namespace sluice::config
