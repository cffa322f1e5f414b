// Describes, for `sluice status` and `sluice rule list`, a tenant whose configured content rules
// are not in use. Plain values; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sluice/link/tenant_rules.hpp"

namespace sluice::controlplane {

struct PendingTenant {
  std::uint16_t tenant = 0;
  link::RulesEffect effect = link::RulesEffect::kUnknown;
  std::string failure;  // why its rules are not in use; empty: they are still being compiled
};

struct EffectWords {
  std::string_view label;  // part of the API
  std::string_view text;
};

constexpr EffectWords words_for(link::RulesEffect effect) noexcept {
  switch (effect) {
    case link::RulesEffect::kPrevious:
      return {"previous rules", "its previous rules still apply"};
    case link::RulesEffect::kUnchecked:
      return {"unchecked", "its messages are forwarded without rules"};
    case link::RulesEffect::kRejected:
      return {"rejected", "all its messages are rejected"};
    default:
      return {"unknown",
              "its previous rules apply if the dataplane has any; otherwise its messages are "
              "forwarded without rules"};
  }
}

inline std::string describe(const PendingTenant& pending) {
  return "tenant " + std::to_string(pending.tenant) + ": " +
         (pending.failure.empty() ? "its rules are being compiled" : pending.failure) + "; " +
         std::string(words_for(pending.effect).text);
}

}  // namespace sluice::controlplane
