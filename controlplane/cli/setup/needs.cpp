#include "controlplane/cli/setup/needs.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "config/os/device.hpp"
#include "config/os/lifelines.hpp"
#include "config/os/processor.hpp"
#include "config/port_devices.hpp"
#include "controlplane/cli/setup/drivers.hpp"

namespace sluice::cli::setup {
namespace {

std::unexpected<Error> refuse(std::string why) {
  return fail(ErrorCode::kUnavailable, std::move(why));
}

class NeedsFinder {
 public:
  NeedsFinder(const System& system, const Cards& cards, const Wishes& wishes,
              const config::Taken& before)
      : system_(system), cards_(cards), wishes_(wishes), before_(before) {}

  Result<Needs> run(const config::Config& config) {
    for (const auto& port : config.ports) {
      for (const auto& device : config::devices_of(port)) {
        if (does_without(config, port, device)) continue;
        if (auto ok = add_device(std::string(device)); !ok)
          return fail(ok.error(), "port " + port.name);
      }
    }
    // The list grows by the cards that share an IOMMU group with the ones in it.
    for (std::size_t i = 0; i < needs_.taken.cards.size(); ++i) {
      if (auto ok = check_iommu(needs_.taken.cards[i].address); !ok)
        return std::unexpected(ok.error());
    }
    for (const auto& member : needs_.missing)
      keep_in_record(member);
    // Missing NICs come last, which is no reason to rewrite the record.
    if (std::ranges::is_permutation(needs_.taken.cards, before_.cards))
      needs_.taken.cards = before_.cards;
    if (std::ranges::is_permutation(needs_.taken.links, before_.links))
      needs_.taken.links = before_.links;
    needs_.taken.config_file = wishes_.file;
    needs_.taken.boot_loader = wishes_.boot_loader || before_.boot_loader;
    return std::move(needs_);
  }

 private:
  bool is_forced(const Card& card) const {
    return std::ranges::any_of(wishes_.forced,
                               [&](const auto& name) { return find_card(cards_, name) == &card; });
  }

  bool is_missing(const std::string& device) const {
    const auto parsed = config::parse_device(device);
    if (parsed && !parsed->is_pci()) {
      const auto name = parsed->argument(parsed->driver->interface_argument);
      return name && !system_.machine().has_interface(*name);
    }
    return find_card(cards_, device) == nullptr &&
           (parsed || !system_.machine().has_interface(device.substr(0, device.find(','))));
  }

  // Whether an earlier setup acquired this NIC, and it has since disappeared.
  bool was_removed(const std::string& text) const {
    const auto& machine = system_.machine();
    const auto device = config::parse_device(config::resolve_device(text, machine));
    if (device && device->is_pci())
      return lists(before_, device->name) && !machine.pci_device(device->name);
    return has(before_.links, interface_or_device(text));
  }

  // The router starts without a missing NIC if it has another one, unless the user has just named
  // the NIC.
  bool does_without(const config::Config& config, const config::Port& port,
                    const std::string& device) {
    if (wishes_.names_ports() || !is_missing(device)) return false;
    const auto has_nic = [this](const config::Port& one) {
      return std::ranges::any_of(config::devices_of(one), [this](const std::string& other) {
        return !config::is_local_device(other) && !is_missing(other);
      });
    };
    const bool runs = has_nic(port);
    if (!runs && !(was_removed(device) && std::ranges::any_of(config.ports, has_nic))) return false;
    needs_.missing.push_back(device);
    needs_.notes.push_back(
        fmt::format("The NIC {} is missing; {}.", device,
                    runs ? "its bond runs without it" : "port " + port.name + " stays down"));
    return true;
  }

  // So that a boot takes the card again when it is back.
  void keep_in_record(const std::string& member) {
    const auto device = config::parse_device(config::resolve_device(member, system_.machine()));
    for (const config::TakenCard& card : before_.cards) {
      if (!device || card.address != device->name) continue;
      needs_.taken.cards.push_back(card);
      needs_.taken.no_iommu = needs_.taken.no_iommu || before_.no_iommu;
    }
    needs_.has_cards = needs_.has_cards || !before_.pages.empty();
    const std::string link = device ? device->argument("iface").value_or("") : member;
    if (has(before_.links, link)) needs_.taken.links.push_back(link);
  }

