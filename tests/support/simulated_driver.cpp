// Preloaded into a dataplane, this library makes software devices behave like NICs, with the
// extended counters of mlx5, FEC, firmware and a transceiver. A scenario controls DPDK port N by
// creating these files in /run/driver:
//   hang-N   queries of the link and the counters block until the file is removed
//   stuck-N  the port accepts no frames for transmission
//   down-N   the driver reports no link
// The process aborts if it stops a port during such a query.
#define ALLOW_EXPERIMENTAL_API
#include <dlfcn.h>
#include <rte_ethdev.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>

#define REAL(function) reinterpret_cast<decltype(&(function))>(::dlsym(RTLD_NEXT, #function))

namespace {

struct Device {
  std::atomic<int> blocked_calls{0};
  std::atomic<std::uint32_t> fec{1U << RTE_ETH_FEC_NOFEC};
};
std::array<Device, RTE_MAX_ETHPORTS> devices;

// Workers call this, and must not allocate.
bool is_set(const char* condition, std::uint16_t port) {
  std::array<char, 64> file{};
  std::snprintf(file.data(), file.size(), "/run/driver/%s-%u", condition, unsigned{port});
  return ::access(file.data(), F_OK) == 0;
}

void hang_if_told(std::uint16_t port) {
  if (!is_set("hang", port)) return;
  ++devices.at(port).blocked_calls;
  while (is_set("hang", port))
    ::usleep(20'000);
  --devices.at(port).blocked_calls;
}

std::uint16_t limit_burst(std::uint16_t port, std::uint16_t /*queue*/, rte_mbuf** /*frames*/,
                          std::uint16_t n, void* /*context*/) {
  return n != 0 && is_set("stuck", port) ? 0 : n;
}

}  // namespace

extern "C" {

int rte_eth_dev_start(std::uint16_t port) {
  REAL(rte_eth_add_tx_callback)(port, 0, limit_burst, nullptr);
  return REAL(rte_eth_dev_start)(port);
}

int rte_eth_dev_stop(std::uint16_t port) {
  if (devices.at(port).blocked_calls != 0) std::abort();
  return REAL(rte_eth_dev_stop)(port);
}

int rte_eth_link_get_nowait(std::uint16_t port, rte_eth_link* link) {
  hang_if_told(port);
  const int code = REAL(rte_eth_link_get_nowait)(port, link);
  if (is_set("down", port)) link->link_status = RTE_ETH_LINK_DOWN;
  return code;
}

int rte_eth_stats_get(std::uint16_t port, rte_eth_stats* stats) {
  hang_if_told(port);
  const int code = REAL(rte_eth_stats_get)(port, stats);
  stats->oerrors = 3;
  return code;
}

int rte_eth_xstats_get_names(std::uint16_t /*port*/, rte_eth_xstat_name* names, unsigned size) {
  if (size < 2) return 2;
  names[0] = {"rx_phy_discard_packets"};
  names[1] = {"rx_phy_crc_errors"};
  return 2;
}

int rte_eth_xstats_get(std::uint16_t /*port*/, rte_eth_xstat* values, unsigned size) {
  if (size < 2) return 2;
  values[0] = {0, 100};
  values[1] = {1, 20};
  return 2;
}

int rte_eth_fec_get(std::uint16_t port, std::uint32_t* mode) {
  *mode = devices.at(port).fec;
  return 0;
}

int rte_eth_fec_set(std::uint16_t port, std::uint32_t mode) {
  if (mode == 1U << RTE_ETH_FEC_AUTO) return -ENOTSUP;
  devices.at(port).fec = mode;
  return 0;
}

int rte_eth_dev_fw_version_get(std::uint16_t /*port*/, char* version, std::size_t size) {
  std::snprintf(version, size, "22.36.1010");
  return 0;
}

int rte_eth_dev_get_module_info(std::uint16_t /*port*/, rte_eth_dev_module_info* info) {
  *info = {RTE_ETH_MODULE_SFF_8636, RTE_ETH_MODULE_SFF_8636_LEN};
  return 0;
}

// A QSFP28 transceiver whose first lane receives 0.5 mW.
int rte_eth_dev_get_module_eeprom(std::uint16_t /*port*/, rte_dev_eeprom_info* request) {
  auto* bytes = static_cast<std::uint8_t*>(request->data);
  std::fill_n(bytes, request->length, 0);
  bytes[0] = 0x11;
  bytes[34] = 5000 / 256;
  bytes[35] = 5000 % 256;
  return 0;
}

}  // extern "C"
