// Reads a table in tests/golden/gateway, which the tests of the SDKs share. A dash stands for an
// empty cell. Any thread.
#pragma once

#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "tests/support/source_tree.hpp"

namespace sluice::gateway::toy {

inline std::vector<std::vector<std::string>> rows_of(const std::string& name) {
  std::ifstream file(test::source_path("tests/golden/gateway/" + name));
  std::vector<std::vector<std::string>> rows;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    std::istringstream cells(line);
    rows.emplace_back();
    for (std::string cell; std::getline(cells, cell, '\t');)
      rows.back().push_back(cell == "-" ? "" : cell);
  }
  return rows;
}

}  // namespace sluice::gateway::toy
