// Keys and values on the command line, for the router's and the gateway's settings alike: the two
// forms of an assignment, and completion. Any thread; no state.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/change/named_key.hpp"
#include "controlplane/cli/shell/parse.hpp"

namespace sluice::cli {

using config::NamedKey;

struct Assignment {
  std::string key;
  std::vector<std::string> words;
  bool is_joined = false;  // written as KEY=VALUE
};
// Reads the arguments KEY and VALUE as either "KEY VALUE..." or "KEY=VALUE...".
Result<std::vector<Assignment>> assignments_of(const Invocation& args);

// The possible completions of `text`, each with the text itself.
std::vector<std::string> complete_key(std::string_view text, const config::Node& document,
                                      const config::KeyInfo& root = config::all_keys());
std::vector<std::string> complete_value(const NamedKey& key, std::string_view text);
// `before` contains the previous arguments of `sluice gateway VERB`.
std::vector<std::string> complete_gateway(std::string_view verb,
                                          std::span<const std::string> before,
                                          std::string_view text);

}  // namespace sluice::cli
