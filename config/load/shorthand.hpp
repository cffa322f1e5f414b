// Other spellings of values, which files and commands both accept: ranges of cores, tenants by
// name, and the booleans that YAML 1.1 tools write for `on` and `off`. Any thread; no state.
#pragma once

#include "config/schema/keys.hpp"

namespace sluice::config {

// Replaces these spellings in `value` and all values below it, and keeps their positions.
// `document` defines the tenants, and may contain `value`.
void expand_shorthand(const KeyInfo& key, Node& value, const Node& document);

}  // namespace sluice::config
