#include "controlplane/cli/setup/cards.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <cstdlib>

#include "config/os/device.hpp"
#include "config/os/lifelines.hpp"
#include "controlplane/cli/setup/drivers.hpp"

namespace sluice::cli::setup {
namespace {

// Kernel drivers of common cards for which DPDK has none.
constexpr std::array<std::string_view, 13> kKernelOnly = {
    "8139cp",    "8139too", "alx",    "atl1c", "be2net", "bnx2", "e100",
    "forcedeth", "pcnet32", "qlcnic", "r8169", "sky2",   "tg3"};

bool is_user_driver(std::string_view driver) {
  return driver == kVfio || driver == kUio || driver == "igb_uio";
}

std::string folder_of_interface(const std::string& name) {
  return "/sys/class/net/" + name;
}

void add_link(const System& system, Card& card) {
  const auto folder = folder_of_interface(card.name);
  const bool is_on = (std::strtoul(system.line(folder + "/flags").c_str(), nullptr, 16) & 1) != 0;
  card.link = !is_on                                    ? Link::kOff
              : system.machine().has_carrier(card.name) ? Link::kUp
                                                        : Link::kDown;
  if (card.link == Link::kUp) card.speed_mbit = number_in(system.line(folder + "/speed"));
  if (card.speed_mbit == 0) card.speed_mbit = system.top_speed_mbit(card.name);
}

struct BusyInterfaces {
  std::set<std::string> lifelines;
  std::set<std::string> routed;
  std::set<std::string> peerings;
};

void add_uses(const System& system, const BusyInterfaces& busy, Card& card) {
  constexpr std::string_view kUpper = "upper_";
  const auto& machine = system.machine();
  const auto addresses = system.addresses_of(card.name);
  const bool has_session = has(addresses, system.session_address());
  card.is_lifeline = has_session || busy.lifelines.contains(card.name);
  if (card.is_lifeline) {
    card.uses.emplace_back(has_session ? "carries your ssh session"
                                       : "carries the default route or an ssh session");
  } else if (!addresses.empty()) {
    card.uses.push_back("has the address " + addresses.front());
  } else if (busy.routed.contains(card.name)) {
    card.uses.emplace_back("has routes");
  } else if (busy.peerings.contains(card.name)) {
    card.uses.emplace_back("has a connection at its link-local address");
  }
  const auto folder = folder_of_interface(card.name);
  const auto master = machine.link_name(folder + "/master");
  if (!master.empty() && is_netvsc(system, master)) {
    card.synthetic = master;
    card.obstacle = "is a part of the hv_netvsc interface " + master;
  } else if (!master.empty()) {
    card.uses.push_back("is a member of " + master);
  }
  for (const auto& entry : machine.list(folder)) {
    if (entry.starts_with(kUpper) && entry.substr(kUpper.size()) != master)
      card.uses.push_back("carries " + entry.substr(kUpper.size()));
  }
}

void add_pci(const System& system, const config::PciDevice& device, Card& card) {
  card.pci = device;
  card.driver = device.driver;
  card.lacks_required_iommu =
      card.needs_vfio() && !device.iommu_group && requires_iommu(system, device);
  const auto functions =
      number_in(system.line("/sys/bus/pci/devices/" + device.address + "/sriov_numvfs"));
  if (functions != 0 && !device.is_bifurcated())
    card.uses.push_back("has " + counted(functions, "virtual function"));
  if (std::ranges::find(kKernelOnly, device.driver) != kKernelOnly.end()) {
    card.obstacle = "has no driver in DPDK";
  } else if (device.interfaces.size() > 1) {
    card.obstacle = "shares its PCI address with another interface";
  } else if (device.interfaces.empty() && !device.driver.empty() &&
             !is_user_driver(device.driver)) {
    card.obstacle = "is not in this network namespace";
  }
}

std::string speed_text(std::uint32_t mbit) {
  if (mbit == 0) return "-";
  return mbit < 1000 ? fmt::format("{} Mbit/s", mbit) : fmt::format("{:g} Gbit/s", mbit / 1000.0);
}

// Leaves out the router's own interfaces, and the ends of containers in their bridges.
bool is_worth_listing(const System& system, const std::string& name) {
  const auto& machine = system.machine();
  const auto folder = folder_of_interface(name);
  return system.line(folder + "/type") == "1" && !machine.tun_flags(name) &&
         !(name.starts_with("veth") && !machine.link_name(folder + "/master").empty());
}

}  // namespace

bool Card::needs_vfio() const {
  return pci && !pci->is_bifurcated() && (driver == kVfio || is_taken || !is_user_driver(driver));
}

Cards list_cards(const System& system, const config::Taken& taken) {
  const auto& machine = system.machine();
  BusyInterfaces busy{machine.lifelines(), config::routed_interfaces(machine),
                      config::link_local_peerings(machine)};
  busy.lifelines.merge(config::advertised_lifelines(machine));
  const auto with_interface = [&](const std::string& name) {
    Card card{.name = name};
    add_link(system, card);
    add_uses(system, busy, card);
    card.is_taken = has(taken.links, name);
    return card;
  };
  Cards cards;
  for (const auto& address : machine.list("/sys/bus/pci/devices")) {
    if (!system.line("/sys/bus/pci/devices/" + address + "/class").starts_with("0x0200")) continue;
    const auto device = machine.pci_device(address);
    if (!device) continue;
    for (const auto& name : device->interfaces)
      add_pci(system, *device, cards.emplace_back(with_interface(name)));
    if (!device->interfaces.empty()) continue;
    const auto known = std::ranges::find(taken.cards, address, &config::TakenCard::address);
    const bool is_known = known != taken.cards.end();
    cards.push_back({.name = is_known ? known->label() : address,
                     .is_taken = is_known && (device->driver == kVfio || device->driver == kUio)});
    add_pci(system, *device, cards.back());
  }
  for (const auto& name : machine.list("/sys/class/net")) {
    if (std::ranges::find(cards, name, &Card::name) != cards.end()) continue;
    if (!is_worth_listing(system, name)) continue;
    cards.push_back(with_interface(name));
    cards.back().driver = machine.link_name(folder_of_interface(name) + "/device/driver");
  }
  return cards;
}

const Card* find_card(const Cards& cards, std::string_view device) {
  const auto name = config::interface_name_of(device);
  const auto parsed = config::parse_device(device);
  const Card* found = nullptr;
  for (const Card& card : cards) {
    const bool fits = parsed ? card.pci && card.pci->address == parsed->name : card.name == name;
    // The name of a card that the router has may have gone to another one since.
    if (fits && (found == nullptr || card.is_taken)) found = &card;
  }
  return found;
}

std::string interface_or_device(const std::string& device) {
  const auto parsed = config::parse_device(device);
  if (!parsed || parsed->is_pci()) return device;
  return parsed->argument(parsed->driver->interface_argument).value_or(device);
}

config::TakenCard describe(const System& system, const config::PciDevice& device) {
  config::TakenCard card{.address = device.address,
                         .driver = device.driver,
                         .model = fmt::format("{:04x}:{:04x}", device.vendor, device.model)};
  if (device.interfaces.empty()) return card;
  card.name = device.interfaces.front();
  const auto folder = folder_of_interface(card.name);
  if (system.line(folder + "/addr_assign_type") == "0")  // NET_ADDR_PERM
    card.mac = system.line(folder + "/address");
  return card;
}

std::string_view to_string(Link link) noexcept {
  constexpr std::array<std::string_view, 4> kWords = {"unknown", "off", "down", "up"};
  return kWords[static_cast<std::size_t>(link)];
}

std::string state_of(const Card& card) {
  if (card.is_taken) return "the router has it";
  if (!card.uses.empty()) return fmt::format("{}", fmt::join(card.uses, ", "));
  if (!card.obstacle.empty()) return card.obstacle;
  if (!card.pci) return "only through the kernel";
  if (card.lacks_required_iommu) return "free, but without an IOMMU only through the kernel";
  return card.needs_vfio() && !card.pci->iommu_group ? "free, but without an IOMMU" : "free";
}

std::string cards_text(const Cards& cards, const Paint& paint) {
  if (cards.empty()) return "this machine has no NIC\n";
  Table table({"NIC", "PCI ADDRESS", "DRIVER", ">SPEED", "LINK", ">NODE", "STATE"});
  const Card* off = nullptr;
  for (const Card& card : cards) {
    const auto state = printable(state_of(card));
    table.row({printable(card.name), card.pci ? card.pci->address : "-",
               card.driver.empty() ? "-" : printable(card.driver), speed_text(card.speed_mbit),
               std::string(card.link == Link::kUnknown ? "-" : to_string(card.link)),
               card.node() < 0 ? "-" : std::to_string(card.node()),
               card.is_free() ? paint.good(state) : state});
    if (off == nullptr && card.link == Link::kOff && card.is_free()) off = &card;
  }
  if (off == nullptr) return table.text(paint);
  return table.text(paint) +
         fmt::format(
             "off: a NIC reports its link state only when the interface is up: ip link set {} up\n",
             printable(off->name));
}

}  // namespace sluice::cli::setup
