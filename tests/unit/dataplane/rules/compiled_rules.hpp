// Compiles rules in the test's own process, without sluice-rules and its limits, and loads the
// result as the dataplane does.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "dataplane/rules/program/compile.hpp"
#include "dataplane/rules/program/output.hpp"
#include "dataplane/rules/rule_set.hpp"

namespace sluice::dataplane {

inline std::string compile(const link::RuleText& text, bool keep_joined = true,
                           bool has_max_offsets = false) {
  auto inputs = rules::split_by_tenant(text);
  std::vector<rules::TenantOutput> outputs;
  for (auto& input : inputs) {
    input.has_max_offsets = has_max_offsets;
    auto output = rules::compile_tenant(input, UINT32_MAX);
    if (!output) ADD_FAILURE() << output.error().what;
    outputs.push_back(output ? std::move(*output) : rules::TenantOutput{});
    if (!keep_joined) outputs.back().joined.clear();
  }
  return rules::pack(inputs, outputs);
}

inline Result<std::unique_ptr<const RuleSet>> load_rules(const std::string& compiled,
                                                         unsigned workers = 1,
                                                         const NameMatches* names = nullptr) {
  const auto* bytes = reinterpret_cast<const std::uint8_t*>(compiled.data());
  return RuleSet::create({bytes, compiled.size()}, workers, names);
}

}  // namespace sluice::dataplane
