// Implements `sluice-gateway --check-token`, which checks the token on standard input against the
// settings and the issuer's keys as a gateway would, and prints each check, the user and the
// grants.
#pragma once

#include <string>

#include "sluice/base/result.hpp"

namespace sluice::gateway {

// Returns whether the token is accepted and has a grant, and the users' pass has not expired.
// `file` is the gateway's configuration file.
Result<bool> check_token(const std::string& file);

}  // namespace sluice::gateway
