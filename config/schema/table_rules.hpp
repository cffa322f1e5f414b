// The part of the table of configuration keys (config/schema/table.hpp) for content rules. Constant
// data; any thread.
#pragma once

#include "config/schema/table_entry.hpp"

namespace sluice::config {

inline constexpr std::tuple kRuleKeys{
    Key{"name",
        &ContentRule::name,
        {.help = "Name of the rule; must be unique.",
         .change = Change::kLive,
         .syntax = &kPlainName,
         .required = true}},
    Key{"tenant",
        &ContentRule::tenant,
        {.help = "Tenant to whose messages the rule applies.",
         .change = Change::kLive,
         .min = 1,
         .max = 65535,
         .required = true}},
    Key{"match",
        &ContentRule::match,
        {.help = "Regular expression (PCRE, without back references and assertions) that the "
                 "beginning of the payload must contain.",
         .change = Change::kLive,
         .syntax = &kRulePattern,
         .omit_empty = true}},
    Key{"literal",
        &ContentRule::literal,
        {.help = "Text that the beginning of the payload must contain; an alternative to match.",
         .change = Change::kLive,
         .syntax = &kRulePattern,
         .omit_empty = true}},
    Key{"unreadable",
        &ContentRule::unreadable,
        {.help = "The rule applies to messages whose payload is compressed or encrypted, in which "
                 "no pattern finds anything; an alternative to match.",
         .change = Change::kLive}},
    Key{"bytes",
        &ContentRule::bytes,
        {.help = "How much of the payload the rule examines, from its start.",
         .change = Change::kLive,
         .min = link::kMinMatchBytes,
         .max = link::kMaxScannedBytes,
         .unit = "bytes"}},
    Key{"from",
        &ContentRule::from,
        {.help = "The rule applies to messages from these agents; empty: all agents of the tenant.",
         .change = Change::kLive,
         .syntax = &kRuleSender}},
    Key{"to",
        &ContentRule::to,
        {.help = "The rule applies to messages to these agents and capabilities; empty: all.",
         .change = Change::kLive,
         .syntax = &kRuleDestination}},
    Key{"action",
        &ContentRule::action,
        {.help = "What happens to a message that matches. drop: it is rejected; count: it is "
                 "counted and delivered as usual; class: it gets another traffic class; limit: it "
                 "is rejected if matching messages exceed a rate; steer: it is sent to a "
                 "capability instead; mirror: a copy is sent to a capability.",
         .change = Change::kLive,
         .required = true}},
    Key{"class",
        &ContentRule::traffic_class,
        {.help = "With action 'class': the traffic class; 7 is the highest.",
         .change = Change::kLive,
         .max = 7}},
    Key{"rate",
        &ContentRule::rate,
        {.help = "With action 'limit': maximum rate of all matching messages together.",
         .change = Change::kLive,
         .max = 1'000'000'000,
         .unit = "messages/s"}},
    Key{"burst",
        &ContentRule::burst,
        {.help =
             "With action 'limit': number of messages that may arrive in a burst above the rate.",
         .change = Change::kLive,
         .max = 100'000'000,
         .unit = "messages",
         .fallback = "a tenth of rate, at least 1"}},
    Key{"address",
        &ContentRule::address,
        {.help =
             "With action 'steer' or 'mirror': the capability that gets the message or the copy.",
         .change = Change::kLive,
         .syntax = &kCapabilityName,
         .omit_empty = true}},
    Key{"every",
        &ContentRule::every,
        {.help = "With action 'mirror': copy one out of this many matching messages.",
         .change = Change::kLive,
         .min = 1,
         .max = 1'000'000}},
};

// The file that rules-file names.
struct RulesFile {
  std::vector<ContentRule> rules;
};
inline constexpr std::tuple kRulesFileKeys{
    List{"rules", &RulesFile::rules, kRuleKeys, "Additional content rules.", Change::kLive, {}},
};

}  // namespace sluice::config
