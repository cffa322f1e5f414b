// The keys of tenants, as part of the table in table.hpp: their secrets, names and limits. Constant
// data; any thread.
#pragma once

#include <tuple>

#include "config/schema/table_entry.hpp"

namespace sluice::config {

inline constexpr std::tuple kTenantKeys{
    Key{"id",
        &Tenant::id,
        {.help = "Number that identifies the tenant in messages; must be unique.",
         .change = Change::kLive,
         .min = 1,
         .max = 65535,
         .required = true}},
    Key{"name",
        &Tenant::name,
        {.help = "Name of the tenant; must be unique.",
         .change = Change::kLive,
         .syntax = &kPlainName,
         .required = true}},
    Key{"token-key",
        &Tenant::token_key,
        {.help = "Secret key from which the tokens of the tenant's agents are derived; agents "
                 "register with these tokens.",
         .change = Change::kLive,
         .secret = true,
         .omit_empty = true}},
    Key{"token-key-file",
        &Tenant::token_key_file,
        {.help = "File that contains the key in the same format, as an alternative to token-key. "
                 "The router warns if other users can read the file.",
         .change = Change::kLive,
         .syntax = &kAnyPath,
         .omit_empty = true}},
    Key{"previous-token-key",
        &Tenant::previous_token_key,
        {.help = "A second key, for key rotation: its tokens and passes are accepted, but none are "
                 "issued with it. When a key is removed, its leases are terminated immediately.",
         .change = Change::kLive,
         .secret = true,
         .omit_empty = true}},
    Key{"previous-token-key-file",
        &Tenant::previous_token_key_file,
        {.help = "File that contains the second key, as an alternative to previous-token-key.",
         .change = Change::kLive,
         .syntax = &kAnyPath,
         .omit_empty = true}},
    Key{"tokens",
        &Tenant::tokens,
        {.help = "Whether agents may register with tokens, which never expire and may offer any "
                 "capability. false: only with passes.",
         .change = Change::kLive}},
    Key{"seal",
        &Tenant::seal,
        {.help = "End-to-end encryption and authentication of calls between agents with passes. "
                 "offered: calls are encrypted if both agents support it, and are plaintext "
                 "otherwise. required: agents that cannot encrypt are rejected. Change it by one "
                 "step at a time, on all routers.",
         .change = Change::kLive}},
    Key{"seal-readable",
        &Tenant::seal_readable,
        {.help = "Payloads are authenticated but not encrypted, so that the patterns of "
                 "content rules can read them. With 'seal: offered', such a rule implies this.",
         .change = Change::kLive}},
    Key{"jobs",
        &Tenant::jobs,
        {.help =
             "Enables durable jobs. This allows sluice-jobs to call as any service of the tenant, "
             "and reserves the names below sluice/jobs. It needs 'seal: offered' or 'required'.",
         .change = Change::kLive}},
    Key{"allow",
        &Tenant::allow,
        {.help =
             "Other tenants whose agents this tenant may address. With {tenant: 2, capabilities: "
             "['translate/**']}, their agents are replicas only of these capabilities; with a "
             "plain number, of all. The tenant's own replicas always come first.",
         .change = Change::kLive,
         .min = 1,
         .max = 65535}},
    Key{"rate",
        &Tenant::rate,
        {.help =
             "Rate limit for all messages of the tenant that arrive at this router; 0: no limit.",
         .change = Change::kLive,
         .max = 1'000'000'000,
         .unit = "messages/s"}},
    Key{"burst",
        &Tenant::burst,
        {.help = "Number of messages that the tenant may send in a burst above the rate.",
         .change = Change::kLive,
         .max = 100'000'000,
         .unit = "messages",
         .fallback = "a tenth of rate, at least 64; 0 without a rate"}},
    Key{"dead-letters",
        &Tenant::dead_letters,
        {.help = "Number of undelivered messages that the router keeps, so that they can be sent "
                 "again; new ones replace the oldest. 0: none.",
         .change = Change::kLive,
         .max = 1'000'000,
         .unit = "messages"}},
    Key{"dead-letters-mb",
        &Tenant::dead_letters_mb,
        {.help = "Maximum size of the undelivered messages that the router keeps for the tenant, "
                 "in memory and on disk.",
         .change = Change::kLive,
         .min = 1,
         .max = 4096,
         .unit = "MiB"}},
    Key{"agents",
        &Tenant::agents,
        {.help = "Maximum number of agents of the tenant at this router. With a limit, the tenant "
                 "also cannot use the other tenants' share of dataplane.members and "
                 "dataplane.adjacencies. 0: only store.agents limits it.",
         .change = Change::kLive,
         .max = 1'000'000'000}},
    Key{"names",
        &Tenant::names,
        {.help = "Agent names that are reserved for this tenant. Its agents may register only "
                 "these names. If any tenant reserves names, no agent can register without a name.",
         .change = Change::kLive,
         .syntax = &kAgentPattern,
         .max_items = 256}},
    Key{"addresses",
        &Tenant::addresses,
        {.help =
             "Maximum number of patterns and expressions that agents and commands of the tenant "
             "may use as addresses at the same time.",
         .change = Change::kLive,
         .max = 1'000'000}},
    Key{"selectors",
        &Tenant::selectors,
        {.help = "Maximum total number of selectors of the tenant's agents on this router; each "
                 "selector takes about 25 bytes of memory.",
         .change = Change::kLive,
         .max = 1'000'000'000}},
};

}  // namespace sluice::config
