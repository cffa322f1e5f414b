// Changes that some routers need in the dataplane's unit, as drop-ins for systemd, and which of
// them a configuration needs on this machine. `sluice setup` writes them, also when the package is
// upgraded, and `sluice doctor` names one that is missing. Any thread; no state.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.hpp"
#include "config/os/machine.hpp"

namespace sluice::config {

struct DropIn {
  std::string_view name;
  std::string_view needed_for;
  std::string_view settings;      // lines of the section [Service]
  bool is_vital = false;          // the dataplane certainly does not start without it
  bool grants_privileges = true;  // otherwise it changes a default, which the user can override

  std::string path() const;
  std::string text() const;
};

// For messages about a privilege that is missing.
inline constexpr std::string_view kInstallDropIns =
    "sluice setup --drop-ins; systemctl restart sluice-dataplane";

std::span<const DropIn> all_drop_ins() noexcept;

// Whether the card at this PCI address would work with physical addresses, as without an IOMMU.
bool has_no_iommu(const std::string& address, const Machine& machine);

// `file`: that of the configuration. `no_iommu`: `sluice setup` takes the cards without an IOMMU.
std::vector<const DropIn*> needed_drop_ins(const Config& config, const std::string& file,
                                           bool no_iommu, const Machine& machine);

}  // namespace sluice::config
