// Decides what a configuration needs from the machine, and refuses what would cut the machine off
// or could not work. Only reads. One thread.
#pragma once

#include "config/config.hpp"
#include "controlplane/cli/setup/wishes.hpp"

namespace sluice::cli::setup {

struct Needs {
  config::Taken taken;           // without the huge pages
  bool has_cards = false;        // that DPDK drives itself
  bool waits_for_iommu = false;  // the cards can be taken only after a reboot
  Words missing;                 // NICs without which the router starts
  Words notes;                   // for the user
};

// `before`: what the router has now.
Result<Needs> needs_of(const System& system, const Cards& cards, const config::Config& config,
                       const Wishes& wishes, const config::Taken& before);

// Fails if an ssh session runs through a port of the router that `next` does not keep as it is,
// unless `forced` names that port.
Status check_sessions(const System& system, const config::Config& running,
                      const config::Config& next, const Words& forced);

}  // namespace sluice::cli::setup
