#include "dataplane/io/card/link_settings.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <rte_errno.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <utility>
#include <vector>

namespace sluice::dataplane {
namespace {

using FecMode = std::pair<config::Fec, std::uint32_t>;
using PauseMode = std::pair<config::Pause, rte_eth_fc_mode>;

constexpr std::uint32_t kAutomaticFec = 1U << RTE_ETH_FEC_AUTO;
// A driver can report `auto` together with the negotiated mode, so `auto` comes last.
constexpr std::array<FecMode, 4> kFecModes{{{config::Fec::kRs, 1U << RTE_ETH_FEC_RS},
                                            {config::Fec::kBaseR, 1U << RTE_ETH_FEC_BASER},
                                            {config::Fec::kOff, 1U << RTE_ETH_FEC_NOFEC},
                                            {config::Fec::kAuto, kAutomaticFec}}};
constexpr std::array<PauseMode, 4> kPauseModes{{{config::Pause::kOff, RTE_ETH_FC_NONE},
                                                {config::Pause::kRx, RTE_ETH_FC_RX_PAUSE},
                                                {config::Pause::kTx, RTE_ETH_FC_TX_PAUSE},
                                                {config::Pause::kOn, RTE_ETH_FC_FULL}}};
constexpr std::array<std::uint32_t, 15> kSpeedsMbps{10,    100,    1000,   2500,   5000,
                                                    10000, 20000,  25000,  40000,  50000,
                                                    56000, 100000, 200000, 400000, 800000};

// DPDK marks both functions as experimental.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
std::uint32_t get_fec_bits(std::uint16_t dpdk_port) {
  std::uint32_t bits = 0;
  return ::rte_eth_fec_get(dpdk_port, &bits) == 0 ? bits : 0;
}
int set_fec_bits(std::uint16_t dpdk_port, std::uint32_t bits) {
  return ::rte_eth_fec_set(dpdk_port, bits);
}
#pragma GCC diagnostic pop

}  // namespace

Result<std::uint32_t> link_speeds_for(std::optional<std::uint32_t> mbps, std::uint32_t supported,
                                      std::string_view driver) {
  if (!mbps) return std::uint32_t{RTE_ETH_LINK_SPEED_AUTONEG};
  std::vector<std::uint32_t> others;
  for (const std::uint32_t speed : kSpeedsMbps) {
    const std::uint32_t bit = ::rte_eth_speed_bitflag(speed, RTE_ETH_LINK_FULL_DUPLEX) & supported;
    if (bit == 0) continue;
    if (speed == *mbps) return bit | RTE_ETH_LINK_SPEED_FIXED;
    others.push_back(speed);
  }
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("the driver {} does not support 'speed-mbps: {}'{}{}", driver, *mbps,
                          others.empty() ? "" : ", only ", fmt::join(others, ", ")),
              ErrorSource::kDataplane);
}

Status LinkSettings::set(config::Fec fec) {
  int code = 0;
  if (fec != config::Fec::kDefault) {
    const std::uint32_t before = get_fec_bits(dpdk_port_);
    code = set_fec_bits(dpdk_port_, std::ranges::find(kFecModes, fec, &FecMode::first)->second);
    if (code == 0 && !original_fec_) original_fec_ = before;
  } else if (original_fec_) {
    // The original mode may have been negotiated, so it is only the second choice.
    if (set_fec_bits(dpdk_port_, kAutomaticFec) != 0)
      code = set_fec_bits(dpdk_port_, *original_fec_);
  }
  return outcome("fec", config::to_string(fec), code);
}

Status LinkSettings::set(config::Pause pause) {
  std::optional<rte_eth_fc_mode> mode = original_pause_;
  if (pause != config::Pause::kDefault)
    mode = std::ranges::find(kPauseModes, pause, &PauseMode::first)->second;
  if (!mode) return {};
  rte_eth_fc_conf control{};  // keeps the driver's thresholds and its negotiation setting
  int code = ::rte_eth_dev_flow_ctrl_get(dpdk_port_, &control);
  const rte_eth_fc_mode before = std::exchange(control.mode, *mode);
  if (code == 0) code = ::rte_eth_dev_flow_ctrl_set(dpdk_port_, &control);
  if (code == 0 && !original_pause_) original_pause_ = before;
  return outcome("pause", config::to_string(pause), code);
}

std::string_view LinkSettings::fec() const {
  const std::uint32_t bits = get_fec_bits(dpdk_port_);
  for (const auto& [mode, bit] : kFecModes)
    if ((bits & bit) != 0) return config::to_string(mode);
  return {};
}

std::string_view LinkSettings::pause() const {
  rte_eth_fc_conf control{};
  if (::rte_eth_dev_flow_ctrl_get(dpdk_port_, &control) != 0) return {};
  const auto found = std::ranges::find(kPauseModes, control.mode, &PauseMode::second);
  return found == kPauseModes.end() ? std::string_view() : config::to_string(found->first);
}

// The error is not kUnsupported, which would tell the operator that a restart helps.
Status LinkSettings::outcome(std::string_view key, std::string_view value, int code) const {
  if (code == 0) return {};
  return fail(ErrorCode::kInvalidArgument,
              code == -ENOTSUP
                  ? fmt::format("the driver {} does not support '{}: {}'", driver_, key, value)
                  : fmt::format("the driver {} rejects '{}: {}' ({})", driver_, key, value,
                                ::rte_strerror(std::abs(code))),
              ErrorSource::kDataplane);
}

}  // namespace sluice::dataplane