  Status add_device(const std::string& device) {
    const auto parsed = config::parse_device(device);
    if (parsed && !parsed->is_pci()) {
      const auto key = parsed->driver->interface_argument;
      return key.empty() ? Status() : add_link(parsed->argument(key).value_or(""));
    }
    const Card* card = find_card(cards_, device);
    if (card != nullptr && has(seen_, card->name)) return refuse(card->name + " is named twice");
    if (card != nullptr) seen_.push_back(card->name);
    if (card != nullptr && card->pci) {
      const auto ok = check_bypass(*card, device);
      return ok ? add_card(*card) : ok;
    }
    return add_link(std::string(parsed ? parsed->name : config::interface_name_of(device)));
  }

  // Says how to get the same router through the NIC's kernel driver.
  std::string kernel_advice(const Card& card) const {
    const Card* synthetic = card.synthetic.empty() ? nullptr : find_card(cards_, card.synthetic);
    const Card& usable = synthetic != nullptr ? *synthetic : card;
    if (usable.link == Link::kUnknown)
      return "Return it to its kernel driver, and run setup again.";
    Wishes next = wishes_;
    std::string advice = "It works through the kernel, but slowly.";
    if (usable.is_lifeline) {
      advice += fmt::format(" However, {} {}, which you must first move to another interface.",
                            usable.name, usable.uses.front());
    }
    if (!next.names_ports()) {
      return fmt::format("{} Replace it in {} with \"net_af_packet{},iface={}\", and run:\n  {}",
                         advice, next.file, &usable - cards_.data(), usable.name,
                         command_for(next));
    }
    for (PortWish& port : next.ports) {
      for (auto& device : port.devices) {
        const Card* named = find_card(cards_, interface_or_device(device));
        if (named != nullptr && !named->synthetic.empty()) device = named->synthetic;
      }
    }
    next.kernel_driver = true;
    next.no_iommu = next.boot_loader = false;
    next.replace = system_.machine().exists(next.file);
    if (next.replace && !wishes_.replace) {
      advice += fmt::format(
          " The command below adds --replace, which replaces the ports and cores that {} has now.",
          next.file);
    }
    return fmt::format("{} Run setup with --kernel-driver:\n  {}", advice, command_for(next));
  }

  Status check_not_below_netvsc(const Card& card) const {
    if (card.synthetic.empty()) return {};
    return refuse(fmt::format(
        "{} {} (Azure or Hyper-V), and receives only some of that interface's traffic, so kernel "
        "bypass cannot work. {}",
        card.name, card.obstacle, kernel_advice(card)));
  }

  // Rejects a NIC that DPDK cannot drive on this machine, whatever the user forces.
  Status check_bypass(const Card& card, const std::string& device) const {
    if (auto ok = check_not_below_netvsc(card); !ok) return ok;
    if (!card.obstacle.empty()) {
      return refuse(fmt::format("{} {}{}", card.name, card.obstacle,
                                card.link == Link::kUnknown ? "" : ". " + kernel_advice(card)));
    }
    // A router that already runs this way keeps its NIC.
    const bool is_proven = card.pci && before_.no_iommu && lists(before_, card.pci->address);
    const auto polls = card.pci ? polls_admin_queue(system_, *card.pci, device) : false;
    if (!polls) return std::unexpected(polls.error());
    if (!card.lacks_required_iommu || is_proven || *polls ||
        (!allows_no_iommu() && gets_iommu_at_boot())) {
      return {};
    }
    if (card.pci && can_poll_admin_queue(system_, *card.pci)) {
      return refuse(fmt::format(
          "without an IOMMU, {} gets no interrupts and must poll its admin queue. {}\nFor kernel "
          "bypass, use --no-iommu, and add \",{}\" to the NIC's --port option or to its device in "
          "{}.",
          card.name, kernel_advice(card), kPollAdminQueue, wishes_.file));
    }
    return refuse(fmt::format(
        "kernel bypass cannot work on {} without an IOMMU, because this kernel's vfio requires one "
        "and the NIC does not work with uio_pci_generic. {}\nFor kernel bypass, use a kernel with "
        "CONFIG_VFIO_NOIOMMU, or a machine with {}{}.{}",
        card.name, kernel_advice(card), iommu_.firmware_name,
        iommu_.kernel_switch.empty() ? "" : " and the option --boot-loader",
        system_.machine().exists("/sys/module/vfio")
            ? ""
            : " If this kernel has that setting, run 'modprobe vfio' so that setup can detect "
              "it."));
  }

