#include "dataplane/loadtest/placement.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <set>

#include "config/os/core_list.hpp"
#include "config/os/device_cores.hpp"

namespace sluice::loadtest {
namespace {

std::uint64_t free_memory_mb(const config::Machine& machine, bool huge_pages, std::uint32_t core) {
  if (!huge_pages) return machine.available_memory_bytes() >> 20;
  std::uint64_t bytes = 0;
  for (const auto& size : machine.huge_pages(std::max(machine.node_of_core(core), 0)))
    bytes += size.bytes * size.free_pages;
  return bytes >> 20;
}

void place_pktgen(const config::Machine& machine, const Options& options, PktgenModel model,
                  GeneratorPlacement& placement) {
  const std::uint32_t first = *placement.cores.begin();
  const auto main = options.main_core < 0 ? first : static_cast<std::uint32_t>(options.main_core);
  placement.pktgen = {.program = options.pktgen,
                      .model = model,
                      .in = options.in,
                      .out = options.out,
                      .cores = placement.cores,
                      .main_core = main,
                      .huge_pages = options.huge_pages,
                      .free_mb = free_memory_mb(machine, options.huge_pages, first),
                      .router = options.router};
  const PktgenLayout layout = lay_out(placement.pktgen);
  placement.cores = layout.cores();
  if (placement.cores.contains(main)) {
    placement.warnings.push_back(
        fmt::format("several of Pktgen's threads share core {}, which slows it; it needs {} cores",
                    main, layout.threads.size() + 1));
  }
  if (model == PktgenModel::kSharedTimer && layout.senders > 1) {
    placement.warnings.emplace_back(
        "on several cores, this Pktgen release can exceed the requested rate, which lowers the "
        "results; release 24.10 does not");
  }
}

}  // namespace

Result<GeneratorPlacement> place_generator(const config::Machine& machine, const Options& options,
                                           PktgenModel model) {
  GeneratorPlacement placement{.cores = config::parse_strict_core_list(options.cores)};
  if (options.cores.empty()) {
    const auto near = config::cores_near_device(machine, options.in);
    placement.cores = {near.empty() ? 0 : *near.begin()};
  }
  if (placement.cores.empty() || (placement.cores.size() > 1 && options.pktgen.empty())) {
    return fail(ErrorCode::kInvalidArgument,
                "--core: must be one core, or with --pktgen a list such as 2-5,8");
  }
  if (!options.pktgen.empty()) place_pktgen(machine, options, model, placement);
  for (const std::string& device : std::set{options.in, options.out}) {
    const auto near = config::cores_near_device(machine, device);
    if (near == machine.online_cores() || std::ranges::includes(near, placement.cores)) continue;
    placement.warnings.push_back(fmt::format(
        "the generator runs on another NUMA node than its NIC {}; choose --core from {}", device,
        config::to_string(near)));
  }
  return placement;
}

}  // namespace sluice::loadtest
