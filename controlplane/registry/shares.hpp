// How tenants share what the control plane has and allots: tables of a fixed size, lists whose
// limit only protects the memory, and the time of the control thread. Each tenant finds a part,
// whatever the others do, and a tenant that is alone may use all. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "sluice/base/clock.hpp"
#include "sluice/base/rate_limit.hpp"
#include "sluice/base/result.hpp"

namespace sluice::controlplane {

// How much of something each tenant has.
class TenantCounts {
 public:
  void add(std::uint16_t tenant, std::uint64_t count = 1) {
    if (by_tenant_.size() <= tenant) by_tenant_.resize(tenant + std::size_t{1});
    by_tenant_[tenant] += count;
    total_ += count;
  }
  void remove(std::uint16_t tenant, std::uint64_t count = 1) {
    by_tenant_[tenant] -= count;
    total_ -= count;
  }
  std::uint64_t of(std::uint16_t tenant) const {
    return tenant < by_tenant_.size() ? by_tenant_[tenant] : 0;
  }
  std::uint64_t total() const { return total_; }
  std::uint64_t largest() const;

 private:
  std::vector<std::uint64_t> by_tenant_;
  std::uint64_t total_ = 0;
};

// A list that may grow to twice `most`, and of which no tenant gets more than it leaves free. So
// one tenant gets `most`, and nobody is refused while all together have no more than that.
class SharedRoom : public TenantCounts {
 public:
  explicit SharedRoom(std::uint64_t most) : most_(most) {}

  bool may_take(std::uint16_t tenant, std::uint64_t count = 1) const {
    return fits(of(tenant), count);
  }
  bool anybody_may_take(std::uint64_t count) const { return fits(largest(), count); }
  // Returns how much the tenant can have while the others keep what they have.
  std::uint64_t limit_of(std::uint16_t tenant) const {
    const std::uint64_t of_others = std::min(total() - of(tenant), 2 * most_);
    return std::max(of(tenant), (2 * most_ - of_others) / 2);
  }

 private:
  bool fits(std::uint64_t own, std::uint64_t count) const {
    return own + total() + 2 * count <= 2 * most_;
  }

  std::uint64_t most_;
};

// A table of a fixed size, of which an equal part is kept for each configured tenant. The rest goes
// to whoever comes first. If nothing is kept, nobody is refused here, even when the table is full.
class Reserves {
 public:
  // Divides `percent` of the table among the tenants, if there are several.
  void configure(std::uint64_t capacity, std::uint32_t percent,
                 std::span<const std::uint16_t> tenants);

  bool may_take(std::uint16_t tenant, std::uint64_t count = 1) const {
    const std::uint64_t own = kept_for(tenant);
    return part_ == 0 || count <= own || used_.total() + count + kept_ - own <= capacity_;
  }
  void add(std::uint16_t tenant, std::uint64_t count = 1) {
    const std::uint64_t before = kept_for(tenant);
    used_.add(tenant, count);
    kept_ -= before - kept_for(tenant);
  }
  void remove(std::uint16_t tenant, std::uint64_t count = 1) {
    const std::uint64_t before = kept_for(tenant);
    used_.remove(tenant, count);
    kept_ += kept_for(tenant) - before;
  }
  const TenantCounts& used() const { return used_; }
  bool has_reserves() const { return part_ != 0; }
  // Returns how much the tenant can have while the others keep what they have.
  std::uint64_t limit_of(std::uint16_t tenant) const {
    const std::uint64_t unreserved = capacity_ - std::min(capacity_, used_.total() + kept_);
    return capacity_ == 0 ? 0 : used_.of(tenant) + kept_for(tenant) + unreserved;
  }
  // Returns whether two thirds of the table are in use or reserved.
  bool is_tight() const {
    return used_.total() != 0 && capacity_ != 0 && 3 * (used_.total() + kept_) >= 2 * capacity_;
  }

 private:
  std::uint64_t kept_for(std::uint16_t tenant) const {
    const bool has_part = tenant < configured_.size() && configured_[tenant];
    return has_part && used_.of(tenant) < part_ ? part_ - used_.of(tenant) : 0;
  }

  TenantCounts used_;
  std::vector<bool> configured_;  // by tenant
  std::uint64_t capacity_ = 0;
  std::uint64_t part_ = 0;
  std::uint64_t kept_ = 0;  // the unused rest of all parts
};

// The time of the control thread for work whose cost a tenant can choose: its expressions. All
// tenants together get a quarter of the time, in equal parts, so that requests of the others never
// pile up behind such work. The cost is known only afterwards, so a tenant runs into debt.
class WorkTime {
 public:
  static constexpr std::uint64_t kSlowdown = 4;
  static constexpr std::uint64_t kAtOnceNs = 30 * kNsPerMs;  // of work, after a pause

  struct Clocks {
    std::function<std::uint64_t()> now_ns = monotonic_ns;
    std::function<std::uint64_t()> worked_ns = [] { return clock_ns(CLOCK_THREAD_CPUTIME_ID); };
  };
  void set_clocks(Clocks clocks) { clocks_ = std::move(clocks); }
  // At first, and for a tenant that is alone, there is no limit.
  void set_limited(bool limited);

  bool allows(std::uint16_t tenant) const;
  // Fails with kExhausted, to be tried again, if the tenant has used up its time.
  Status check(std::uint16_t tenant) const;
  // Does the work, also if allows() is false, and counts it as the tenant's. Calls may be nested:
  // the outermost one counts.
  void run(std::uint16_t tenant, const std::function<void()>& work);

 private:
  Clocks clocks_;
  std::map<std::uint16_t, std::uint64_t> paid_ns_;  // by tenant: when its debt ends
  bool limited_ = false;
  bool running_ = false;
};

// A limit for lines of the log that tenants cause. When the common limit is reached, a tenant that
// has caused few lines of late still gets its own.
class TenantLines {
 public:
  TenantLines(std::uint32_t burst, std::uint64_t period_ns) : common_(burst, period_ns) {}

  // `tenant`: a configured one, or 0.
  bool allow(std::uint16_t tenant, std::uint64_t now_ns) {
    if (own_.size() <= tenant) own_.resize(tenant + std::size_t{1}, {kOwnBurst, kOwnPeriodNs});
    const bool has_few = own_[tenant].allow(now_ns);
    if (common_.allow(now_ns) || has_few) return true;
    ++refused_;
    return false;
  }
  // Whether allow() would refuse, so that the line need not be made. It then counts as refused.
  bool skips(std::uint16_t tenant, std::uint64_t now_ns) {
    const bool has_few = tenant >= own_.size() || RateLimit(own_[tenant]).allow(now_ns);
    if (has_few || RateLimit(common_).allow(now_ns)) return false;
    ++refused_;
    return true;
  }
  std::uint64_t take_refused() { return std::exchange(refused_, 0); }

 private:
  static constexpr std::uint32_t kOwnBurst = 10;
  static constexpr std::uint64_t kOwnPeriodNs = 2 * kNsPerSecond;

  RateLimit common_;
  std::vector<RateLimit> own_;  // by tenant
  std::uint64_t refused_ = 0;
};

// What the control plane allots. Whoever changes a table counts here.
struct Shares {
  Reserves groups;   // dataplane.groups
  Reserves slots;    // dataplane.group-memory-mb
  Reserves routes;   // dataplane.routes: those that lead to groups
  Reserves members;  // dataplane.members
  Reserves hosts;    // dataplane.adjacencies: each belongs to the tenant that was first there
  WorkTime time;
};

}  // namespace sluice::controlplane
