#include "dataplane/rules/program/compile.hpp"

#include <algorithm>
#include <cstdlib>
#include <map>

#include "dataplane/rules/compiled.hpp"
#include "dataplane/rules/program/measure.hpp"
#include "dataplane/rules/program/pattern.hpp"

namespace sluice::rules {
namespace {

// A joined scan must be at least this much cheaper, in percent.
constexpr std::uint32_t kWorthWhile = 10;

std::expected<std::string, Fault> serialise(const hs_database_t& database,
                                            const TenantInput& input) {
  char* bytes = nullptr;
  std::size_t length = 0;
  if (::hs_serialize_database(&database, &bytes, &length) != HS_SUCCESS) {
    return std::unexpected(Fault{input.positions.front(), "not enough memory for the rules"});
  }
  const std::unique_ptr<char, decltype(&std::free)> owner(bytes, &std::free);
  if (length > dataplane::kMaxDatabaseBytes) {
    return std::unexpected(Fault{input.positions.front(),
                                 "this and the other rules of tenant " +
                                     std::to_string(input.tenant) + " need " +
                                     std::to_string(length >> 20) + " MiB; the limit is " +
                                     std::to_string(dataplane::kMaxDatabaseBytes >> 20) + " MiB"});
  }
  return std::string(bytes, length);
}

// Measures each rule on its own, for at most two seconds in total, and returns the rule that costs
// the most.
Fault too_dear(const TenantInput& input, std::uint32_t cycles, std::uint32_t limit) {
  const TimeLimit time(2.0);
  std::size_t dearest = input.positions.front();
  std::uint32_t most = 0;
  for (std::size_t i = 0; i < input.rules.size() && !time.is_over(); ++i) {
    const TenantInput alone{.tenant = input.tenant,
                            .positions = {input.positions[i]},
                            .rules = {input.rules[i]},
                            .head_bytes = input.head_bytes};
    if (input.rules[i]->pattern.empty()) continue;
    const auto database = compile_database(alone, false);
    const std::uint32_t cost = database ? measure(input, **database, nullptr).single : 0;
    if (cost <= most) continue;
    most = cost;
    dearest = input.positions[i];
  }
  return {dearest,
          "scanning a message for the rules of tenant " + std::to_string(input.tenant) + " takes " +
              std::to_string(cycles) + " cycles; limits.rule-cycles is " + std::to_string(limit) +
              ". This rule costs the most: on its own, " + std::to_string(most) + " cycles",
          true};
}

// A rule reports only its first match, and the dataplane compares the end of that match with the
// rule's `bytes`. That suffices if the first match is also the one that ends first. A final \b or $
// can delay a report by one byte, but `at_end` then reports a match at the boundary in time.
// A pattern without a literal also gets the offset, because it stops the rule's automaton early.
bool needs_max_offset(const TenantInput& input, const link::RuleLine& rule,
                      const std::optional<Regex>& at_end) {
  return input.has_max_offsets || !has_literal(rule) ||
         !reports_in_order(at_end ? *at_end : expression_of(rule));
}

}  // namespace

std::vector<TenantInput> split_by_tenant(const link::RuleText& set) {
  std::map<std::uint16_t, TenantInput> tenants;
  for (std::size_t i = 0; i < set.rules.size(); ++i) {
    const link::RuleLine& rule = set.rules[i];
    TenantInput& input = tenants[rule.tenant];
    input.tenant = rule.tenant;
    input.positions.push_back(i);
    input.rules.push_back(&rule);
    if (!rule.pattern.empty()) input.head_bytes = std::max(input.head_bytes, rule.bytes);
  }
  std::vector<TenantInput> result;
  for (auto& [tenant, input] : tenants)
    result.push_back(std::move(input));
  return result;
}

std::expected<Database, Fault> compile_database(const TenantInput& input, bool joined) {
  std::vector<std::string> texts;
  std::vector<unsigned> ids;
  std::vector<unsigned> flags;
  std::vector<hs_expr_ext_t> limits;
  for (std::size_t i = 0; i < input.rules.size(); ++i) {
    const link::RuleLine& rule = *input.rules[i];
    if (rule.pattern.empty()) continue;
    const auto add = [&](Regex expression, unsigned long long offsets) {
      texts.push_back(std::move(expression.text));
      flags.push_back(expression.flags | (joined ? HS_FLAG_MULTILINE : HS_FLAG_SINGLEMATCH));
      ids.push_back(static_cast<unsigned>(i));
      hs_expr_ext_t& limit = limits.emplace_back();
      limit.flags = joined ? 0 : offsets;
      limit.min_offset = limit.max_offset = rule.bytes;
    };
    const bool is_shorter = rule.bytes < input.head_bytes;
    auto at_end = is_shorter && input.has_ends ? expression_at_end(rule) : std::nullopt;
    const bool is_limited = is_shorter && !joined && needs_max_offset(input, rule, at_end);
    const unsigned long long max_offset = is_limited ? HS_EXT_FLAG_MAX_OFFSET : 0;
    add(expression_of(rule), max_offset);
    if (at_end) add(std::move(*at_end), HS_EXT_FLAG_MIN_OFFSET | max_offset);
  }
  const auto count = static_cast<unsigned>(texts.size());
  std::vector<const char*> expressions;
  std::vector<const hs_expr_ext_t*> extensions;
  for (unsigned i = 0; i < count; ++i) {
    expressions.push_back(texts[i].c_str());
    extensions.push_back(&limits[i]);
  }
  hs_database_t* database = nullptr;
  hs_compile_error_t* error = nullptr;
  if (::hs_compile_ext_multi(expressions.data(), flags.data(), ids.data(), extensions.data(), count,
                             HS_MODE_BLOCK, nullptr, &database, &error) == HS_SUCCESS) {
    return Database(database);
  }
  const int at = error != nullptr ? error->expression : -1;
  std::string why = error != nullptr ? error->message : "cannot be compiled";
  ::hs_free_compile_error(error);
  const std::size_t rule = at >= 0 ? ids[static_cast<std::size_t>(at)] : 0;
  return std::unexpected(Fault{input.positions[rule], std::move(why)});
}

std::expected<TenantOutput, Fault> compile_tenant(const TenantInput& input, std::uint32_t cycles) {
  TenantOutput output;
  if (input.head_bytes == 0) return output;
  const auto single = compile_database(input, false);
  if (!single) return std::unexpected(single.error());
  const auto joined = compile_database(input, true);
  const Cost cost = measure(input, **single, joined ? joined->get() : nullptr);
  const bool join = joined && cost.joined + cost.single * kWorthWhile / 100 < cost.single;
  output.cycles = join ? cost.joined : cost.single;
  if (output.cycles > cycles) return std::unexpected(too_dear(input, output.cycles, cycles));
  auto bytes = serialise(**single, input);
  if (!bytes) return std::unexpected(bytes.error());
  output.single = std::move(*bytes);
  if (!join) return output;
  bytes = serialise(**joined, input);
  if (!bytes) return std::unexpected(bytes.error());
  output.joined = std::move(*bytes);
  return output;
}

}  // namespace sluice::rules
