// Decides the workers of a configuration that setup writes: their cores, the ports that they serve,
// and whether they poll. Only reads. One thread.
#pragma once

#include <map>
#include <string>

#include "config/config.hpp"
#include "controlplane/cli/setup/wishes.hpp"

namespace sluice::cli::setup {

struct WorkerPlan {
  config::CoreSet cores;
  std::map<std::string, config::CoreSet> of_port;  // only for ports that do not use all workers
  bool polls = false;
  Words notes;  // about choices that the user should check
};

// `old` is the configuration that is being replaced, or null.
WorkerPlan plan_workers(const System& system, const Cards& cards, const Wishes& wishes,
                        const config::Config* old);

}  // namespace sluice::cli::setup
