#include "dataplane/rules/program/output.hpp"

#include <algorithm>

#include "dataplane/rules/compiled.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::rules {
namespace {

template <class T>
void append(std::string& to, const T& value) {
  to.append(reinterpret_cast<const char*>(&value), sizeof value);
}

dataplane::CompiledIds add_ids(const std::optional<std::vector<Id>>& ids, std::vector<Id>& all) {
  if (!ids) return {.first = 0, .count = kNoIndex};
  const auto first = static_cast<std::ptrdiff_t>(all.size());
  all.insert(all.end(), ids->begin(), ids->end());
  std::sort(all.begin() + first, all.end());
  return {.first = static_cast<std::uint32_t>(first),
          .count = static_cast<std::uint32_t>(ids->size())};
}

dataplane::CompiledRule rule_of(const link::RuleLine& rule, std::size_t position,
                                std::uint32_t head_bytes, std::vector<Id>& ids) {
  return {.position = static_cast<std::uint32_t>(position),
          .action = rule.action,
          .traffic_class = static_cast<std::uint8_t>(rule.traffic_class),
          .test = !rule.pattern.empty() ? dataplane::RuleTest::kPattern
                  : rule.unreadable     ? dataplane::RuleTest::kUnread
                                        : dataplane::RuleTest::kNone,
          .max_end = static_cast<std::uint8_t>(rule.bytes < head_bytes ? rule.bytes : 0),
          .rate = rule.rate,
          .burst = rule.burst,
          .every = rule.every,
          .from = add_ids(rule.from, ids),
          .to = add_ids(rule.to, ids),
          .address = rule.address};
}

}  // namespace

std::string pack(const std::vector<TenantInput>& inputs, const std::vector<TenantOutput>& outputs) {
  std::vector<dataplane::CompiledRule> rules;
  std::vector<Id> ids;
  for (const TenantInput& input : inputs)
    for (std::size_t i = 0; i < input.rules.size(); ++i)
      rules.push_back(rule_of(*input.rules[i], input.positions[i], input.head_bytes, ids));

  const dataplane::CompiledHeader header{.magic = dataplane::kCompiledMagic,
                                         .tenants = static_cast<std::uint32_t>(inputs.size()),
                                         .rules = static_cast<std::uint32_t>(rules.size()),
                                         .ids = ids.size()};
  std::uint64_t offset = sizeof header + inputs.size() * sizeof(dataplane::CompiledTenant) +
                         rules.size() * sizeof(dataplane::CompiledRule) + ids.size() * sizeof(Id);
  const auto place = [&](const std::string& database) {
    const dataplane::CompiledDatabase at{.offset = offset, .bytes = database.size()};
    offset += database.size();
    return at;
  };
  std::string text;
  append(text, header);
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    append(text,
           dataplane::CompiledTenant{.tenant = inputs[i].tenant,
                                     .reserved = 0,
                                     .rules = static_cast<std::uint32_t>(inputs[i].rules.size()),
                                     .head_bytes = inputs[i].head_bytes,
                                     .reserved2 = 0,
                                     .single = place(outputs[i].single),
                                     .joined = place(outputs[i].joined)});
  }
  for (const auto& rule : rules)
    append(text, rule);
  for (const Id& id : ids)
    append(text, id);
  for (const TenantOutput& output : outputs)
    text.append(output.single).append(output.joined);
  return text;
}

}  // namespace sluice::rules
