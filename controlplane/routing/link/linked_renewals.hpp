// Connects the registry's short heartbeats and reports of calls to the link: passes batches on,
// keeps the workers' settings current, and watches for heartbeats that were lost before a worker
// saw them. Control thread only.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "controlplane/registry/call_reports.hpp"
#include "controlplane/registry/renewals.hpp"
#include "controlplane/registry/selector_requests.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/link/receive_losses.hpp"

namespace sluice::controlplane {

class LinkedRenewals final : private LinkObserver {
 public:
  struct Parts {
    Registry& registry;
    const SelectorRequests& selectors;
    Programmer& programmer;
    Link& link;
    Id router;
    CapabilitySecrets secrets;
  };
  explicit LinkedRenewals(const Parts& parts);
  LinkedRenewals(const LinkedRenewals&) = delete;
  LinkedRenewals& operator=(const LinkedRenewals&) = delete;

  // Call this before leases expire. `requests` counts all requests of agents so far.
  void tick(Time now, std::uint16_t message_port, bool is_out_of_service, std::uint64_t requests);
  Renewals& renewals() { return renewals_; }
  const Renewals& renewals() const { return renewals_; }
  CallReports& reports() { return reports_; }
  const CallReports& reports() const { return reports_; }
  // Whether agents could renew at any time since this process started.
  bool was_ready() const { return was_ready_; }

 private:
  void on_connected() override;
  void on_beats(std::span<const link::Beat> beats) override;
  void on_report(const link::Report& report, std::string_view payload) override;
  void answer(const link::Beat& beat, const Envelope& envelope);

  Parts parts_;
  Renewals renewals_;
  CallReports reports_;
  std::uint16_t message_port_ = 0;
  bool was_ready_ = false;
  std::uint64_t counted_ns_ = 0;
  ReceiveLosses losses_;
};

}  // namespace sluice::controlplane
