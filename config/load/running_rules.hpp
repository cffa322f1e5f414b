// Checks a configuration for a router that must keep serving its other tenants if the rules of one
// tenant cannot be compiled. Faults of rules that are not being changed are only warnings, and the
// dataplane decides what happens to that tenant's messages. Any thread; no state.
#pragma once

#include <string>
#include <string_view>

#include "config/config.hpp"

namespace sluice::config {

// Like check() with Files::kStart, but no pattern prevents the start.
Checked check_for_start(const std::string& path);

// Like check() and check_text() with Files::kRead. `running_rules`: link::write_rules() of the
// configuration in effect.
Checked check_change(const std::string& path, std::string_view running_rules);
Checked check_changed_text(std::string_view text, const std::string& filename,
                           std::string_view running_rules);

}  // namespace sluice::config
