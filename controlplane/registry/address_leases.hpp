// The interface through which InBand answers agents that request the address of an expression.
// Implemented by controlplane/delivery/capabilities. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <span>

#include "sluice/base/expression.hpp"
#include "sluice/base/result.hpp"

namespace sluice::controlplane {

class AddressLeases {
 public:
  virtual ~AddressLeases() = default;
  // Allows the agents of this tenant to send to the expression, and returns for how many seconds
  // this is valid. `agent` is the one that asks, or nil if it is not registered at this router.
  // Errors: kExhausted; kUnavailable.
  virtual Result<std::uint32_t> lease(const Expression& expression, std::uint16_t tenant,
                                      std::uint64_t now_ns, const Id& agent) = 0;
  // Visits this router's agents of these tenants that have the address, some of them twice, until
  // `visit` returns false.
  virtual void for_each_agent(const Id& address, std::span<const std::uint16_t> tenants,
                              const std::function<bool(std::uint32_t slot)>& visit) const = 0;
  // Returns true if an operator has chosen how this tenant's messages select a replica.
  virtual bool has_policy(const Id& /*address*/, std::uint16_t /*tenant*/) const { return false; }
};

}  // namespace sluice::controlplane
