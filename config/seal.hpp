// The words of tenants[].seal, and a check of a configuration as if its tenants sealed. Any thread;
// no state; nothing throws.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "config/config.hpp"

namespace sluice::config {

std::string_view to_string(Seal value) noexcept;
std::optional<Seal> parse_seal(std::string_view word) noexcept;

// Like check(), but also reports what would not work if no tenant's seal were below `at_least`. The
// configuration in the result is that of the file.
Checked check_as_sealed(const std::string& path, Seal at_least);
Checked check_text_as_sealed(std::string_view text, const std::string& filename, Seal at_least);

}  // namespace sluice::config
