// The keys of the list `capabilities`, as part of the table in table.hpp. They are constant data,
// which any thread may read.
#pragma once

#include <tuple>

#include "config/schema/table_entry.hpp"

namespace sluice::config {

inline constexpr std::tuple kCapabilityKeys{
    Key{"address",
        &Capability::address,
        {.help = "Capability name, pattern (translate/*) or expression (translate/* and gpu and "
                 "not beta) that messages are addressed to.",
         .change = Change::kLive,
         .syntax = &kCapabilityAddress,
         .required = true}},
    Key{"tenant",
        &Capability::tenant,
        {.help = "Id of the tenant to whose messages this entry applies.",
         .change = Change::kLive,
         .min = 1,
         .max = 65535,
         .word = "all"}},
    Key{"policy",
        &Capability::policy,
        {.help =
             "How the replica that gets a message is chosen. turn: round robin; hash: "
             "the same replica for all messages with the same routing key; least: the less busy "
             "of two replicas; range: each replica serves part of the range of routing keys.",
         .change = Change::kLive}},
    Key{"prefer",
        &Capability::prefer,
        {.help = "Replicas that are preferred as long as one of them is reachable. local: replicas "
                 "at this router; zone: replicas at routers with the same cluster.zone.",
         .change = Change::kLive,
         .max_items = 2}},
    Key{"drain-s",
        &Capability::drain_s,
        {.help = "With policy 'hash' or 'range', how long an agent that is being drained continues "
                 "to get messages with its routing keys.",
         .change = Change::kLive,
         .max = 86'400,
         .unit = "s"}},
    Key{"error-percent",
        &Capability::error_percent,
        {.help = "Error rate at which the service or one of its replicas becomes unhealthy. It "
                 "recovers below half of this rate. 0: errors and hangs are ignored.",
         .change = Change::kLive,
         .max = 100}},
    Key{"slow-factor",
        &Capability::slow_factor,
        {.help = "How many times slower than the other replicas a replica must be to degrade the "
                 "service. 0: latency is ignored; 1 acts as 2.",
         .change = Change::kLive,
         .max = 1000}},
    Key{"circuit-breaker",
        &Capability::circuit_breaker,
        {.help = "Takes a replica of this router out of rotation for a growing time if its error "
                 "rate reaches error-percent and is far above that of the healthy replicas.",
         .change = Change::kLive}},
};

}  // namespace sluice::config
