// What a commit, a rollback, an apply or its dry run has changed or would change, as text and as
// JSON. One thread; no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/change/candidate.hpp"
#include "config/change/effects.hpp"
#include "configuration.pb.h"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"

namespace sluice::cli {

// Whether the text only names the changed keys, or has a table of their old and new values.
enum class Detail : std::uint8_t { kKeys, kValues };

struct CommitReport {
  api::CommitConfigReply reply;
  std::optional<config::Effects> effects;
  Detail detail = Detail::kKeys;
  bool changed = false;  // the file or the running router
  bool is_running = true;
  bool is_dry_run = false;
  std::vector<std::string> file_effects = {};  // sentences; the JSON has them among the notes
};

// Returns what is known before the candidate is committed. If the file has been edited since the
// router loaded it, the candidate is compared with the settings in effect.
CommitReport expected_report(Context& c, const ThisRouter& router,
                             const config::Candidate& candidate, Detail detail);

void print_report(Context& c, CommitReport report);

}  // namespace sluice::cli
