// The content rules in use: for each tenant a Hyperscan database, and what its rules do. A worker
// needs only one byte to determine whether a tenant has rules. Each tenant's set is created by a
// background thread. The manager joins these sets and publishes the result (Tables::rules).
// Constant, except for the part of each worker (RuleWorker), which only that worker changes.
#pragma once

#include <hs/hs_runtime.h>

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "dataplane/rules/compiled.hpp"
#include "sluice/base/result.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::dataplane {

class NameMatches;

struct RuleDatabase {
  std::shared_ptr<const hs_database_t> single;
  std::shared_ptr<const hs_database_t> joined;  // null: payloads are scanned one by one
};

// An action, with the ids that the rule is limited to.
struct RuleEntry {
  CompiledRule is;
  std::span<const Id> from;
  std::span<const Id> to;
  const NameMatches* names = nullptr;  // resolves the ids of name patterns in `from` and `to`

  // Whether the rule applies to messages between these agents.
  bool applies(const Id& source, const Id& destination) const noexcept;
};

struct TenantRules {
  std::uint16_t tenant = 0;
  bool is_rejected = false;  // its rules are not compiled yet, so its messages are dropped
  std::uint32_t head_bytes = 0;
  std::uint32_t first = 0;  // number of its first rule in RuleSet::rules()
  std::uint32_t count = 0;
  RuleDatabase database;
  std::vector<std::uint32_t> without_pattern;  // positions among the tenant's rules, ascending
};

// Counters with one writer, the worker; see link::add() and link::read().
struct ScanCounters {
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;
  std::uint64_t cycles = 0;
};

// The part of a rule set that belongs to one worker.
struct RuleWorker {
  struct Free {
    void operator()(hs_scratch_t* space) const noexcept { ::hs_free_scratch(space); }
  };
  std::unique_ptr<hs_scratch_t, Free> scratch;
  std::vector<ScanCounters> scans;    // by tenant, as in RuleSet::tenants()
  std::vector<ScanCounters> unread;   // the same; only messages
  std::vector<ScanCounters> matches;  // by rule; without cycles
};

class RuleSet {
 public:
  // Checks what sluice-rules has written, and copies it. `workers`: number of workers. Fails with
  // kCorrupt, kExhausted, or kUnsupported if a database was made for another processor. `names`
  // must outlive the set; without it, name patterns match no agent.
  static Result<std::unique_ptr<const RuleSet>> create(std::span<const std::uint8_t> compiled,
                                                       unsigned workers,
                                                       const NameMatches* names = nullptr);
  struct Part {
    std::uint16_t tenant = 0;
    std::shared_ptr<const RuleSet> compiled;   // only this tenant's rules; null: see is_rejected
    std::span<const std::uint32_t> positions;  // replace CompiledRule::position
  };
  // Creates a set that shares the databases of the parts, which must be sorted by tenant. Fails
  // with kExhausted, or with kCorrupt if a part does not match its positions. The databases of
  // `previous` are not examined again, which would take time in proportion to their size.
  static Result<std::unique_ptr<const RuleSet>> join(std::span<const Part> parts, unsigned workers,
                                                     const NameMatches* names = nullptr,
                                                     const RuleSet* previous = nullptr);
  RuleSet(const RuleSet&) = delete;
  RuleSet& operator=(const RuleSet&) = delete;

  // Returns a number that is not 0 if the tenant has rules. `raw_tenant` is in the order of the
  // envelope's bytes.
  std::uint8_t has_rules(std::uint16_t raw_tenant) const noexcept { return has_rules_[raw_tenant]; }
  // Returns the position of a tenant's rules in tenants(); the tenant must have rules.
  std::size_t find(std::uint16_t tenant) const noexcept;

  const std::vector<TenantRules>& tenants() const noexcept { return tenants_; }
  const std::vector<RuleEntry>& rules() const noexcept { return rules_; }
  const NameMatches* names() const noexcept { return names_; }
  RuleWorker& worker(unsigned index) const noexcept { return *workers_[index]; }
  unsigned workers() const noexcept { return static_cast<unsigned>(workers_.size()); }
  std::size_t memory_bytes() const noexcept { return memory_bytes_; }

 private:
  RuleSet() = default;
  Status read_rules(std::span<const std::uint8_t> compiled, const CompiledHeader& header);
  Status read_databases(std::span<const std::uint8_t> compiled, const CompiledTenant& from,
                        RuleDatabase& to);
  Status make_scratch(const RuleSet* previous);
  Status make_workers(unsigned count, const RuleSet* previous = nullptr);

  std::vector<std::uint8_t> has_rules_ = std::vector<std::uint8_t>(std::size_t{1} << 16);
  std::vector<TenantRules> tenants_;  // ascending
  std::vector<RuleEntry> rules_;
  std::vector<Id> ids_;
  std::vector<std::shared_ptr<const RuleSet>> parts_;  // own the ids of a joined set
  const NameMatches* names_ = nullptr;
  std::unique_ptr<hs_scratch_t, RuleWorker::Free> scratch_;  // never scans; the workers have copies
  std::vector<std::unique_ptr<RuleWorker>> workers_;
  std::size_t memory_bytes_ = 0;
};

}  // namespace sluice::dataplane
