#include "controlplane/cli/setup/workers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "config/port_devices.hpp"
#include "controlplane/cli/setup/drivers.hpp"
#include "controlplane/cli/setup/sizing.hpp"

namespace sluice::cli::setup {
namespace {

struct PortNic {
  std::string port;
  const Card* card;
  std::uint32_t mbit;  // reported or estimated; 0 if unknown, or if the kernel drives the NIC
  const char* basis;   // of the estimate
};
using PortNics = std::vector<PortNic>;

PortNics nics_of(const System& system, const Cards& cards, const Wishes& wishes) {
  PortNics nics;
  for (const PortWish& port : wishes.ports) {
    for (const auto& device : port.devices) {
      const Card* card = find_card(cards, device);
      if (card == nullptr || !card->pci) continue;
      const auto of_instance = instance_speed_mbit(system, *card->pci);
      auto mbit = card->speed_mbit != 0 ? card->speed_mbit : of_instance;
      if (mbit == 0) mbit = estimate_speed_mbit(system, card->pci->address);
      nics.push_back({port.name, card, wishes.kernel_driver ? 0 : mbit,
                      of_instance != 0 ? "the size of this instance" : "its PCIe link"});
    }
  }
  return nics;
}

// The operator may have tuned the old workers. They stay if the NICs stay, and a NIC that is added
// never reduces their number.
bool keeps_workers(const config::Config& old, const Cards& cards, const PortNics& nics,
                   std::size_t chosen) {
  std::size_t staying = 0;
  for (const config::Port& port : old.ports) {
    for (const auto& device : config::devices_of(port))
      staying += static_cast<std::size_t>(
          std::ranges::count(nics, find_card(cards, device), &PortNic::card));
  }
  return staying != 0 && (staying == nics.size() || old.dataplane.workers.size() > chosen);
}

void note_unknown_speeds(const PortNics& nics, WorkerPlan& plan) {
  for (const PortNic& nic : nics) {
    if (nic.card->speed_mbit != 0) continue;
    plan.notes.push_back(fmt::format(
        "The speed of {} is unknown{}. To choose the cores yourself, use --workers.",
        nic.card->name,
        nic.mbit == 0 ? "" : fmt::format("; {} suggests {} Gbit/s", nic.basis, nic.mbit / 1000)));
  }
}

// Each port gets the workers on its NICs' sockets, and those that would otherwise serve no NIC.
void assign_ports(const config::Machine& machine, const PortNics& nics, WorkerPlan& plan) {
  config::CoreSet remote = plan.cores;
  config::CoreSet near;
  for (const PortNic& nic : nics) {
    const int node = nic.card->node();
    for (const auto core : node < 0 ? plan.cores : machine.cores_of_socket(node)) {
      if (plan.cores.contains(core)) plan.of_port[nic.port].insert(core);
      remote.erase(core);
      near.insert(core);
    }
  }
  for (auto& [port, cores] : plan.of_port)
    cores.insert(remote.begin(), remote.end());
  std::erase_if(plan.of_port, [&](const auto& port) { return port.second == plan.cores; });
  if (remote.empty()) return;
  plan.notes.push_back(
      fmt::format("The workers on cores {} are not on a NIC's socket, so they forward more slowly. "
                  "Prefer cores {}.",
                  config::to_string(remote), config::to_string(near)));
}

// A sleep of 500 us overflows a queue of 1024 descriptors at 2 million frames per second.
bool needs_polling(const config::Machine& machine, const PortNics& nics, std::size_t workers) {
  constexpr std::uint32_t kFastMbit = 10'000;
  constexpr std::size_t kLeastCores = 4;
  return machine.allowed_cores().size() >= std::max(workers + 1, kLeastCores) &&
         std::ranges::any_of(nics, [](const PortNic& nic) { return nic.mbit >= kFastMbit; });
}

}  // namespace

WorkerPlan plan_workers(const System& system, const Cards& cards, const Wishes& wishes,
                        const config::Config* old) {
  const auto& machine = system.machine();
  const PortNics nics = nics_of(system, cards, wishes);
  std::map<int, std::uint32_t> mbit;
  for (const PortNic& nic : nics)
    mbit[nic.card->node()] += nic.mbit;
  WorkerPlan plan;
  plan.cores = wishes.workers.empty() ? choose_workers(system, mbit) : wishes.workers;
  if (nics.empty() || wishes.kernel_driver) return plan;

  if (wishes.workers.empty()) {
    note_unknown_speeds(nics, plan);
    if (old != nullptr && keeps_workers(*old, cards, nics, plan.cores.size())) {
      config::CoreSet cores(old->dataplane.workers.begin(), old->dataplane.workers.end());
      if (std::ranges::includes(machine.online_cores(), cores))
        plan = {.cores = std::move(cores),
                .polls = old->dataplane.idle == config::IdlePolicy::kPoll};
    }
  }
  if (wishes.workers.size() == 1 && choose_workers(system, mbit).size() > 1) {
    plan.notes.emplace_back(
        "One worker may be too slow for these NICs. --workers takes a list of cores, such as 2-9, "
        "not a count.");
  }
  assign_ports(machine, nics, plan);
  const bool isolates = can_isolate(system, plan.cores);
  const bool alone = are_isolated(system, plan.cores) || (wishes.boot_loader && isolates);
  plan.polls = plan.polls || alone || needs_polling(machine, nics, plan.cores.size());
  if (plan.polls && !alone && isolates)
    plan.notes.emplace_back(
        "To keep other programs off the polling cores, run `sluice setup --boot-loader` and "
        "reboot.");
  return plan;
}

}  // namespace sluice::cli::setup
