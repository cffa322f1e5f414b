// Generates the rules of prometheus-alerts.yml from the table of problems. A rule reads the
// router's verdict instead of repeating its check. table_test.cpp compares or writes the file.
#pragma once

#include <string>

namespace sluice::health {

std::string alert_rules();

}  // namespace sluice::health
