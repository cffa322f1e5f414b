// The network cards of a machine by their Linux names, and what speaks against giving each to a
// router. Only reads. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/os/taken_cards.hpp"
#include "controlplane/cli/setup/system.hpp"
#include "controlplane/cli/shell/text.hpp"

namespace sluice::cli::setup {

inline constexpr std::string_view kVfio = "vfio-pci";
// For cards without an IOMMU, if vfio insists on one, as in Debian's kernels.
inline constexpr std::string_view kUio = "uio_pci_generic";

enum class Link : std::uint8_t { kUnknown, kOff, kDown, kUp };  // kOff: not switched on

struct Card {
  std::string name;  // the PCI address if the card has no name
  // nullopt: a bond, a VLAN, a USB adapter or the like, which only the kernel can drive.
  std::optional<config::PciDevice> pci;
  std::string driver;
  std::uint32_t speed_mbit = 0;  // of the link, otherwise the highest; 0: unknown
  Link link = Link::kUnknown;
  bool is_taken = false;              // the router has it
  bool is_lifeline = false;           // the machine is reached through it
  Words uses;                         // what the kernel does with it: "has the address 10.0.0.5"
  std::string obstacle;               // why DPDK cannot drive it
  std::string synthetic;              // the hv_netvsc interface whose virtual function it is
  bool lacks_required_iommu = false;  // --no-iommu cannot help

  bool is_free() const { return pci && !is_taken && uses.empty() && obstacle.empty(); }
  // Whether DPDK gets it only if setup takes it from the kernel.
  bool needs_vfio() const;
  int node() const { return pci ? pci->node : -1; }
};
using Cards = std::vector<Card>;

Cards list_cards(const System& system, const config::Taken& taken);
// Returns the card that the text of a device means, by name or by PCI address; null if none.
const Card* find_card(const Cards& cards, std::string_view device);
// Returns the kernel interface that a software device such as AF_PACKET uses; otherwise `device`.
std::string interface_or_device(const std::string& device);
// What the record needs to know of a card before it leaves its driver.
config::TakenCard describe(const System& system, const config::PciDevice& device);

std::string_view to_string(Link link) noexcept;
std::string state_of(const Card& card);  // "free", "has the address 10.0.0.5", ...
std::string cards_text(const Cards& cards, const Paint& paint);

}  // namespace sluice::cli::setup
