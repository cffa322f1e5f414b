#include "config/load/rules.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>

#include "config/load/rule_lines.hpp"
#include "config/load/shorthand.hpp"
#include "config/os/rule_program.hpp"
#include "config/schema/value.hpp"
#include "config/schema/yaml_hints.hpp"
#include "sluice/link/tenant_rules.hpp"

namespace sluice::config {
namespace {

class RuleChecks {
 public:
  RuleChecks(const Config& config, Report& report) : report_(report) {
    for (const Tenant& tenant : config.tenants)
      tenants_.insert(tenant.id);
  }

  void check(const RuleSource& source) {
    source_ = &source;
    for (rule_ = 0; rule_ < source.rules.size(); ++rule_) {
      const ContentRule& rule = source.rules[rule_];
      if (rule.name.empty() || rule.tenant == 0) continue;  // already reported
      check_names(rule);
      check_pattern(rule);
      if (given("action")) check_action(rule);
    }
  }

 private:
  bool given(const char* key) const { return is_given(source_->document, {"rules", rule_, key}); }
  void wrong(const char* key, std::string message) {
    report_rule(report_, *source_, rule_, key, std::move(message));
  }

  void check_names(const ContentRule& rule) {
    if (!names_.insert(rule.name).second) {
      wrong("name", fmt::format("{} is already the name of another rule", cited(rule.name)));
    }
    if (!tenants_.contains(rule.tenant)) {
      wrong("tenant",
            fmt::format("{} is not a configured tenant; define it in tenants", rule.tenant));
    }
    if (++count_ == link::kMaxRules + 1) {
      wrong("name", fmt::format("a router can have at most {} rules", link::kMaxRules));
    }
    if (++rules_of_[rule.tenant] == link::kMaxRulesPerTenant + 1) {
      wrong("tenant",
            fmt::format("{} has more than {} rules", rule.tenant, link::kMaxRulesPerTenant));
    }
  }

  void check_pattern(const ContentRule& rule) {
    const bool match = given("match");
    const bool literal = given("literal");
    if (match && literal) wrong("literal", "cannot be combined with match; remove one of them");
    if (rule.unreadable && (match || literal)) {
      wrong("unreadable", "cannot be combined with match or literal; write two rules");
    }
    if (!match && !literal && !rule.unreadable && rule.from.empty() && rule.to.empty()) {
      wrong("match", "is missing; a rule needs match, literal, unreadable, from or to");
    }
    if (literal && rule.literal.size() > rule.bytes) {
      wrong("bytes",
            fmt::format("is {}, but the literal has {} bytes", rule.bytes, rule.literal.size()));
    }
  }

  // Reports a key that has no effect with the rule's action, or that the action requires and that
  // is missing. `uses`: whether the action uses this key.
  void check_key(const ContentRule& rule, const char* key, bool uses, bool needs) {
    if (given(key) && !uses) {
      wrong(key, fmt::format("has no effect with action '{}'; remove it", to_string(rule.action)));
    } else if (!given(key) && uses && needs) {
      wrong(key, fmt::format("is missing; action '{}' requires it", to_string(rule.action)));
    }
  }

  void check_action(const ContentRule& rule) {
    using enum RuleAction;
    check_key(rule, "class", rule.action == kClass, true);
    check_key(rule, "rate", rule.action == kLimit, true);
    check_key(rule, "burst", rule.action == kLimit, false);
    check_key(rule, "address", rule.action == kSteer || rule.action == kMirror, true);
    check_key(rule, "every", rule.action == kMirror, false);
    if (rule.action == kLimit && given("rate") && rule.rate == 0) {
      wrong("rate", "must be at least 1; to reject all such messages, use action 'drop'");
    }
  }

