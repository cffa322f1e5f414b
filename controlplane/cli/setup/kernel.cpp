#include "controlplane/cli/setup/kernel.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <tuple>

#include "controlplane/cli/setup/cards.hpp"
#include "controlplane/cli/setup/drivers.hpp"
#include "controlplane/cli/setup/sizing.hpp"

namespace sluice::cli::setup {
namespace {

std::string driver_at(const System& system, const std::string& address) {
  return system.machine().link_name("/sys/bus/pci/devices/" + address + "/driver");
}

// Moves a device to a driver; an empty one: to the driver that the kernel chooses. Unlike new_id,
// driver_override leaves other cards of the same model alone.
Status rebind(System& system, const std::string& address, const std::string& driver) {
  const auto folder = "/sys/bus/pci/devices/" + address;
  if (auto ok = system.set(folder + "/driver_override", driver); !ok) return ok;
  if (!driver_at(system, address).empty()) {
    if (auto ok = system.set(folder + "/driver/unbind", address); !ok) return ok;
  }
  return system.set("/sys/bus/pci/drivers_probe", address);
}

// PCI addresses change when cards are added or removed. A card that was exchanged in its slot has
// another MAC address, but the same name.
bool is_same_card(const config::TakenCard& recorded, const config::TakenCard& found) {
  return found.model == recorded.model &&
         (recorded.mac.empty() || found.mac.empty() || found.mac == recorded.mac ||
          found.name == recorded.name);
}

Status load_driver(System& system, const std::string& driver) {
  if (system.machine().exists("/sys/bus/pci/drivers/" + driver)) return {};
  return system.must_run({"modprobe", driver});
}

// Loads the driver that can take the card, and returns its name.
Result<std::string> prepare_driver(System& system, bool has_iommu) {
  std::string driver(kVfio);
  Status ok = load_driver(system, driver);
  if (!has_iommu && system.machine().exists(kNoIommuSwitch)) {
    if (ok) ok = system.set(kNoIommuSwitch, "1");
  } else if (!has_iommu) {
    driver = kUio;
    ok = load_driver(system, driver);
  }
  if (!ok) return std::unexpected(ok.error());
  return driver;
}

}  // namespace

bool is_bound(const System& system, const config::TakenCard& card) {
  const auto driver = driver_at(system, card.address);
  return driver == kVfio || driver == kUio;
}

Status take_card(System& system, const config::TakenCard& card, bool no_iommu) {
  if (is_bound(system, card)) return {};
  const auto device = system.machine().pci_device(card.address);
  if (!device || !is_same_card(card, describe(system, *device))) {
    return fail(ErrorCode::kNotFound,
                fmt::format("the NIC {} is no longer at {}; see `sluice setup --list`, name the "
                            "right NIC in the configuration, and run: sluice setup",
                            card.label(), card.address));
  }
  if (!device->iommu_group && !no_iommu) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("{} is not behind an IOMMU; to see the alternatives, run: sluice setup",
                            card.label()));
  }
  const auto driver = prepare_driver(system, device->iommu_group.has_value());
  if (!driver) return std::unexpected(driver.error());
  if (auto ok = rebind(system, card.address, *driver); !ok) return ok;
  if (is_bound(system, card)) return {};  // a probe succeeds even if the driver refuses
  return fail(ErrorCode::kUnavailable,
              fmt::format("the driver {} failed to bind {}; see dmesg for the reason", *driver,
                          card.label()));
}

Status give_card_back(System& system, const config::TakenCard& card) {
  const auto device = system.machine().pci_device(card.address);
  if (!device || card.driver == kVfio || describe(system, *device).model != card.model) return {};
  if (!device->driver.empty() && !is_bound(system, card))
    return system.set("/sys/bus/pci/devices/" + card.address + "/driver_override", "");
  if (!card.driver.empty()) {
    if (auto ok = load_driver(system, card.driver); !ok) return ok;
  }
  if (auto ok = rebind(system, card.address, {}); !ok) return ok;
  if (card.driver.empty() || driver_at(system, card.address) == card.driver) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("the driver {} failed to rebind {}; see dmesg for the reason",
                          card.driver, card.label()));
}

