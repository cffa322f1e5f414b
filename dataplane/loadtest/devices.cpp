#include "dataplane/loadtest/devices.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <rte_dev.h>
#include <rte_eal.h>
#include <rte_ethdev.h>
#include <sched.h>
#include <unistd.h>

#include <bit>
#include <chrono>
#include <cstdio>
#include <thread>

#include "dataplane/io/card/lost_frames.hpp"
#include "dataplane/loadtest/link_wait.hpp"

namespace sluice::loadtest {
namespace {

std::string device_name(const std::string& device) {
  return device.substr(0, device.find(','));
}

// DPDK prints its own options to standard output if it does not like one; the user never typed any.
int init_quietly(std::vector<char*>& arguments) {
  std::fflush(stdout);
  const int output = ::dup(STDOUT_FILENO);
  const int nowhere = ::open("/dev/null", O_WRONLY | O_CLOEXEC);
  if (output >= 0 && nowhere >= 0) ::dup2(nowhere, STDOUT_FILENO);
  const int status = rte_eal_init(static_cast<int>(arguments.size()), arguments.data());
  std::fflush(stdout);
  if (output >= 0) ::dup2(output, STDOUT_FILENO);
  if (output >= 0) ::close(output);
  if (nowhere >= 0) ::close(nowhere);
  return status;
}

// Some drivers give a port another name than its device has: mlx5 in a bond, for example.
std::optional<std::uint16_t> find_port(const std::string& name) {
  std::uint16_t port = 0;
  if (rte_eth_dev_get_port_by_name(name.c_str(), &port) == 0) return port;
  for (port = 0; port < RTE_MAX_ETHPORTS; ++port) {
    rte_eth_dev_info info{};
    if (rte_eth_dev_is_valid_port(port) == 0 || rte_eth_dev_info_get(port, &info) != 0) continue;
    const std::string device = rte_dev_name(info.device);
    if (device == name || device == "0000:" + name) return port;
  }
  return std::nullopt;
}

// A virtual function fails to start while its physical function is still resetting it.
bool start_port(std::uint16_t port) {
  constexpr int kAttempts = 4;
  for (int attempt = 1; rte_eth_dev_start(port) != 0; ++attempt) {
    if (attempt == kAttempts) return false;
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  return true;
}

}  // namespace

bool is_usable_core(int core) {
  if (core < 0 || core >= CPU_SETSIZE) return false;
  cpu_set_t before;
  cpu_set_t wanted;
  CPU_ZERO(&wanted);
  CPU_SET(core, &wanted);
  if (::sched_getaffinity(0, sizeof before, &before) != 0) return true;
  const bool usable = ::sched_setaffinity(0, sizeof wanted, &wanted) == 0;
  ::sched_setaffinity(0, sizeof before, &before);
  return usable;
}

std::vector<std::string> dpdk_arguments(const std::vector<std::string>& devices, bool huge_pages,
                                        unsigned megabytes) {
  std::vector<std::string> words = {"--no-telemetry", "--file-prefix=sluice-loadtest",
                                    "--log-level=*:error"};
  bool pci = false;
  for (const std::string& device : devices) {
    const bool is_virtual = is_virtual_device(device);
    pci = pci || !is_virtual;
    words.push_back((is_virtual ? "--vdev=" : "--allow=") + device);
  }
  if (!pci) words.emplace_back("--no-pci");
  if (huge_pages) {
    words.insert(words.end(), {"--single-file-segments", "--in-memory"});
  } else {
    words.insert(words.end(), {"--no-huge", "--no-shconf", fmt::format("-m{}", megabytes)});
  }
  return words;
}

std::optional<std::string> start_dpdk(const std::vector<std::string>& devices, int core,
                                      bool huge_pages) {
  if (!is_usable_core(core))
    return fmt::format(
        "--core: this program cannot run on core {}; nproc and taskset -p $$ show "
        "the cores",
        core);
  std::vector<std::string> words = dpdk_arguments(devices, huge_pages, 512);
  words.insert(words.begin(), {"sluice-loadtest", fmt::format("--lcores=0@{}", core)});
  std::vector<char*> arguments;
  arguments.reserve(words.size());
  for (std::string& word : words)
    arguments.push_back(word.data());
  if (init_quietly(arguments) < 0) return "DPDK did not start; see its message above";
  return std::nullopt;
}

std::optional<GeneratorPort> open_port(const std::string& device, rte_mempool* pool,
                                       std::uint16_t descriptors, std::uint32_t mtu) {
  const auto found = find_port(device_name(device));
  if (!found) return std::nullopt;
  const std::uint16_t port = *found;
  rte_eth_conf conf{};
  conf.rxmode.mtu = mtu;
  std::uint16_t to_send = descriptors;
  if (rte_eth_dev_configure(port, 1, 1, &conf) != 0 ||
      rte_eth_dev_adjust_nb_rx_tx_desc(port, &descriptors, &to_send) != 0 ||
      rte_eth_rx_queue_setup(port, 0, descriptors, SOCKET_ID_ANY, nullptr, pool) != 0 ||
      rte_eth_tx_queue_setup(port, 0, to_send, SOCKET_ID_ANY, nullptr) != 0 || !start_port(port)) {
    return std::nullopt;
  }
  // Static neighbours can have any address, and solicitations are multicast. A virtual function may
  // refuse both modes.
  rte_eth_promiscuous_enable(port);
  if (is_virtual_device(device)) return GeneratorPort{port, std::nullopt};
  rte_eth_allmulticast_enable(port);
  rte_ether_addr mac{};
  if (rte_eth_macaddr_get(port, &mac) != 0) return std::nullopt;
  return GeneratorPort{port, std::bit_cast<MacAddress>(mac)};
}

Status wait_for_port(const std::string& device, std::uint16_t port) {
  if (is_virtual_device(device)) return {};
  return wait_for_link(device, [port] {
    rte_eth_link link{};
    // A driver that cannot report its link may still carry traffic.
    if (rte_eth_link_get_nowait(port, &link) != 0 || link.link_status == RTE_ETH_LINK_UP)
      return true;
    std::this_thread::sleep_for(std::chrono::seconds(1));
    return false;
  });
}

DeviceLosses losses_of(std::uint16_t port) {
  rte_eth_dev_info info{};
  dataplane::DriverCounters counters;
  if (rte_eth_dev_info_get(port, &info) != 0 ||
      !dataplane::update_counters(port, info.driver_name, counters))
    return {};
  return {.missed = counters.losses.frames - counters.losses.damaged,
          .unsent = counters.losses.unsent};
}

double link_bits_per_s(std::uint16_t port) {
  rte_eth_link link{};
  if (rte_eth_link_get_nowait(port, &link) != 0 || link.link_speed == RTE_ETH_SPEED_NUM_UNKNOWN)
    return 0;
  return link.link_speed * 1e6;
}

}  // namespace sluice::loadtest
