// Reads the identity and the levels of an SFP (SFF-8472), QSFP (SFF-8636) or CMIS transceiver.
// DPDK's own decoder is available only through its telemetry socket. One thread at a time for each
// port. Reading can take hundreds of milliseconds, because the EEPROM is on an I2C bus.
#pragma once

#include <cstdint>
#include <span>

#include "sluice/link/nics.hpp"

namespace sluice::dataplane {

// Both functions return an empty value if the transceiver is missing or of an unknown type.
link::Transceiver read_transceiver(std::uint16_t dpdk_port);
link::Transceiver decode_transceiver(std::span<const std::uint8_t> eeprom);

}  // namespace sluice::dataplane
