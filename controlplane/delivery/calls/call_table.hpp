// Adds up the reports of this router's agents, by their tenant and by service. A report changes
// only rows of its sender's tenant, and takes room only from that tenant's share. Calls that find
// no row are counted in the tenant's row "(other)". Only the control thread uses it, and supplies
// the time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/delivery/calls/service_calls.hpp"
#include "controlplane/registry/call_observer.hpp"
#include "controlplane/registry/shares.hpp"

namespace sluice::calls {

// Holds the metrics of one service or tool, or the sum of a tenant's rows without their own labels.
struct Exported {
  std::uint16_t tenant = 0;
  ServiceKind kind = ServiceKind::kCapability;
  std::string name;
  std::string tool;  // The tool is empty for the whole service.
  Figures total;
};

class CallTable final : public controlplane::CallObserver {
 public:
  // These limits apply to a single tenant. All tenants together get at most twice as much.
  static constexpr std::size_t kMostServices = 2048;
  // These additional rows are only for failing services.
  static constexpr std::size_t kMostSpare = 128;
  static constexpr std::size_t kMostToolRows = 4096;
  // This many services, and as many tools, get metric labels.
  static constexpr std::size_t kMostExported = 500;
  static constexpr std::uint32_t kForgetS = 3600;
  // While a tenant's share is full, rows without a recent call make room.
  static constexpr std::uint32_t kForgetCrowdedS = 2 * kWindowS;

  struct Parts {
    // Returns whether the capability has a replica, at any router, that this tenant may call.
    std::function<bool(std::uint16_t tenant, std::string_view name, const Id& id)> has_members;
    // Returns the time between an agent's reports.
    std::function<std::uint32_t(std::uint16_t tenant)> interval_s;
    std::function<Thresholds(std::uint16_t tenant, std::string_view capability)> thresholds;
  };
  // The steps are aligned to multiples of kStepS on the wall clock, so that all routers agree.
  CallTable(Parts parts, controlplane::Time start);

  void calls_reported(const controlplane::Reporter& reporter, std::span<const CallRow> rows,
                      controlplane::Time now) override;
  // Notices replicas that come and go, and removes old rows. Call this every second, and before
  // reading the rows.
  void review(std::uint64_t now_ns);
  void forget(std::uint16_t tenant);

  // Converts a monotonic time to the seconds that the rows use.
  std::uint32_t seconds(std::uint64_t monotonic_ns) const {
    return static_cast<std::uint32_t>((monotonic_ns + shift_ns_) / kNsPerSecond);
  }
  const ServiceCalls* find(std::uint16_t tenant, ServiceKind kind, std::string_view name) const;
  ServiceCalls* find(std::uint16_t tenant, ServiceKind kind, std::string_view name) {
    return const_cast<ServiceCalls*>(std::as_const(*this).find(tenant, kind, name));
  }
  using Visit = std::function<void(std::uint16_t tenant, ServiceKind kind, const std::string& name,
                                   const ServiceCalls& calls)>;
  void for_each(const Visit& visit) const;
  std::vector<Exported> exported() const;
  const controlplane::TenantCounts& calls_without_row() const { return without_row_; }
  // Returns whether a service may be unhealthy. Only review() resets this.
  bool has_suspects() const { return has_suspects_; }

 private:
  // Freeing takes time, so a review removes at most this many of a tenant's rows.
  static constexpr std::size_t kMostForgottenAtOnce = 256;

  using Rows = std::map<std::string, ServiceCalls, std::less<>>;
  struct OfTenant {
    std::array<Rows, kServiceKinds> rows;
    Figures not_exported;
    Figures tools_not_exported;
    // These spare rows may be evicted, starting with the last, which had the fewest calls.
    std::vector<std::pair<ServiceKind, Rows::iterator>> weakest;
    std::uint32_t crowded_s = 0;  // A new row last found no room at this time.
    bool lacks_labels = false;    // A service has been denied metric labels since the last review.
  };

  void add(std::uint16_t tenant, OfTenant& own, const CallRow& row, const ReportArrival& at);
  // Gives the service its own metric series, if the tenant's share allows that.
  void give_labels(std::uint16_t tenant, OfTenant& own, ServiceCalls& calls, const CallRow& row);
  void free_labels(std::uint16_t tenant, ServiceCalls& calls);
  ServiceCalls& row_for(std::uint16_t tenant, OfTenant& own, const CallRow& row,
                        std::uint32_t now_s);
  ServiceCalls* new_row(std::uint16_t tenant, OfTenant& own, ServiceKind kind, const CallRow& row,
                        std::uint32_t now_s);
  void add_tool(std::uint16_t tenant, OfTenant& own, ServiceCalls& calls, const CallRow& row,
                std::uint32_t now_s);
  void review(std::uint16_t tenant, OfTenant& own, std::uint32_t now_s);
  void review(std::uint16_t tenant, const OfTenant& own, const std::string& name,
              ServiceCalls& calls, std::uint32_t now_s);
  void forget_tools(std::uint16_t tenant, ServiceCalls& calls, std::uint32_t before_s);
  Rows::iterator erase(std::uint16_t tenant, OfTenant& own, ServiceKind kind, Rows::iterator row);

  Parts parts_;
  std::uint64_t shift_ns_;
  std::map<std::uint16_t, OfTenant> tenants_;
  controlplane::SharedRoom services_{kMostServices};
  controlplane::SharedRoom spare_{kMostSpare};
  controlplane::SharedRoom tools_{kMostToolRows};
  controlplane::SharedRoom exported_services_{kMostExported};
  controlplane::SharedRoom exported_tools_{kMostExported};
  controlplane::TenantCounts without_row_;
  bool has_suspects_ = false;
};

}  // namespace sluice::calls
