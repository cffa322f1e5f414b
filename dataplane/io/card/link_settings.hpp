// Translates a port's speed, FEC and pause settings into driver calls. Each error names the driver
// and the setting. One thread at a time for each port. The calls can block.
#pragma once

#include <rte_ethdev.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "config/config.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

// Returns the value for rte_eth_conf::link_speeds. `supported` has a bit for each speed that the
// driver can set.
Result<std::uint32_t> link_speeds_for(std::optional<std::uint32_t> mbps, std::uint32_t supported,
                                      std::string_view driver);

class LinkSettings {
 public:
  LinkSettings(std::uint16_t dpdk_port, std::string_view driver)
      : dpdk_port_(dpdk_port), driver_(driver) {}

  // kDefault calls the driver only to undo an earlier setting.
  Status set(config::Fec fec);
  Status set(config::Pause pause);
  // These return the mode in use, or an empty text if the driver does not report it.
  std::string_view fec() const;
  std::string_view pause() const;

 private:
  Status outcome(std::string_view key, std::string_view value, int code) const;

  std::uint16_t dpdk_port_;
  std::string driver_;
  // The modes before the first successful change.
  std::optional<std::uint32_t> original_fec_;
  std::optional<rte_eth_fc_mode> original_pause_;
};

}  // namespace sluice::dataplane
