// Describes settings in roff, for the man pages that the build generates. Each setting gets its
// help, allowed values and default from the schema. Any thread.
#pragma once

#include <string>

#include "config/schema/keys.hpp"

namespace sluice::config {

// Returns a subsection for each section of the document, with a paragraph for each key.
std::string man_settings(const KeyInfo& document);

}  // namespace sluice::config
