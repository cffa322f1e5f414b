// Takes cards and huge pages from the kernel, and gives them back. Each function succeeds at once
// if its work is already done, so it can be repeated after an interruption. One thread.
#pragma once

#include "config/os/taken_cards.hpp"
#include "controlplane/cli/setup/system.hpp"

namespace sluice::cli::setup {

bool is_bound(const System& system, const config::TakenCard& card);  // to vfio or uio
// Refuses another device that has come to the card's PCI address.
Status take_card(System& system, const config::TakenCard& card, bool no_iommu);
Status give_card_back(System& system, const config::TakenCard& card);
// Ends vfio's mode without an IOMMU, unless a device still needs it.
Status demand_iommu(System& system);

// Keeps an interface that stays with the kernel from taking the default route of an IPv6 router
// advertisement, or lets it do as new interfaces do.
std::string advertised_route_switch(const std::string& link);
bool takes_advertised_route(const System& system, const std::string& link);
Status refuse_advertised_route(System& system, const std::string& link);
Status allow_advertised_route(System& system, const std::string& link);

// The kernel may find fewer pages while its memory is fragmented. That is no error: the dataplane
// warns, and the next boot finds them.
Status take_pages(System& system, const config::TakenPages& pages);
Status give_pages_back(System& system, const config::TakenPages& pages);
// Reserves and records more pages if the configuration in `file` has outgrown those in the record.
// Does nothing unless setup has reserved pages for that file, and never frees pages.
Status grow_pages(System& system, const config::Taken& taken, const std::string& file);

// Takes all of the record, as each boot does. Goes on after a failure, and reports all failures.
Status take_all(System& system, const config::Taken& taken);

}  // namespace sluice::cli::setup
