// Says how much of a bounded table of the control plane one tenant, or the whole router, needs.
// Abandoned entries do not count, because they give way. api/services/capacities.cpp lists the
// tables. A plain value; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace sluice::health {

struct Capacity {
  std::string_view table;    // This is a label of metrics, so it never changes.
  std::string_view remedy;   // It must work when the table is full.
  std::uint16_t tenant = 0;  // 0 stands for the whole router.
  std::string tenant_name;
  std::uint64_t used = 0;
  std::uint64_t limit = 0;

  double ratio() const noexcept {
    return limit == 0 ? 0 : static_cast<double>(used) / static_cast<double>(limit);
  }
};

}  // namespace sluice::health
