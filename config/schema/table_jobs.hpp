// The part of the table of configuration keys (config/schema/table.hpp) for durable jobs.
// Constant data; any thread.
#pragma once

#include "config/schema/table_entry.hpp"

namespace sluice::config {

inline constexpr std::tuple kJobsKeys{
    Key{"directory",
        &Jobs::directory,
        {.help = "Directory of sluice-jobs, with the file jobs.key and the SQLite database. "
                 "sluice-jobs reads this setting when it starts.",
         .change = Change::kLive,
         .syntax = &kAbsolutePath,
         .also_restart = kJobsUnit}},
    Key{"database-file",
        &Jobs::database_file,
        {.help = "File that contains the URL of a PostgreSQL database to use instead of SQLite. "
                 "sluice-jobs reads this setting when it starts.",
         .change = Change::kLive,
         .syntax = &kAbsolutePath,
         .omit_empty = true,
         .also_restart = kJobsUnit}},
    Key{"service-jobs",
        &Jobs::service_jobs,
        {.help = "Maximum number of waiting and running jobs that one service has submitted.",
         .change = Change::kLive,
         .min = 1,
         .max = 1'000'000}},
    Key{"service-mb",
        &Jobs::service_mb,
        {.help = "Maximum size of one service's stored jobs, including finished jobs.",
         .change = Change::kLive,
         .min = 1,
         .max = 16'777'216,
         .unit = "MiB"}},
    Key{"tenant-mb",
        &Jobs::tenant_mb,
        {.help = "Maximum size of one tenant's stored jobs, including finished jobs.",
         .change = Change::kLive,
         .min = 1,
         .max = 16'777'216,
         .unit = "MiB"}},
    Key{"min-free-mb",
        &Jobs::min_free_mb,
        {.help = "With SQLite, new jobs are rejected while the disk has less free space.",
         .change = Change::kLive,
         .max = 16'777'216,
         .unit = "MiB"}},
    Key{"keep-done-s",
        &Jobs::keep_done_s,
        {.help = "How long a completed or cancelled job keeps its result and its idempotency key.",
         .change = Change::kLive,
         .min = 1,
         .max = 365 * 86'400ULL,
         .unit = "s"}},
    Key{"keep-failed-s",
        &Jobs::keep_failed_s,
        {.help = "How long a failed job is kept, and can be retried.",
         .change = Change::kLive,
         .min = 1,
         .max = 365 * 86'400ULL,
         .unit = "s"}},
};

}  // namespace sluice::config
