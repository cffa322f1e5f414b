// The bridge's handling of the reports of callers. They wait for each other, so that the control
// plane wakes seldom, and get only slots that requests and heartbeats do not need.
#include <algorithm>
#include <cstring>
#include <utility>

#include "dataplane/apply/bridge_state.hpp"
#include "sluice/link/report_messages.hpp"
#include "sluice/wire/heartbeat.hpp"

namespace sluice::dataplane {

namespace {

constexpr std::uint64_t kReportsWaitNs = 20 * kNsPerMs;
constexpr std::size_t kEnoughReportSlots = 16;  // their answers fit into the ring back
constexpr std::size_t kMostReportSlots = 1024;  // that wait for the ring: 2 MiB
constexpr std::uint32_t kSlotsKeptFree = link::PuntRing::capacity * 3 / 4;

}  // namespace

// The worker has checked the report's ticket and size.
void ControlBridge::State::add_report(const link::SlotHeader& header, const std::uint8_t* message) {
  const auto envelope = load<Envelope>(message);
  const link::Report report{.from = {.agent = envelope.source,
                                     .remote = header.remote,
                                     .local = header.local,
                                     .mac = header.mac,
                                     .udp_port = header.remote_udp_port,
                                     .vlan = header.vlan,
                                     .port = static_cast<std::uint8_t>(header.port),
                                     .kind = link::BeatKind::kFirst,
                                     .tenant = envelope.tenant.get(),
                                     .selectors = 0},
                            .sequence = envelope.sequence.get(),
                            .number = envelope.message_type.get(),
                            .interval_s = static_cast<std::uint16_t>(std::min<std::uint64_t>(
                                envelope.routing_key.get(), kMostReportIntervalS)),
                            .bytes = envelope.payload_length.get()};
  const std::uint32_t bytes = std::uint32_t{sizeof report} + report.bytes;
  if (reports.empty()) reports_due_ns = now_ns + kReportsWaitNs;
  if (reports.empty() || reports.back().header.bytes + bytes > sizeof(link::Slot::data)) {
    if (reports.size() == kMostReportSlots) return lose_punt();
    reports.emplace_back().header.kind = link::SlotKind::kReports;
  }
  link::Slot& slot = reports.back();
  std::uint8_t* to = slot.data.data() + slot.header.bytes;
  store(to, report);
  std::memcpy(to + sizeof report, message + envelope.header_bytes(), report.bytes);
  slot.header.bytes += bytes;
  if (report.interval_s == 0) reports_due_ns = now_ns;  // its sender waits, in order to end
}

void ControlBridge::State::send_reports(bool at_once) {
  if (reports.empty()) return;
  if (!punts || !takes_reports()) return reports.clear();
  auto& ring = *punts;
  if (!at_once && now_ns < reports_due_ns && reports.size() < kEnoughReportSlots) return;
  for (std::uint32_t free = free_slots(); !reports.empty() && free > kSlotsKeptFree; --free) {
    link::Slot* slot = next_slot();
    if (slot == nullptr) break;
    slot->header = reports.front().header;
    std::memcpy(slot->data.data(), reports.front().data.data(), slot->header.bytes);
    ring.commit(1);
    punted = true;
    reports.pop_front();
  }
  reports_due_ns = now_ns;  // for the rest
}

bool ControlBridge::State::takes_reports() const {
  const ForwardingState& state = *options.tables->forwarding.load(std::memory_order_relaxed);
  return takes_beats() && state.settings.heartbeats.reports != 0;
}

}  // namespace sluice::dataplane
