// The member that stands for another router's busy replicas. Their load differs between addresses,
// so it is part of the member's id. A dataplane of release 0.4.0 or earlier sees an ordinary member
// without a load. Plain functions, used by both processes.
#pragma once

#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/base/ids.hpp"

namespace sluice {

inline constexpr std::uint64_t kLoadedRouterPrefix = 0xfcfc'fcfc'fcfc'fc00;

inline Id loaded_router_id(Id router, std::uint8_t replica_load) noexcept {
  if (replica_load != 0) store(router.bytes.data(), kLoadedRouterPrefix | replica_load);
  return router;
}

// Returns 0 for all other ids.
inline std::uint8_t load_in_id(const Id& id) noexcept {
  const std::uint64_t rest = load<std::uint64_t>(id.bytes.data()) ^ kLoadedRouterPrefix;
  return static_cast<std::uint8_t>(rest <= UINT8_MAX ? rest : 0);
}

}  // namespace sluice
