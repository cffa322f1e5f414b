// Keeps the generated part of a committed file, such as a table of the manual, equal to what the
// code produces. Call it on the thread of a GoogleTest case.
#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>

#include "tests/support/source_tree.hpp"

namespace sluice::test {

// The part starts after the line that has the command which regenerates it with the test
// `test_name`. It ends before `until`, or with the file. SLUICE_UPDATE_GOLDEN=1 writes the part.
inline void expect_generated(std::string_view file, std::string_view test_name,
                             const std::string& part, std::string_view until = {}) {
  const std::string command = "SLUICE_UPDATE_GOLDEN=1 scripts/test " + std::string(test_name);
  std::ostringstream content;
  content << std::ifstream(source_path(file)).rdbuf();
  const std::string text = content.str();
  const std::size_t begin = text.find('\n', text.find(command));
  ASSERT_NE(begin, std::string::npos) << file << " lacks a line with " << command;
  const std::size_t end = until.empty() ? text.size() : text.find(until, begin);
  ASSERT_NE(end, std::string::npos) << file << " lacks the end of the generated part: " << until;
  const std::string expected = text.substr(0, begin + 1) + part + text.substr(end);
  if (text == expected) return;
  ASSERT_NE(std::getenv("SLUICE_UPDATE_GOLDEN"), nullptr)
      << file << " is out of date. Run: " << command;
  ASSERT_TRUE(std::ofstream(source_path(file)) << expected << std::flush)
      << "cannot write " << file;
}

}  // namespace sluice::test
