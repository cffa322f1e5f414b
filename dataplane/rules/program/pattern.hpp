// Checks single patterns, so that each fault is reported with its rule and place, and translates
// them for Hyperscan. A pattern with a character beyond ASCII is matched against UTF-8 text, any
// other against bytes. Any thread; no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "sluice/base/result.hpp"
#include "sluice/link/rule_text.hpp"

namespace sluice::rules {

struct Regex {
  std::string text;
  unsigned flags = 0;  // of Hyperscan
};

// Returns the regular expression for a rule with a pattern.
Regex expression_of(const link::RuleLine& rule);

// Returns the rule with a pattern about bytes; nullopt if it is one already, or asks for text.
std::optional<link::RuleLine> as_bytes(const link::RuleLine& rule);

// Hyperscan sees as many bytes as the longest rule of the tenant needs, so for a shorter rule, $
// and \b do not hold where its own bytes end. Returns what must match if it ends exactly there;
// nullopt if the pattern needs no such second expression.
std::optional<Regex> expression_at_end(const link::RuleLine& rule);

// Whether Hyperscan reports the matches of the expression in the order of their ends.
bool reports_in_order(const Regex& expression);

// Estimates whether every match contains three fixed bytes. Hyperscan searches for the literals of
// all patterns at once, and runs the rest of a pattern only where it finds one.
bool has_literal(const link::RuleLine& rule);

// Refuses patterns that cannot be used: expressions that Hyperscan does not support, matches of
// less than three bytes, and constructs that would find less in joined payloads than in single ones
// (dataplane/rules/scan.hpp). Errors name the place in the pattern.
Status check_pattern(const link::RuleLine& rule);

// Refuses a pattern that has passed check_pattern(), but would not do what its author expects.
// `head_bytes`: how much the longest rule of the tenant looks at. See link::kDoubtful.
Status check_meaning(const link::RuleLine& rule, std::uint32_t head_bytes);

}  // namespace sluice::rules