  std::set<std::uint16_t> tenants_;
  Report& report_;
  const RuleSource* source_ = nullptr;
  std::size_t rule_ = 0;
  std::size_t count_ = 0;  // rules of all sources
  std::set<std::string> names_;
  std::map<std::uint16_t, std::size_t> rules_of_;  // number of rules, by tenant
};

// Existing rules only yield warnings, so they may not delay a start or another tenant's change for
// longer than this.
constexpr std::chrono::seconds kTimeForExistingRules{2};

void report_fault(const std::vector<RuleSource>& sources, const Config& config,
                  const RuleFault& fault, bool is_existing, Report& report) {
  const bool in_file = fault.rule >= config.rules.size() && sources.size() > 1;
  const std::size_t at = in_file ? fault.rule - config.rules.size() : fault.rule;
  const ContentRule& rule = *rule_at(config, fault.rule);
  // Earlier releases accepted a doubtful pattern, so only `sluice rule check` refuses it.
  if (is_existing || fault.what.starts_with(link::kDoubtful)) {
    report.warn({}, "rules", fmt::format("{}: {}", cited(rule.name), fault.what));
  } else {
    report_rule(report, sources[in_file ? 1 : 0], at, rule.match.empty() ? "literal" : "match",
                fault.what);
  }
}

}  // namespace

std::optional<Node> load_rules_file(const std::string& path, const Result<std::string>& text,
                                    const Node& configuration, Report& report,
                                    std::vector<ContentRule>& rules) {
  if (!text) {
    report.add_in(path, {}, text.error().message());
    return std::nullopt;
  }
  Report own(path);
  auto document = parse_yaml(*text, own);
  if (document) {
    expand_shorthand(document->is_list() ? *all_keys().find("rules") : all_keys(), *document,
                     configuration);
    read_rules_file(*document, own, rules);
  }
  resolve_rules(rules);
  report_foreign_blank(*text, own);
  Checked found;
  own.finish(found);
  for (const Diagnostic& one : found.diagnostics) {
    report.add_in(path, {one.line, one.column},
                  one.key.empty() ? one.message : one.key + ": " + one.message);
  }
  for (const Diagnostic& one : found.warnings)
    report.warn({}, std::string(), to_string(one));
  return document;
}

void resolve_rules(std::vector<ContentRule>& rules) {
  for (ContentRule& rule : rules) {
    if (rule.rate != 0 && rule.burst == 0) rule.burst = std::max(1U, rule.rate / 10);
  }
}

void report_rule(Report& report, const RuleSource& source, std::size_t rule, const char* key,
                 std::string message) {
  const Steps where{"rules", rule, key};
  const Mark mark = mark_of(source.document, where);
  if (source.file.empty()) return report.add(mark, text_of(where), std::move(message));
  report.add_in(source.file, mark, text_of(where) + ": " + message);
}

void check_rules(const std::vector<RuleSource>& sources, const Config& config, Report& report) {
  RuleChecks checks(config, report);
  for (const RuleSource& source : sources)
    checks.check(source);
}

void compile_rules(const std::vector<RuleSource>& sources, const Config& config, bool is_start,
                   const ExistingRules& existing, Report& report) {
  using Clock = std::chrono::steady_clock;
  link::RuleText lines = rule_lines(config);
  if (is_start) lines.cycles *= link::kRuleCycleTolerance;
  const std::string text = link::write_rules(lines);
  const Steps where{"rules"};
  const Mark mark = mark_of(sources[0].document, where);
  if (text.size() > link::kMaxRuleTextBytes)
    return report.add(mark, text_of(where), "the rules list too many agents; use wildcards");
  const auto tenants = link::split_rules(text).value_or(link::RulesByTenant());
  auto before = link::split_rules(existing.text).value_or(link::RulesByTenant());
  Clock::duration time_left = kTimeForExistingRules;
  std::string unchecked;
  for (const auto& [tenant, own] : tenants) {
    const bool is_existing = existing.are_all || before[tenant].text == own.text;
    if (is_existing && time_left <= Clock::duration::zero()) continue;
    const auto begin = Clock::now();
    const auto program = is_existing ? RuleProgram({}, kTimeForExistingRules) : RuleProgram();
    const auto outcome = program.run(RuleTask::kCheck, own.text);
    if (is_existing) time_left -= Clock::now() - begin;
    if (!outcome) {
      if (!is_existing || outcome.error().code() != ErrorCode::kTimeout)
        unchecked = outcome.error().message();
      continue;
    }
    for (RuleFault fault : outcome->faults) {
      fault.rule = own.positions[std::min(fault.rule, own.positions.size() - 1)];
      report_fault(sources, config, fault, is_existing, report);
    }
  }
  if (!unchecked.empty())
    report.warn(mark, text_of(where), "the patterns were not checked: " + unchecked);
}

}  // namespace sluice::config
