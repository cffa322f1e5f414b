// The control plane's part in the reports of callers (sluice/wire/heartbeat.hpp): issues their
// tickets, hands each report to the observer once, and confirms it. It lengthens the interval of
// tenants that would send more than their share. Nothing of this is stored; two bytes per agent.
// Control thread only; time is injected.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "controlplane/registry/call_observer.hpp"
#include "controlplane/registry/chunked_array.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/report_reader.hpp"
#include "sluice/link/report_messages.hpp"
#include "sluice/route/ticket.hpp"

namespace sluice::controlplane {

// Whether an agent reports its calls. After a restart of the control plane that is unknown until it
// registers or reports again.
enum class Reporting : std::uint8_t { kUnknown, kYes, kNo };

// Reports with a wrong ticket or over the limit of bytes are drops of the dataplane.
struct ReportCounters {
  std::uint64_t taken = 0;
  std::uint64_t repeated = 0;      // confirmed again, and not counted
  std::uint64_t malformed = 0;     // confirmed, so that they do not come again
  std::uint64_t unregistered = 0;  // the sender was told to register
  std::uint64_t limited = 0;       // not confirmed, so they come again
};

class CallReports final : private RegistryObserver {
 public:
  static constexpr std::uint32_t kLeastIntervalS = 5;
  // Of link::report_cost(), for all tenants: 100,000 agents then report every 8 s.
  static constexpr std::uint32_t kWantedCostPerSecond = 12'500;
  // Short rows cost more than their bytes. Beyond this rate, each tenant gets an equal part of it.
  static constexpr std::uint32_t kMostRowsPerSecond = 60'000;

  struct Parts {
    Id router;
    SipKey ticket_key;  // that of heartbeats
    // Sends the envelope to the sender of the report.
    std::function<void(const link::Beat&, const Envelope&)> answer;
  };
  // The registry must not change after this object is destroyed.
  CallReports(Registry& registry, Parts parts);
  CallReports(const CallReports&) = delete;
  CallReports& operator=(const CallReports&) = delete;

  // Null: reports are confirmed, and go nowhere.
  void observe(CallObserver* observer) { observer_ = observer; }
  // kNo for all agents that have not registered themselves.
  Reporting reporting(std::uint32_t slot) const;
  // Of the agents that have registered themselves, also as standby.
  std::uint64_t count(std::uint16_t tenant, Reporting reporting) const;
  // How often the tenant's agents are asked to report.
  std::uint32_t interval_s(std::uint16_t tenant) const;
  const ReportCounters& counters() const { return counters_; }

  // Whether the dataplane passes reports on. If not, no agent is asked for them.
  void set_possible(bool is_possible) { is_possible_ = is_possible; }
  // Call this for each accepted registration. Returns whether the agent is to report.
  bool registered(const Leases::Granted& granted, bool can_report);
  Ticket issue(const Requester& who, std::uint32_t valid_s, Time now) const;
  // The dataplane has checked the ticket. Everything else is checked here.
  void take(const link::Report& report, std::string_view payload, Time now);
  // Call this at least every second.
  void tick(std::uint64_t now_ns);

 private:
  static constexpr unsigned kNumberBits = 14;
  static_assert(kReportNumbers < 1U << kNumberBits);

  struct Pace {
    std::uint64_t asked = 0;  // in this period: the sum of cost times interval
    std::uint64_t round = 0;  // the cost if all agents of the tenant report once
    std::uint32_t interval_s = kLeastIntervalS;
    std::uint64_t paid_ns = 0;  // until then its part of the rows is used up
  };

  void agent_removed(std::uint32_t slot) override;
  std::uint16_t last_number(std::uint32_t slot) const;
  void charge(Pace& pace, const link::Report& report, std::size_t bytes, std::size_t rows,
              std::uint64_t now_ns);
  void set(std::uint32_t slot, Reporting reporting, std::uint16_t number);
  void answer(const link::Report& report, const HeartbeatReply& reply, Time now) const;

  Registry& registry_;
  Parts parts_;
  SipKey key_;
  CallObserver* observer_ = nullptr;
  bool is_possible_ = true;
  // By slot: Reporting, above the number of the last report; 0: none.
  ChunkedArray<std::uint16_t> states_;
  std::unordered_map<std::uint16_t, std::array<std::uint32_t, 3>> counts_;  // by tenant
  std::unordered_map<std::uint16_t, Pace> paces_;
  std::uint64_t period_ns_ = 0;  // its begin
  std::uint64_t paid_ns_ = 0;    // as in Pace, for all tenants
  CallReportReader reader_;
  ReportCounters counters_;
};

}  // namespace sluice::controlplane
