// Adds up the reports of this router's agents, by their tenant and by service. A report changes
// only rows of its sender's tenant, and takes room only from that tenant's share. Calls that find
// no row are counted in the tenant's row "(other)". Control thread only; time is injected.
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

// What metrics show of a row, or of all of a tenant's that have no labels of their own.
struct Exported {
  std::uint16_t tenant = 0;
  ServiceKind kind = ServiceKind::kCapability;
  std::string name;
  std::string tool;  // empty: the whole service
  Figures total;
};

class CallTable final : public controlplane::CallObserver {
 public:
  // For a tenant that is alone; all together have at most twice as many (SharedRoom).
  static constexpr std::size_t kMostServices = 2048;
  static constexpr std::size_t kMostSpare = 128;  // more services, but only ones that fail
  static constexpr std::size_t kMostToolRows = 4096;
  static constexpr std::size_t kMostExported = 500;  // services, and as many tools
  static constexpr std::uint32_t kForgetS = 3600;
  // While a tenant's share is full, rows without a recent call make room.
  static constexpr std::uint32_t kForgetCrowdedS = 2 * kWindowS;

  struct Parts {
    // Whether the capability has a member, at any router, that this tenant may call.
    std::function<bool(std::uint16_t tenant, std::string_view name, const Id& id)> has_members;
    std::function<std::uint32_t(std::uint16_t tenant)> interval_s;  // between reports
    std::function<Thresholds(std::uint16_t tenant, std::string_view capability)> thresholds;
  };
  // Steps begin when the wall clock of `start` has a multiple of kStepS, like those of all routers.
  CallTable(Parts parts, controlplane::Time start);

  void calls_reported(const controlplane::Reporter& reporter, std::span<const CallRow> rows,
                      controlplane::Time now) override;
  // Call this every second, and before a look at the rows. Notices members that come and go, and
  // forgets old rows.
  void review(std::uint64_t now_ns);
  void forget(std::uint16_t tenant);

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
  // Only a review finds that there are none any more.
  bool has_suspects() const { return has_suspects_; }

 private:
  static constexpr std::size_t kMostForgottenAtOnce = 256;  // of a tenant; freeing takes time

  using Rows = std::map<std::string, ServiceCalls, std::less<>>;
  struct OfTenant {
    std::array<Rows, kServiceKinds> rows;
    Figures not_exported;
    Figures tools_not_exported;
    // Spare rows that may give way: those with the fewest calls at the last review, last.
    std::vector<std::pair<ServiceKind, Rows::iterator>> weakest;
    std::uint32_t crowded_s = 0;  // when it last found no room
    bool lacks_labels = false;    // since the last review
  };

  void add(std::uint16_t tenant, OfTenant& own, const CallRow& row, const ReportArrival& at);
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
