#include "controlplane/cli/router/nic_text.hpp"

#include <fmt/format.h>

#include <cmath>

#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace {

std::string reported_text(const std::string& value) {
  return value.empty() ? "not reported by the driver" : printable(value);
}

std::string optical_power_text(double milliwatts) {
  return milliwatts > 0 ? fmt::format("{:.2f} dBm", 10 * std::log10(milliwatts)) : "no light";
}

void add_transceiver(const api::Transceiver& optics, Fields& fields) {
  if (optics.type().empty()) return fields.add("transceiver", reported_text({}));
  fields.add("transceiver",
             printable(fmt::format("{}, {} {}, serial number {}", optics.type(), optics.vendor(),
                                   optics.part(), optics.serial())));
  if (!optics.has_temperature_celsius()) return;
  fields.add("  temperature", fmt::format("{:.1f} C", optics.temperature_celsius()));
  fields.add("  voltage", fmt::format("{:.2f} V", optics.voltage_volts()));
  for (int number = 1; const auto& lane : optics.lanes()) {
    fields.add(fmt::format("  lane {}", number++),
               fmt::format("receives {}, transmits {}, bias {:.1f} mA",
                           optical_power_text(lane.rx_power_mw()),
                           optical_power_text(lane.tx_power_mw()), lane.bias_ma()));
  }
}

}  // namespace

std::string nic_text(const api::Nic& nic, const Paint& paint) {
  Fields fields;
  fields.add("NIC", printable(fmt::format("{}, driver {}", nic.device(), nic.driver())));
  fields.add("firmware", reported_text(nic.firmware()));
  fields.add("FEC", reported_text(nic.fec()));
  fields.add("pause frames", reported_text(nic.pause()));
  if (nic.has_rx_burst_mode()) fields.add("RX burst mode", printable(nic.rx_burst_mode()));
  if (nic.has_tx_burst_mode()) fields.add("TX burst mode", printable(nic.tx_burst_mode()));
  add_transceiver(nic.transceiver(), fields);
  if (!nic.refused().empty()) fields.add("not in effect", paint.bad(printable(nic.refused())));
  if (nic.link_stays_up())
    fields.add("note", "the driver cannot turn the link off, so the other end still sees a link");
  if (nic.counters_age_ns() > 3 * kNsPerSecond)
    fields.add("counters", paint.warn(duration_text(nic.counters_age_ns()) + " old"));
  Table table({"DRIVER COUNTER", ">VALUE"});
  for (const auto& counter : nic.counters()) {
    if (counter.value() != 0) table.row({printable(counter.name()), with_commas(counter.value())});
  }
  return fields.text(paint) + (table.empty() ? "" : '\n' + table.text(paint));
}

}  // namespace sluice::cli
