#include "dataplane/io/card/transceiver.hpp"

#include <rte_ethdev.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <string_view>

namespace sluice::dataplane {
namespace sff {
namespace {

using Eeprom = std::span<const std::uint8_t>;

constexpr std::size_t kPageBytes = 256;

// Only internally calibrated levels are in the standard's units.
bool sfp_has_levels(Eeprom eeprom) {
  constexpr std::size_t kMonitoringType = 92;
  constexpr std::uint8_t kImplementedAndCalibrated = 0x60;
  return eeprom.size() >= 2 * kPageBytes &&
         (eeprom[kMonitoringType] & kImplementedAndCalibrated) == kImplementedAndCalibrated;
}

bool qsfp_has_levels(Eeprom eeprom) {
  constexpr std::size_t kTechnology = 147;
  constexpr std::uint8_t kFirstCopper = 0xa0;
  return eeprom[kTechnology] < kFirstCopper;
}

bool cmis_has_levels(Eeprom eeprom) {
  constexpr std::size_t kMemoryModel = 2;
  constexpr std::uint8_t kFlat = 0x80;  // as in passive cables
  return (eeprom[kMemoryModel] & kFlat) == 0;
}

// The offsets of the fields. Each level is a big-endian 16-bit word, and lanes follow each other.
struct Layout {
  std::size_t vendor, part, serial;
  std::size_t temperature, voltage, bias, tx_power, rx_power;
  std::uint32_t lanes;
  bool (*has_levels)(Eeprom);
};
constexpr Layout kSfp{20, 40, 68, 352, 354, 356, 358, 360, 1, sfp_has_levels};
constexpr Layout kQsfp{148, 168, 196, 22, 26, 42, 50, 34, 4, qsfp_has_levels};
// CMIS has the levels of its lanes on page 11h, but DPDK's interface cannot select a page.
constexpr Layout kCmis{129, 148, 166, 14, 16, 0, 0, 0, 0, cmis_has_levels};

struct Type {
  std::uint8_t identifier;  // of SFF-8024
  std::string_view name;
  const Layout* layout;
};
constexpr auto kTypes = std::to_array<Type>({
    {0x03, "SFP", &kSfp},
    {0x0c, "QSFP", &kQsfp},
    {0x0d, "QSFP", &kQsfp},
    {0x11, "QSFP28", &kQsfp},
    {0x18, "QSFP-DD", &kCmis},
    {0x19, "OSFP", &kCmis},
    {0x1b, "DSFP", &kCmis},
    {0x1e, "QSFP", &kCmis},
    {0x1f, "SFP-DD", &kCmis},
    {0x20, "SFP", &kCmis},
});

link::Transceiver decode(Eeprom eeprom, std::string_view type, const Layout& at) {
  const auto text = [&](std::size_t offset) {
    const std::string_view padded(reinterpret_cast<const char*>(&eeprom[offset]), 16);
    return padded.substr(0, padded.find_last_not_of(' ') + 1);
  };
  const auto word = [&](std::size_t offset) {
    return static_cast<std::uint32_t>(eeprom[offset] << 8 | eeprom[offset + 1]);
  };
  link::Transceiver found{};
  found.type.set(type);
  found.vendor.set(text(at.vendor));
  found.part.set(text(at.part));
  found.serial.set(text(at.serial));
  if (!at.has_levels(eeprom)) return found;
  found.lanes = at.lanes;
  found.temperature_millicelsius = static_cast<std::int16_t>(word(at.temperature)) * 1000 / 256;
  found.voltage_uv = word(at.voltage) * 100;
  for (std::size_t lane = 0; lane < at.lanes; ++lane) {
    found.lane[lane] = {.rx_power_nw = word(at.rx_power + 2 * lane) * 100,
                        .tx_power_nw = word(at.tx_power + 2 * lane) * 100,
                        .bias_ua = word(at.bias + 2 * lane) * 2};
  }
  return found;
}

}  // namespace
}  // namespace sff

link::Transceiver decode_transceiver(std::span<const std::uint8_t> eeprom) {
  if (eeprom.size() < sff::kPageBytes) return {};
  for (const sff::Type& type : sff::kTypes)
    if (type.identifier == eeprom[0]) return sff::decode(eeprom, type.name, *type.layout);
  return {};
}

// DPDK marks both functions as experimental.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
link::Transceiver read_transceiver(std::uint16_t dpdk_port) {
  rte_eth_dev_module_info info{};
  const int code = ::rte_eth_dev_get_module_info(dpdk_port, &info);
  if (code != 0 && code != -EINVAL) return {};
  // The ice driver rejects the identifiers of CMIS, but can still read the first page.
  if (code == -EINVAL) info.eeprom_len = sff::kPageBytes;
  std::array<std::uint8_t, 2 * sff::kPageBytes> eeprom{};
  const std::size_t bytes = std::min<std::size_t>(info.eeprom_len, eeprom.size());
  rte_dev_eeprom_info request{};
  request.data = eeprom.data();
  request.length = static_cast<std::uint32_t>(bytes);
  if (::rte_eth_dev_get_module_eeprom(dpdk_port, &request) != 0) return {};
  return decode_transceiver({eeprom.data(), bytes});
}
#pragma GCC diagnostic pop

}  // namespace sluice::dataplane
