#include "dataplane/rules/rule_set.hpp"

#include <algorithm>
#include <cstring>

#include "dataplane/rules/name_matches.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/link/tenant_rules.hpp"

namespace sluice::dataplane {
namespace {

std::unexpected<Error> damaged(const char* what) {
  return fail(ErrorCode::kCorrupt, std::string("the compiled rules are damaged: ") + what);
}

std::unexpected<Error> no_memory() {
  return fail(ErrorCode::kExhausted, "not enough memory to scan with the rules");
}

// Reads plain values one after the other, and never beyond the end.
class Reader {
 public:
  explicit Reader(std::span<const std::uint8_t> bytes) : rest_(bytes) {}

  template <class T>
  bool take(T& value) {
    if (rest_.size() < sizeof value) return false;
    std::memcpy(&value, rest_.data(), sizeof value);
    rest_ = rest_.subspan(sizeof value);
    return true;
  }

 private:
  std::span<const std::uint8_t> rest_;
};

bool in_range(const CompiledRule& rule) noexcept {
  return static_cast<std::uint8_t>(rule.action) <= link::kMaxRuleAction &&
         rule.traffic_class <= 7 && rule.test <= RuleTest::kUnread && rule.every != 0 &&
         (rule.action != link::RuleAction::kLimit || rule.rate != 0);
}

bool contains(std::span<const Id> ids, const Id& id, const NameMatches* names) noexcept {
  return std::binary_search(ids.begin(), ids.end(), id) ||
         (names != nullptr && names->matches_any(id, ids));
}

}  // namespace

bool RuleEntry::applies(const Id& source, const Id& destination) const noexcept {
  return (is.from.count == kNoIndex || contains(from, source, names)) &&
         (is.to.count == kNoIndex || contains(to, destination, names));
}

Result<std::unique_ptr<const RuleSet>> RuleSet::create(std::span<const std::uint8_t> compiled,
                                                       unsigned workers, const NameMatches* names) {
  CompiledHeader header{};
  if (!Reader(compiled).take(header) || header.magic != kCompiledMagic) {
    return damaged("they have no header");
  }
  if (header.tenants > link::kMaxRules || header.rules > link::kMaxRules ||
      header.ids > link::kMaxRuleIds) {
    return damaged("there are too many");
  }
  std::unique_ptr<RuleSet> set(new RuleSet);
  if (auto ok = set->read_rules(compiled, header); !ok) return std::unexpected(ok.error());
  set->names_ = names;
  for (RuleEntry& rule : set->rules_)
    rule.names = names;
  if (auto ok = set->make_workers(workers); !ok) return std::unexpected(ok.error());
  return set;
}

Result<std::unique_ptr<const RuleSet>> RuleSet::join(std::span<const Part> parts, unsigned workers,
                                                     const NameMatches* names,
                                                     const RuleSet* previous) {
  std::unique_ptr<RuleSet> set(new RuleSet);
  set->names_ = names;
  for (const auto& [id, compiled, positions] : parts) {
    set->has_rules_[Big16(id).raw()] = 1;
    if (!compiled) {
      set->tenants_.push_back({.tenant = id, .is_rejected = true});
      continue;
    }
    if (compiled->tenants_.size() != 1 || compiled->tenants_[0].tenant != id ||
        compiled->rules_.size() != positions.size()) {
      return damaged("they are not those of the tenant");
    }
    set->tenants_.emplace_back(compiled->tenants_[0]).first =
        static_cast<std::uint32_t>(set->rules_.size());
    for (std::size_t i = 0; i < positions.size(); ++i) {
      RuleEntry& rule = set->rules_.emplace_back(compiled->rules_[i]);
      rule.is.position = positions[i];
      rule.names = names;
    }
    set->memory_bytes_ += compiled->memory_bytes_;
    set->parts_.push_back(compiled);
  }
  if (auto ok = set->make_workers(workers, previous); !ok) return std::unexpected(ok.error());
  return set;
}

Status RuleSet::read_rules(std::span<const std::uint8_t> compiled, const CompiledHeader& header) {
  Reader reader(compiled.subspan(sizeof header));
  std::uint32_t first = 0;
  for (std::uint32_t i = 0; i < header.tenants; ++i) {
    CompiledTenant from{};
    if (!reader.take(from)) return damaged("they are truncated");
    if (from.rules > header.rules - first || from.head_bytes > link::kMaxScannedBytes ||
        (i > 0 && from.tenant <= tenants_.back().tenant)) {
      return damaged("the entry of a tenant is invalid");
    }
    TenantRules& tenant = tenants_.emplace_back();
    tenant.tenant = from.tenant;
    tenant.head_bytes = from.head_bytes;
    tenant.first = first;
    tenant.count = from.rules;
    first += from.rules;
    has_rules_[Big16(from.tenant).raw()] = 1;
    if (auto ok = read_databases(compiled, from, tenant.database); !ok) return ok;
  }
  if (first != header.rules) return damaged("rules belong to no tenant");
  rules_.resize(header.rules);
  for (RuleEntry& rule : rules_)
    if (!reader.take(rule.is) || !in_range(rule.is))
      return damaged("the entry of a rule is invalid");
  ids_.resize(header.ids);
  for (Id& id : ids_)
    if (!reader.take(id)) return damaged("they are truncated");
  const auto find_ids = [&](const CompiledIds& where, std::span<const Id>& to) {
    if (where.count == kNoIndex) return true;
    if (where.first > ids_.size() || where.count > ids_.size() - where.first) return false;
    to = std::span(ids_).subspan(where.first, where.count);
    return std::ranges::is_sorted(to);
  };
  for (RuleEntry& rule : rules_)
    if (!find_ids(rule.is.from, rule.from) || !find_ids(rule.is.to, rule.to))
      return damaged("the ids of a rule are invalid");
  for (TenantRules& tenant : tenants_) {
    for (std::uint32_t i = 0; i < tenant.count; ++i) {
      const bool has_pattern = rules_[tenant.first + i].is.test == RuleTest::kPattern;
      if (!has_pattern) tenant.without_pattern.push_back(i);
      if (has_pattern && !tenant.database.single) return damaged("a database is missing");
    }
  }
  return {};
}

Status RuleSet::read_databases(std::span<const std::uint8_t> compiled, const CompiledTenant& from,
                               RuleDatabase& to) {
  const auto read = [&](const CompiledDatabase& where, auto& database) -> Status {
    if (where.bytes == 0) return {};
    if (where.offset > compiled.size() || where.bytes > compiled.size() - where.offset ||
        where.bytes > kMaxDatabaseBytes) {
      return damaged("a database is truncated");
    }
    hs_database_t* made = nullptr;
    const auto* bytes = reinterpret_cast<const char*>(compiled.data() + where.offset);
    const hs_error_t error = ::hs_deserialize_database(bytes, where.bytes, &made);
    database.reset(made, ::hs_free_database);
    switch (error) {
      case HS_SUCCESS:
        memory_bytes_ += where.bytes;
        return {};
      case HS_DB_PLATFORM_ERROR:
        return fail(ErrorCode::kUnsupported,
                    "a rule database was compiled for another type of processor");
      case HS_DB_VERSION_ERROR:
        return fail(ErrorCode::kUnsupported,
                    "a rule database was made by another version of Hyperscan");
      case HS_NOMEM:
        return fail(ErrorCode::kExhausted, "not enough memory for the rule databases");
      default:
        return damaged("a database is invalid");
    }
  };
  if (auto ok = read(from.single, to.single); !ok) return ok;
  return read(from.joined, to.joined);
}

// Makes a scratch that is large enough for all databases.
Status RuleSet::make_scratch(const RuleSet* previous) {
  if (previous != nullptr && !previous->scratch_) previous = nullptr;
  hs_scratch_t* scratch = nullptr;
  if (previous != nullptr && ::hs_clone_scratch(previous->scratch_.get(), &scratch) != HS_SUCCESS) {
    return no_memory();
  }
  for (const TenantRules& tenant : tenants_) {
    if (previous != nullptr && previous->has_rules(Big16(tenant.tenant).raw()) != 0 &&
        previous->tenants_[previous->find(tenant.tenant)].database.single ==
            tenant.database.single) {
      continue;
    }
    for (const auto* database : {tenant.database.single.get(), tenant.database.joined.get()}) {
      if (database == nullptr) continue;
      if (::hs_alloc_scratch(database, &scratch) != HS_SUCCESS) {
        ::hs_free_scratch(scratch);
        return no_memory();
      }
    }
  }
  scratch_.reset(scratch);
  return {};
}

Status RuleSet::make_workers(unsigned count, const RuleSet* previous) {
  if (auto ok = make_scratch(previous); !ok) return ok;
  std::size_t bytes = 0;
  if (scratch_) ::hs_scratch_size(scratch_.get(), &bytes);
  memory_bytes_ += bytes * count;
  for (unsigned i = 0; i < count; ++i) {
    auto worker = std::make_unique<RuleWorker>();
    hs_scratch_t* own = nullptr;
    if (scratch_ && ::hs_clone_scratch(scratch_.get(), &own) != HS_SUCCESS) return no_memory();
    worker->scratch.reset(own);
    worker->scans.resize(tenants_.size());
    worker->unread.resize(tenants_.size());
    worker->matches.resize(rules_.size());
    workers_.push_back(std::move(worker));
  }
  if (count == 0) scratch_.reset();  // a tenant's own set only had to be checked
  return {};
}

std::size_t RuleSet::find(std::uint16_t tenant) const noexcept {
  const auto at = std::ranges::lower_bound(tenants_, tenant, {}, &TenantRules::tenant);
  return static_cast<std::size_t>(at - tenants_.begin());
}

}  // namespace sluice::dataplane
