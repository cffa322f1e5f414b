// Checks the content rules of a configuration: the rules in the configuration itself and in its
// rules file. Any thread; no state; nothing throws.
#pragma once

#include <string>
#include <vector>

#include "config/load/reader.hpp"

namespace sluice::config {

// A list of rules and the document that contains it as "rules".
struct RuleSource {
  const Node& document;
  const std::vector<ContentRule>& rules;
  std::string file;  // empty: the configuration itself
};

// Reads the document of a rules file (reader.cpp).
void read_rules_file(const Node& document, Report& report, std::vector<ContentRule>& rules);

// Reads a rules file. Returns the file's document, or null if the file cannot be read at all.
std::optional<Node> load_rules_file(const std::string& path, const Result<std::string>& text,
                                    const Node& configuration, Report& report,
                                    std::vector<ContentRule>& rules);
void resolve_rules(std::vector<ContentRule>& rules);

// Reports an error at a key of a rule.
void report_rule(Report& report, const RuleSource& source, std::size_t rule, const char* key,
                 std::string message);
// Finds rules that contradict themselves, each other or the configuration.
void check_rules(const std::vector<RuleSource>& sources, const Config& config, Report& report);

// The rules that a router already has, and whose faults are therefore only warnings.
struct ExistingRules {
  bool are_all = false;   // the router is starting
  std::string_view text;  // otherwise: link::write_rules() of the configuration in effect
};

// Lets sluice-rules compile each tenant's rules, and reports its faults at the rules concerned.
// `sources` as in the configuration: first its own rules, then those of the rules file. `is_start`:
// tolerates higher costs. Doubtful patterns get warnings with the key "rules".
void compile_rules(const std::vector<RuleSource>& sources, const Config& config, bool is_start,
                   const ExistingRules& existing, Report& report);

}  // namespace sluice::config
