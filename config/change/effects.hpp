// Everything that a change of the router's configuration does: the edited settings, the defaults
// that follow them, and consequences that no setting shows. Reads no files. Any thread; no state.
#pragma once

#include <string>
#include <vector>

#include "config/change/shown_changes.hpp"
#include "config/config.hpp"

namespace sluice::config {

struct Effects {
  std::vector<ShownChange> changes;
  std::vector<ShownChange> indirect = {};
  std::vector<std::string> notes = {};
};

// Compares two texts of `file`. Unless both are valid configurations, only `changes` is filled.
Result<Effects> effects_of(const std::string& before, const std::string& after,
                           const std::string& file);

// Returns a note for each new tenant that does not encrypt although another tenant does.
std::vector<std::string> plaintext_tenant_notes(const Config& before, const Config& after);

}  // namespace sluice::config
