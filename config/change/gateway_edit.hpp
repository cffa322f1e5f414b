// Applies the code that edits and compares the router's settings to gateway.yaml. Keys are named
// without their prefix `gateway`. Any thread; no state.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "config/change/effects.hpp"
#include "config/change/named_key.hpp"
#include "config/gateway.hpp"

namespace sluice::config {

// Finds a key that has one value or a list of values.
Result<NamedKey> find_gateway_key(std::string_view name);

// Returns the text after `edit` has changed its section `gateway`. Comments stay. Fails unless the
// result is a valid configuration.
using GatewayEdit = std::function<Status(Node& section)>;
Result<std::string> edit_gateway(std::string_view text, const std::string& file,
                                 const GatewayEdit& edit);

// Compares two texts. A change that needs no restart takes effect on reload.
Effects gateway_effects(std::string_view before, std::string_view after, const std::string& file);

}  // namespace sluice::config
