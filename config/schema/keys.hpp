// The table of keys (table.hpp) as data, for code that looks up single keys by name: commands that
// change the configuration, their help and completion, and the manual page. Constant; any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.hpp"
#include "config/schema/node.hpp"
#include "config/schema/report.hpp"

namespace sluice::config {

struct KeyInfo {
  // kValues: a list of single values; kList: a list of maps, each of which has the same keys.
  enum class Kind : std::uint8_t { kValue, kValues, kSection, kList };

  std::string_view name;
  Kind kind = Kind::kSection;
  std::string_view help;
  std::string_view details;
  std::string allowed;             // "a whole number from 4 to 64"
  std::vector<std::string> words;  // allowed words, for completion; empty: any value or a number
  std::string fallback;            // the default; empty: none
  std::string_view unit;
  bool number = false;
  bool is_text = false;  // any text of some syntax, rather than one of a few words
  bool secret = false;   // must not be shown
  bool required = false;
  Change change = Change::kBoot;
  std::string_view restart;       // the process to restart after a change; empty if it is live
  std::string_view also_restart;  // see Rule
  std::vector<KeyInfo> keys;      // of a section, or of each item (see has_items())
  // Reports what is wrong with a value; only for kValue and kValues.
  std::function<void(const Path& path, const Node& value, Report& report)> check;
  // Returns a text that is the same for all spellings of a value, or nullopt if the value is
  // invalid; only for kValue and kValues. The text can contain a secret.
  std::function<std::optional<std::string>(const Node& value)> meaning;

  bool has_keys() const noexcept { return kind == Kind::kSection || kind == Kind::kList; }
  // Whether a key path can name single items, which is also true of the entries of `allow`.
  bool has_items() const noexcept { return kind != Kind::kSection && !keys.empty(); }
  const KeyInfo* find(std::string_view key) const noexcept;  // null: it has no such key
};

// The whole document, as a section that contains all others.
const KeyInfo& all_keys();
// The same for gateway.yaml (table_gateway.hpp).
const KeyInfo& all_gateway_keys();
// Its only section, below which commands name the keys.
const KeyInfo& gateway_section();
// Returns KeyInfo::also_restart for a key of a section, such as "jobs.directory".
std::string_view also_restart_for(std::string_view key);

// Returns the known name that is most similar to the misspelt one; empty if none is similar.
std::string_view nearest_key(std::string_view name, const std::vector<std::string_view>& known);

}  // namespace sluice::config