Status demand_iommu(System& system) {
  const auto needs_it = [](const std::string& name) { return name.starts_with("noiommu-"); };
  const auto& machine = system.machine();
  if (!machine.vfio_without_iommu() || std::ranges::any_of(machine.list("/dev/vfio"), needs_it))
    return {};
  return system.set(kNoIommuSwitch, "0");
}

std::string advertised_route_switch(const std::string& link) {
  return "/proc/sys/net/ipv6/conf/" + link + "/accept_ra_defrtr";
}

bool takes_advertised_route(const System& system, const std::string& link) {
  return number_in(system.line(advertised_route_switch(link))) != 0;
}

Status refuse_advertised_route(System& system, const std::string& link) {
  if (!takes_advertised_route(system, link)) return {};
  return system.set(advertised_route_switch(link), "0");
}

Status allow_advertised_route(System& system, const std::string& link) {
  const auto file = advertised_route_switch(link);
  if (!system.machine().exists(file) || !takes_advertised_route(system, "default")) return {};
  return system.set(file, "1");
}

Status take_pages(System& system, const config::TakenPages& pages) {
  const auto file = pages_file(system, pages.node);
  if (number_in(system.line(file)) >= pages.total) return {};
  return system.set(file, std::to_string(pages.total));
}

Status give_pages_back(System& system, const config::TakenPages& pages) {
  const auto file = pages_file(system, pages.node);
  const auto now = number_in(system.line(file));
  if (now <= pages.before || pages.total == pages.before) return {};
  // Pages that somebody has added since then stay.
  return system.set(file, std::to_string(pages.before + now - std::min(now, pages.total)));
}

Status grow_pages(System& system, const config::Taken& taken, const std::string& file) {
  if (taken.pages.empty() || taken.config_file != file) return {};
  const auto config = config::load(system.machine().path(file), config::Files::kSkip);
  if (!config) return std::unexpected(config.error());
  if (config->dataplane.huge_pages == config::HugePages::kOff) return {};
  config::Taken next = taken;
  for (const auto& pages : choose_pages(system, *config, taken, false)) {
    const auto suffices = [&](const config::HugePageSize& size) {
      return size.bytes * size.free_pages >= pages.wanted * (2ULL << 20);
    };
    if (std::ranges::any_of(system.machine().huge_pages(static_cast<int>(pages.node)), suffices))
      continue;
    const auto known = std::ranges::find(next.pages, pages.node, &config::TakenPages::node);
    if (known == next.pages.end()) {
      next.pages.push_back(pages);
    } else if (pages.wanted > known->wanted) {
      *known = pages;
    }
  }
  if (next == taken) return {};
  // The record comes first, so that --undo also frees the pages of an interrupted run.
  Status ok = system.write_file(std::string(config::kTakenFile), to_text(next), 0644);
  for (const auto& pages : next.pages)
    if (ok) ok = take_pages(system, pages);
  return ok;
}

Status take_all(System& system, const config::Taken& taken) {
  Words failures;
  const auto note = [&](const Status& status) {
    if (!status) failures.push_back(status.error().message());
  };
  for (const auto& pages : taken.pages)
    note(take_pages(system, pages));
  for (const auto& card : taken.cards) {
    // DPDK looks for vfio only when it starts, and a missing NIC may appear after that.
    if (!system.machine().pci_device(card.address)) note(load_driver(system, std::string(kVfio)));
    note(take_card(system, card, taken.no_iommu));
  }
  for (const auto& link : taken.links) {
    // Bonds and VLANs of the kernel do not exist yet; whoever makes them switches them on.
    if (!system.machine().has_interface(link)) continue;
    std::ignore = refuse_advertised_route(system, link);  // a container may not
    note(system.switch_on(link));
  }
  if (failures.empty()) return {};
  return fail(ErrorCode::kUnavailable, fmt::format("{}", fmt::join(failures, "\n")));
}

}  // namespace sluice::cli::setup
