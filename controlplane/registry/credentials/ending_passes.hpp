// Finds the passes that expire soon, including idle ones that agents have used at this router.
// Control thread only; time is injected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "controlplane/registry/credentials/credential.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::controlplane {

struct ListedPass {
  Credential pass;  // Its service is valid until the registry changes.
  std::uint32_t agents = 0;
  std::uint64_t idle_s = 0;
};

bool is_ending(const Credential& pass, std::uint64_t now_s);

struct EndingQuery {
  std::uint16_t tenant = 0;  // 0 stands for all tenants.
  std::uint64_t now_s = 0;
  std::size_t most = 0;
};
// Returns the passes that matter most, in that order. Among passes that matter equally, the tenants
// take turns, and each tenant's passes are ordered by their expiry.
std::vector<ListedPass> ending_passes(const Registry& registry, const Tenants& tenants,
                                      const EndingQuery& query);

}  // namespace sluice::controlplane
