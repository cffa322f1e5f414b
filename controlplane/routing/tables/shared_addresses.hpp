// Capability expressions that are used across routers: the expressions that this router's agents
// use, and how many of its agents match the expressions that other routers use. Implemented by
// controlplane/delivery/capabilities, for controlplane/cluster/replication. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "sluice/base/ids.hpp"
#include "sluice/base/result.hpp"

namespace sluice::controlplane {

// A router accepts this many expressions from each other router, as a SharedRoom, so that a faulty
// router cannot take all memory.
inline constexpr std::size_t kMaxSharedExpressions = 100'000;

// Number of agents of each tenant.
using Fits = std::map<std::uint16_t, std::uint32_t>;

struct UsedExpression {
  std::string text;                    // empty: nobody at this router uses it
  std::vector<std::uint16_t> tenants;  // that use it, sorted; empty: all

  friend bool operator==(const UsedExpression&, const UsedExpression&) = default;
};

class SharedAddresses {
 public:
  virtual ~SharedAddresses() = default;

  virtual void for_each_used(const std::function<void(const Id& address)>& visit) const = 0;
  virtual UsedExpression used(const Id& address) const = 0;
  // Call this when a tenant uses the expression at another router: its messages reach the agents
  // that match. Tenant 0: all. Unless `at_once`, this takes effect when the tenant has time for it.
  // Error: kInvalidArgument.
  virtual Status share(const std::string& text, std::uint16_t tenant, bool at_once) = 0;
  // Call this when the tenant uses the expression at no other router any more.
  virtual void unshare(const Id& address, std::uint16_t tenant) = 0;
  // Returns how many reachable agents of this router match the expression.
  virtual Fits fits(const Id& address) const = 0;

  // Sets the callbacks. `used`: called when the result of used() may have changed; `fits`:
  // called when the result of fits() has changed.
  virtual void on_change(std::function<void(const Id&)> used,
                         std::function<void(const Id&)> fits) = 0;
};

}  // namespace sluice::controlplane
