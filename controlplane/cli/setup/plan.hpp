// The changes that lead from the present machine to a running router, or back. They are all decided
// before the first one is made, so that --dry-run shows exactly what would happen. One thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "config/os/taken_cards.hpp"
#include "controlplane/cli/setup/daemons.hpp"
#include "controlplane/cli/setup/first_agents.hpp"
#include "controlplane/cli/setup/wishes.hpp"

namespace sluice::cli::setup {

struct Change {
  std::string what;     // "give eth1 (0000:3b:00.0) to vfio-pci"
  std::string content;  // of a file that it writes, unless that is secret
  std::function<Status()> make;
  std::function<Status()> take_back;  // also works if make() has failed half way; may be empty
  bool stands_alone = false;          // if it fails, the changes before it stay
};

struct Plan {
  std::vector<Change> changes;
  std::unique_ptr<Daemons> daemons;
  config::Config config;
  std::vector<FirstAgent> agents;  // that have files once the changes are made
  std::string gateway_url;         // empty: no gateway is wanted
  std::string gateway_pass;        // a file; empty: none
  bool starts_after_reboot = false;
  Words notes;   // what the user must know afterwards
  Words doubts;  // the notes on an unchanged configuration, which can also explain a failure
};

// A plan refers to `system`, which must outlive it.
Result<Plan> plan_setup(System& system, const Wishes& wishes);
// Stops the router and gives back what was taken for it. Configuration, keys and data stay.
// `forced`: as in Wishes.
Result<Plan> plan_undo(System& system, const std::string& file, const Words& forced = {});
// Adds the drop-ins that the configuration needs (config/load/drop_ins.hpp), and restarts nothing.
// It removes none, because a card that needs one may be away just now.
Result<Plan> plan_drop_ins(System& system, const std::string& file, const config::Taken& taken);

// Makes the changes, and tells each before it is made. If one fails or the user interrupts it,
// takes all back; the error says what remains. A plan that can take nothing back is not
// interrupted.
Status carry_out(System& system, const Plan& plan, const std::function<void(const Change&)>& tell);

}  // namespace sluice::cli::setup
