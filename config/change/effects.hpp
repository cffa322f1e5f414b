// Everything that a change of the router's configuration does: the edited settings, the defaults
// that follow them, and consequences that no setting shows. Reads no files. Any thread; no state.
#pragma once

#include <string>
#include <string_view>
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

// Converts the result of show_json() to a valid configuration text. It has placeholders for secret
// keys, and lacks the agents and peers that commands have added.
Result<std::string> loadable_settings(std::string_view shown_json);

// Whether every commit repeats this warning. The others are shown only when they are new.
bool is_shown_at_commit(const Diagnostic& warning);

// Returns a note for each new tenant that does not encrypt although another tenant does.
std::vector<std::string> plaintext_tenant_notes(const Config& before, const Config& after);

}  // namespace sluice::config
