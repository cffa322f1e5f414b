#include "tests/golden/hostile_rules.hpp"

#include <fmt/format.h>

#include <array>
#include <string_view>

#include "tests/golden/traffic.hpp"
#include "tests/unit/dataplane/rules/compiled_rules.hpp"

namespace sluice::golden {
namespace {

using dataplane::RuleSet;
using link::RuleAction;

constexpr std::array<std::string_view, 7> kWords = {"discard", "tally",  "urgent", "chatty",
                                                    "forward", "mirror", "regex42"};

link::RuleText all_rules() {
  link::RuleText text;
  for (const std::uint16_t tenant : {kTenant, kFriendTenant}) {
    const auto add = [&](link::RuleLine rule) {
      rule.tenant = tenant;
      rule.literal = !rule.pattern.empty() && rule.pattern.find('[') == std::string::npos;
      text.rules.push_back(std::move(rule));
    };
    add({.name = "drop", .pattern = "discard"});
    add({.name = "count", .pattern = "tally", .action = RuleAction::kCount});
    add({.name = "class", .pattern = "urgent", .action = RuleAction::kClass, .traffic_class = 5});
    add({.name = "limit",
         .pattern = "chatty",
         .action = RuleAction::kLimit,
         .rate = 10'000,
         .burst = 100});
    add({.name = "steer",
         .pattern = "forward",
         .action = RuleAction::kSteer,
         .address = Traffic::capability(0)});
    add({.name = "mirror",
         .pattern = "mirror",
         .action = RuleAction::kMirror,
         .address = Traffic::capability(1)});
    add({.name = "expression", .pattern = "reg[a-z]+[0-9]+", .action = RuleAction::kCount});
    add({.name = "sender",
         .from = {{World::agent_id(Traffic::agents()[1]), World::agent_id(Traffic::agents()[1])}}});
  }
  return text;
}

}  // namespace

HostileRules::HostileRules()
    : ready_(dataplane::load_rules(dataplane::compile(all_rules())).value()),
      loading_(std::move(*RuleSet::join(
          std::array{RuleSet::Part{.tenant = kTenant}, RuleSet::Part{.tenant = kFriendTenant}},
          kMaxWorkers))) {}

std::uint64_t HostileRules::copies() const {
  std::uint64_t copies = 0;
  const RuleSet& set = ready_.set();
  for (std::size_t i = 0; i < set.rules().size(); ++i)
    if (set.rules()[i].is.action == RuleAction::kMirror)
      copies += set.worker(0).matches[i].messages;
  return copies;
}

void HostileRules::report() const {
  const RuleSet& set = ready_.set();
  const auto texts = all_rules().rules;
  for (std::size_t tenant = 0; tenant < set.tenants().size(); ++tenant)
    fmt::print("  tenant {}: {} messages scanned\n", set.tenants()[tenant].tenant,
               set.worker(0).scans[tenant].messages);
  for (std::size_t i = 0; i < set.rules().size(); ++i)
    fmt::print("  rule {:<17} {}\n", texts[i].name, set.worker(0).matches[i].messages);
}

void HostileRules::put_word(Bytes& payload, std::uint64_t random) {
  const std::string_view word = kWords[random % kWords.size()];
  const auto at = static_cast<std::ptrdiff_t>((random >> 8) % (payload.size() + 1));
  payload.insert(payload.begin() + at, word.begin(), word.end());
}

}  // namespace sluice::golden
