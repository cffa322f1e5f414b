// Removes secrets from the texts of a report. In doubt, a text loses a word too many. Any thread;
// no state.
#pragma once

#include <string>
#include <string_view>

namespace sluice::cli::reporting {

// Replaces by *** whatever looks like a tenant's key, a token, a pass, a key of the cluster or a
// join token.
std::string without_secrets(std::string_view text);

// A configuration for others to read. A valid one is shown as it is in effect, without keys and
// without the texts that content rules look for. Of an invalid one, which may have a secret
// anywhere, only the places of its errors are shown.
std::string configuration_to_send(const std::string& file);

}  // namespace sluice::cli::reporting