  // The dataplane never starts on such an interface while the kernel has it.
  static Status check_lifeline(const Card& card) {
    if (!card.is_lifeline || card.is_taken) return {};
    return refuse(
        fmt::format("{} {}, and would stay with its kernel driver. The router cannot share such an "
                    "interface with the kernel; choose another one, or move the route and sessions "
                    "off this interface first",
                    card.name, card.uses.front()));
  }

  Status add_link(const std::string& name) {
    if (!system_.machine().has_interface(name) && find_card(cards_, name) == nullptr) {
      return fail(ErrorCode::kNotFound,
                  fmt::format("this machine has no NIC {}; see: sluice setup --list", name));
    }
    if (const Card* card = find_card(cards_, name)) {
      if (auto ok = check_not_below_netvsc(*card); !ok) return ok;
      if (auto ok = check_lifeline(*card); !ok) return ok;
    }
    if (is_netvsc(system_, name) && !has(before_.links, name)) {
      needs_.notes.push_back(fmt::format(
          "{} works through the kernel, which is slow: Sluice has no kernel bypass for hv_netvsc.",
          name));
    }
    needs_.taken.links.push_back(name);
    return {};
  }

  Status add_card(const Card& card) {
    if (card.pci && card.pci->is_bifurcated()) {
      if (auto ok = check_lifeline(card); !ok) return ok;
      needs_.taken.links.push_back(card.name);
    }
    // A card that the router has used through the kernel may have got other uses since then.
    const bool has_left_kernel = card.link == Link::kUnknown;
    const bool stays_as_it_is = card.is_taken && (has_left_kernel || !card.needs_vfio());
    if (!card.uses.empty() && !stays_as_it_is && !is_forced(card)) {
      return refuse(fmt::format(
          "{0} {1}. {2} To use it anyway, add: --force {0}", card.name,
          fmt::join(card.uses, ", and "),
          card.is_lifeline
              ? "Once the router owns this NIC, this machine can be reached only at the router's "
                "addresses, and from other networks only with --default-route."
              : "The host would lose this use of the NIC."));
    }
    needs_.has_cards = true;
    if (card.pci && card.needs_vfio()) add_to_record(*card.pci);
    return {};
  }

  void add_to_record(const config::PciDevice& device) {
    const auto known =
        std::ranges::find(before_.cards, device.address, &config::TakenCard::address);
    // Only the record still knows the name and the driver of a card that has left its driver.
    const bool keep = known != before_.cards.end() && device.interfaces.empty();
    needs_.taken.cards.push_back(keep ? *known : describe(system_, device));
  }

  static bool lists(const config::Taken& taken, const std::string& address) {
    return std::ranges::find(taken.cards, address, &config::TakenCard::address) !=
           taken.cards.end();
  }

