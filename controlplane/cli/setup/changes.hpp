// The kinds of changes from which plans are made, each with the way to take it back. They refer to
// `system`, which must outlive them. One thread.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "config/load/drop_ins.hpp"
#include "controlplane/cli/setup/configuration.hpp"
#include "controlplane/cli/setup/plan.hpp"

namespace sluice::cli::setup {

using MaybeText = std::optional<std::string>;

inline constexpr const char* kGrubFile = "/etc/default/grub.d/sluice.cfg";

MaybeText text_of_file(const System& system, const std::string& path);
// Gives a file this text, or removes it.
Change file_change(System& system, const std::string& path, const MaybeText& text);
// Runs a program after the change, and after taking it back.
Change followed_by(System& system, Change change, const Words& program);
Change grub_change(System& system, const MaybeText& text);
// The changes after which the dataplane's unit has these drop-ins; with `only`, no others of ours.
std::vector<Change> drop_in_changes(System& system,
                                    const std::vector<const config::DropIn*>& needed, bool only);
// The change, if any, after which the control plane's unit waits for the mount of this directory.
// Empty: for no other than the usual one.
std::vector<Change> store_mount_changes(System& system, const std::string& directory);
// The change, if any, after which the unit of sluice-jobs can write to its directory.
std::vector<Change> jobs_drop_in_changes(System& system, const config::Jobs& jobs);
Change secret_change(System& system, const std::string& path, const std::string& what,
                     std::function<Result<std::string>()> text);
Result<std::string> new_key();
Change configuration_change(System& system, const std::string& file, const Configuration& next);

std::string label_of(const config::TakenCard& card);
// The changes that give back what `before` has and `after` has not: cards and huge pages, for which
// the router must stop, and links.
std::vector<Change> returns(System& system, const config::Taken& before,
                            const config::Taken& after);
std::vector<Change> link_returns(System& system, const config::Taken& before,
                                 const config::Taken& after);

}  // namespace sluice::cli::setup
