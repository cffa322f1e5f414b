// Compares the tenants of two routers. Messages carry only a tenant's number, so the same number
// must mean the same tenant at both routers.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "replication.pb.h"
#include "sluice/agent/seal.hpp"

namespace sluice::replication {

struct Sealing {
  Seal seal = Seal::kOff;
  bool readable = false;

  friend bool operator==(const Sealing&, const Sealing&) = default;
};

struct TenantDifference {
  enum class Kind : std::uint8_t {
    kOtherName,    // one key, two names: the tenant has been renamed at one of the routers
    kOtherKey,     // one name, two keys: a token is valid at only one of the routers
    kOtherTenant,  // two names, and not known to have the same key
    kOnlyHere,     // the other router does not have the tenant, so its agents cannot register there
    kOnlyThere,    // this router does not have it
    kSwappedKeys,  // each router accepts the key with which the other makes tokens: harmless
    kOtherPreviousKey,  // one key, but a second one is accepted at only one of the routers
    kOtherTokens,       // only one of the routers accepts tokens
    kOtherSeal,         // seal or seal-readable differ; this can come beside another kind
  };
  std::uint16_t number = 0;
  Kind kind{};
  std::string here;  // names; empty for the router that does not have the tenant
  std::string there;
  Sealing sealing_here = {};  // only for kOtherSeal
  Sealing sealing_there = {};

  friend bool operator==(const TenantDifference&, const TenantDifference&) = default;
};

// Returns the tenants that only one of the routers has, or that both have under one number, but not
// with the same data; in the order of their numbers.
std::vector<TenantDifference> compare_tenants(std::span<const Tenant> here,
                                              std::span<const Tenant> there);

// The tenants of one or more other routers.
struct TenantList {
  std::vector<Tenant> tenants;
  std::vector<TenantDifference> differences;  // from this router's tenants
  std::vector<std::uint16_t> other_tenants;   // sorted numbers of the differences kOtherTenant
};

// The tenants of all other routers, compared with those of this one. Usually all routers have the
// same ones, and they then share a list: it is stored and compared once. One thread.
class TenantLists {
 public:
  // Replaces this router's tenants, and compares all lists with them.
  void set_own(std::vector<Tenant> own);
  const std::vector<Tenant>& own() const { return own_; }
  // The list with these tenants. It is kept up to date while the caller keeps the pointer.
  std::shared_ptr<const TenantList> share(std::vector<Tenant> tenants);
  std::size_t size() const { return lists_.size(); }

 private:
  void compare(TenantList& list) const;

  std::vector<Tenant> own_;
  std::unordered_multimap<std::size_t, std::weak_ptr<TenantList>> lists_;  // by a hash
};

}  // namespace sluice::replication
