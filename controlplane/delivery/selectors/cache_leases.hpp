// Publishers cache the subscribers of a value under a short lease. A change of subscriptions is
// confirmed only when each lease that it affects has been released or has expired, so a record that
// is published after the confirmation finds the change. Other routers hold leases on behalf of
// their publishers. Has no clock; control thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>

#include "controlplane/registry/selector_finder.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

class CacheLeases {
 public:
  // A publisher that has died delays subscribers for at most so long.
  static constexpr std::uint64_t kLeaseNs = kNsPerSecond;
  using Done = std::function<void()>;
  using SendRecall = std::function<void(std::uint64_t number)>;

  void set_finder(SelectorFinder* finder) noexcept { finder_ = finder; }
  // Call this at startup if an earlier process may have granted leases.
  void expect_earlier_leases(std::uint64_t now_ns) noexcept {
    earlier_until_ns_ = now_ns + kLeaseNs;
  }

  // `tenant` is always that of the subscribers, and the filters contain ids of selectors.
  void grant(std::uint16_t tenant, const Id& publisher, const SmallFilter& asked, SendRecall send,
             std::uint64_t now_ns);
  void grant_router(std::uint16_t tenant, std::uint32_t router, const SmallFilter& asked,
                    std::uint64_t now_ns);
  // Ends the affected leases in the whole cluster. Can call `done` before it returns.
  void recall(std::uint16_t tenant, const SmallFilter& changed, Done done);
  // Like recall(), for a change at another router.
  void recall_here(std::uint16_t tenant, const SmallFilter& changed, Done done);
  void release(const Id& publisher, std::uint64_t number);
  // Call this for an agent that has left this router.
  void forget(const Id& publisher);
  // Repeats recalls and ends leases. Call this periodically.
  void tick(std::uint64_t now_ns);

 private:
  struct Lease {
    std::uint64_t until_ns = 0;
    Id publisher = {};
    SmallFilter asked = {};
    SendRecall send = nullptr;
  };
  // A busy router's lease never ends, so its values are forgotten in generations instead.
  struct RouterLease {
    std::uint64_t until_ns = 0;
    SmallFilter asked = {};
    std::uint64_t asked_since_ns = 0;
    SmallFilter asked_before = {};
  };
  // A change also waits for all earlier recalls, whose leases it may affect too.
  struct Recalls {
    std::map<std::uint64_t, Lease> open;                 // by number
    std::deque<std::pair<std::uint64_t, Done>> waiting;  // for the recalls up to a number

    void confirm();
  };
  struct Tenant {
    std::map<Id, Lease> publishers;
    std::map<std::uint32_t, RouterLease> routers;
    // These are separate, or two routers with simultaneous changes would wait for each other.
    Recalls of_publishers;
    Recalls of_routers;
  };

  // The lowest 16 bits of a recall's number are its tenant.
  std::uint64_t next_number(std::uint16_t tenant) noexcept { return ++recalls_ << 16 | tenant; }

  std::map<std::uint16_t, Tenant> tenants_;
  SelectorFinder* finder_ = nullptr;
  std::uint64_t recalls_ = 0;
  std::uint64_t earlier_until_ns_ = 0;
};

}  // namespace sluice::controlplane
