#include "controlplane/cli/loadtest/generator_cores.hpp"

#include <algorithm>
#include <cstddef>

#include <tuple>

#include "config/os/device_cores.hpp"

namespace sluice::cli::load_run {
namespace {

// Hands out the cores that have no worker, best first.
class FreeCores {
 public:
  FreeCores(const config::Machine& machine, const CoreRequest& request)
      : machine_(machine),
        free_(machine.allowed_cores()),
        near_nic_(config::cores_near_device(machine, request.device)),
        unreserved_(machine.default_cores()) {
    if (!request.workers.empty())
      near_workers_ = machine.cores_of_node(machine.node_of_core(*request.workers.begin()));
    for (const std::uint32_t core : request.workers)
      take(core);
  }

  std::optional<std::uint32_t> best() const {
    if (free_.empty()) return std::nullopt;
    return std::ranges::max(free_, {}, [this](std::uint32_t core) {
      return std::tuple(near_nic_.contains(core), !busy_.contains(core),
                        near_workers_.contains(core), unreserved_.contains(core), core);
    });
  }
  std::size_t count() const { return free_.size(); }
  bool is_ideal(std::uint32_t core) const {
    return near_nic_.contains(core) && !busy_.contains(core);
  }
  void take(std::uint32_t core) {
    free_.erase(core);
    busy_.merge(machine_.threads_of_core(core));
  }

 private:
  const config::Machine& machine_;
  config::CoreSet free_;
  config::CoreSet near_nic_;
  config::CoreSet unreserved_;  // neither isolated nor excluded with taskset
  config::CoreSet near_workers_;
  config::CoreSet busy_;  // the cores in use, and their hyperthreads
};

// Pktgen gets a sending and a receiving core for every 15 Gbit/s, or about 15 Mpps.
std::size_t wanted_cores(const CoreRequest& request) {
  constexpr std::size_t kMbpsPerPair = 15'000;
  if (!request.is_pktgen) return 1;
  return 2 * std::clamp<std::size_t>((request.link_mbps + kMbpsPerPair - 1) / kMbpsPerPair, 1, 8);
}

}  // namespace

GeneratorCores choose_cores(const config::Machine& machine, const CoreRequest& request) {
  FreeCores free(machine, request);
  GeneratorCores cores{.traffic = request.given};
  if (cores.traffic.empty())
    cores.traffic = {free.best().value_or(request.workers.empty() ? 0 : *request.workers.begin())};
  for (const std::uint32_t core : cores.traffic)
    free.take(core);
  while (request.given.empty() && cores.traffic.size() < wanted_cores(request)) {
    const auto core = free.best();
    if (!core || !free.is_ideal(*core) || free.count() == 1) break;
    cores.traffic.insert(*core);
    free.take(*core);
  }
  cores.main = free.best();
  // DPDK allocates on the node of its main core, and huge pages may exist only on the NIC's node.
  if (request.given.empty() && cores.traffic.size() > 2 && !free.is_ideal(cores.main.value_or(0)))
    cores.main = cores.traffic.extract(cores.traffic.begin()).value();
  for (const std::uint32_t worker : request.workers) {
    for (const std::uint32_t thread : machine.threads_of_core(worker))
      if (cores.traffic.contains(thread)) cores.shared.insert(thread);
  }
  return cores;
}

}  // namespace sluice::cli::load_run
