// Explains the labels of a load test's page to a reader who is new to load testing. Any thread; no
// state.
#pragma once

#include <string_view>

#include "dataplane/loadtest/report.hpp"

namespace sluice::loadtest {

// Returns the terms that this text uses, each with its explanation.
Facts terms_in(std::string_view text);

}  // namespace sluice::loadtest
