#include "dataplane/rules/program/leniency.hpp"

#include <string>
#include <string_view>
#include <utility>

#include "dataplane/rules/program/pattern.hpp"

namespace sluice::rules {
namespace {

// Why the rule cannot be compiled by itself; empty if it can.
std::string fault_alone(const link::RuleLine& rule) {
  if (const auto ok = check_pattern(rule); !ok) return ok.error().message();
  const auto database = compile_database(
      {.tenant = rule.tenant, .positions = {0}, .rules = {&rule}, .head_bytes = rule.bytes}, false);
  return database ? std::string() : database.error().what;
}

Fault matched_as_bytes(std::size_t position, std::string_view why) {
  if (why.ends_with('.')) why.remove_suffix(1);
  return {position, std::string(link::kDoubtful) + "as UTF-8 text it cannot be used (" +
                        std::string(why) +
                        "), so (?i), '.', classes and counts apply to bytes; simplify it, or write "
                        "(*BYTES) in front"};
}

}  // namespace

void choose_reading(link::RuleLine& rule, std::size_t position, bool is_too_slow,
                    std::vector<Fault>& doubts) {
  auto other = as_bytes(rule);
  if (!other) return;
  const std::string why =
      is_too_slow ? "the tenant's rules take too long to compile" : fault_alone(rule);
  if (why.empty() || !fault_alone(*other).empty()) return;
  rule = std::move(*other);
  doubts.push_back(matched_as_bytes(position, why));
}

std::expected<TenantOutput, Fault> compile_leniently(const TenantInput& input, std::uint32_t cycles,
                                                     std::vector<Fault>& doubts) {
  auto output = compile_tenant(input, cycles);
  if (output) return output;
  const Fault& fault = output.error();
  TenantInput plain = input;
  plain.has_ends = false;
  std::vector<link::RuleLine> others;
  others.reserve(input.rules.size());  // `plain` points into it
  std::vector<Fault> changed;
  for (std::size_t i = 0; i < input.rules.size(); ++i) {
    const link::RuleLine& rule = *input.rules[i];
    if (auto other = as_bytes(rule)) {
      plain.rules[i] = &others.emplace_back(std::move(*other));
      changed.push_back(matched_as_bytes(input.positions[i], fault.what));
    } else if (!rule.pattern.empty() && rule.bytes < input.head_bytes && expression_at_end(rule)) {
      changed.push_back(
          {input.positions[i], std::string(link::kDoubtful) +
                                   "its $ or \\b does not match where its `bytes` end (" +
                                   fault.what + ")"});
    }
  }
  if (changed.empty()) return output;
  auto before = compile_tenant(plain, cycles);
  if (!before) return output;
  if (auto dear = fault.is_cost ? compile_tenant(input, UINT32_MAX) : output) {
    doubts.push_back(
        {fault.rule, std::string(link::kDoubtful) +
                         "the rule is in use although it exceeds the limit: " + fault.what});
    return dear;
  }
  doubts.insert(doubts.end(), changed.begin(), changed.end());
  return before;
}

}  // namespace sluice::rules