  // Takes the address by value, because the list of cards can grow.
  Status check_iommu(const std::string address) {  // NOLINT(performance-unnecessary-value-param)
    const Card& card = *find_card(cards_, address);
    const auto group = card.pci ? card.pci->iommu_group : std::nullopt;
    // Without an IOMMU, vfio invents a group for each card that it has.
    const bool is_real =
        group && system_.line("/sys/kernel/iommu_groups/" + *group + "/name") != "vfio-noiommu";
    if (!is_real) return do_without_iommu(card);
    for (const auto& other : system_.machine().iommu_group_members(*group)) {
      if (lists(needs_.taken, other.address)) continue;
      // It would block the group as soon as it were given back.
      const bool is_ours = lists(before_, other.address);
      if (!is_ours && !other.blocks_group()) continue;
      const Card* fellow = find_card(cards_, other.address);
      if (is_ours || (fellow != nullptr && fellow->link != Link::kUnknown && is_forced(*fellow))) {
        add_to_record(other);
        continue;
      }
      return refuse(fmt::format(
          "{} is in IOMMU group {} with {}, and only a whole group can be bound to vfio-pci. "
          "{}Move the NIC to another slot, or use --kernel-driver, which is slow",
          card.name, *group,
          fellow == nullptr ? fmt::format("{} ({})", other.address, other.driver)
                            : fmt::format("{} ({})", fellow->name, state_of(*fellow)),
          fellow == nullptr
              ? ""
              : fmt::format("To bind both, add --force {}. Otherwise: ", fellow->name)));
    }
    return {};
  }

  bool allows_no_iommu() const {
    return wishes_.no_iommu || before_.no_iommu || system_.machine().vfio_without_iommu();
  }
  bool booted_with_iommu_on() const {
    return iommu_.kernel_switch.empty() ||
           has(split(system_.line("/proc/cmdline"), ' '), iommu_.kernel_switch);
  }
  bool gets_iommu_at_boot() const {
    return !booted_with_iommu_on() && (wishes_.boot_loader || before_.boot_loader);
  }

  Status do_without_iommu(const Card& card) {
    if (allows_no_iommu()) {
      needs_.taken.no_iommu = true;
      return {};
    }
    if (gets_iommu_at_boot()) {
      needs_.waits_for_iommu = true;
      return {};
    }
    return refuse(fmt::format(
        "{} is not behind an IOMMU, which protects other programs' memory from the NIC's DMA. {}\n"
        "  --kernel-driver  leave the NIC with its kernel driver, which is slow\n"
        "  --no-iommu       run without an IOMMU, as is usual in a cloud's virtual machines",
        card.name,
        booted_with_iommu_on()
            ? fmt::format("The kernel found no IOMMU: enable {} in the firmware, or add",
                          iommu_.firmware_name)
            : fmt::format(
                  "Add one of\n"
                  "  --boot-loader    enable the IOMMU for the next boot; the firmware must "
                  "have {} enabled",
                  iommu_.firmware_name)));
  }

  const System& system_;
  const Cards& cards_;
  const Wishes& wishes_;
  const config::Taken& before_;
  const config::IommuSetup iommu_ = config::iommu_setup(system_.machine());
  Needs needs_;
  Words seen_;
};

}  // namespace

Result<Needs> needs_of(const System& system, const Cards& cards, const config::Config& config,
                       const Wishes& wishes, const config::Taken& before) {
  return NeedsFinder(system, cards, wishes, before).run(config);
}

Status check_sessions(const System& system, const config::Config& running,
                      const config::Config& next, const Words& forced) {
  const auto with_session = config::ssh_interfaces(system.machine());
  for (const config::Port& port : running.ports) {
    const bool is_callers = has(system.addresses_of(port.host_interface), system.session_address());
    if (!is_callers && !with_session.contains(port.host_interface)) continue;
    const auto is_same = [&](const config::Port& other) {
      return std::ranges::equal(devices_of(other), devices_of(port)) && other.bond == port.bond &&
             other.vlan == port.vlan && other.addresses == port.addresses;
    };
    const bool stays =
        std::ranges::any_of(next.ports, is_same) && next.router.gateways == running.router.gateways;
    if (stays || has(forced, port.name)) continue;
    return refuse(fmt::format(
        "{0} ssh session runs through the router's port {1}, and this machine may become "
        "unreachable. Log in another way, or to continue anyway, add: --force {1}",
        is_callers ? "your" : "an", port.name));
  }
  return {};
}

}  // namespace sluice::cli::setup
