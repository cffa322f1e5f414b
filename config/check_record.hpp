// The output of a daemon's `--check --tsv`, which other programs read instead of the text for
// people. Each line has five tab-separated fields, and readers ignore further ones. Any thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>

#include "sluice/base/text.hpp"

namespace sluice {

// The fields are views of the line or of the writer's strings.
struct CheckRecord {
  enum class Level : std::uint8_t { kPass, kNote, kWarn, kFail };
  static constexpr std::array<std::string_view, 4> kLevels = {"pass", "note", "warn", "fail"};

  Level level = Level::kPass;
  std::string_view check;
  std::string_view message;
  std::string_view remedy = {};
  std::string_view cause = {};  // a fixed word that distinguishes failures of the same check

  // Returns nullopt for other output, such as an error of the dynamic linker.
  static std::optional<CheckRecord> parse(std::string_view line) {
    const auto next = [&] { return cut(line, '\t'); };
    const auto* name = std::ranges::find(kLevels, next());
    if (name == kLevels.end()) return std::nullopt;
    return CheckRecord{static_cast<Level>(name - kLevels.begin()), next(), next(), next(), next()};
  }

  void print() const {
    std::string line(kLevels[static_cast<std::size_t>(level)]);
    for (const std::string_view field : {check, message, remedy, cause}) {
      line += '\t';
      for (const char c : field)
        line += c == '\t' || c == '\n' ? ' ' : c;
    }
    std::puts(line.c_str());
  }

  std::string message_and_remedy() const {
    return std::string(message).append(remedy.empty() ? "" : "; ").append(remedy);
  }
};

// Prints a record for each line of `text`. Any remedy follows the line's last `separator`.
inline void print_check_records(CheckRecord::Level level, std::string_view check,
                                std::string_view text, std::string_view separator = {}) {
  while (!text.empty()) {
    const std::string_view line = cut(text, '\n');
    const std::size_t end = std::min(line.rfind(separator), line.size());
    CheckRecord{level, check, line.substr(0, end),
                line.substr(std::min(end + separator.size(), line.size()))}
        .print();
  }
}

}  // namespace sluice
