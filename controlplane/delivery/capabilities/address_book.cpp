#include "controlplane/delivery/capabilities/address_book.hpp"

#include <algorithm>

#include "controlplane/store/address_record.hpp"
#include "controlplane/store/sourced_key.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

static_assert(static_cast<std::uint8_t>(AddressOrigin::kCommand) == SourcedKey::kAddressByCommand);

std::vector<std::uint8_t> encode(const Expression& expression, const AddressSettings& settings) {
  return encode_address_record({.policy = static_cast<std::uint8_t>(settings.policy),
                                .prefer = static_cast<std::uint8_t>(settings.prefer),
                                .drain_s = settings.drain_s,
                                .text = std::string(expression.text())});
}

// Whether the entry counts against the limit of its tenant and is stored.
bool is_kept(AddressOrigin origin) {
  return origin == AddressOrigin::kCommand || origin == AddressOrigin::kAgent;
}

// Whether entries of this origin specify no settings. Such entries have the lowest precedence.
bool has_no_choice(AddressOrigin origin) {
  return origin == AddressOrigin::kAgent || origin == AddressOrigin::kRouter;
}

// The order of uses: kAllTenants becomes the last tenant.
std::pair<std::uint16_t, AddressOrigin> order_of(std::uint16_t tenant, AddressOrigin origin) {
  static_assert(AddressUse::kAllTenants == 0);
  return {static_cast<std::uint16_t>(tenant - 1), origin};
}

// Returns the position of the use for this tenant and origin, or the one at which to insert it.
auto position_of(auto& uses, std::uint16_t tenant, AddressOrigin origin) {
  return std::ranges::lower_bound(uses, order_of(tenant, origin), {}, [](const AddressUse& use) {
    return order_of(use.tenant, use.origin);
  });
}

// Returns the use for this tenant and origin; null if there is none.
auto* find_use(auto& uses, std::uint16_t tenant, AddressOrigin origin) {
  const auto at = position_of(uses, tenant, origin);
  const bool is_known = at != uses.end() && at->tenant == tenant && at->origin == origin;
  return is_known ? &*at : nullptr;
}

}  // namespace

void AddressBook::configure(const std::vector<std::pair<Expression, AddressUse>>& uses) {
  note_choice({});
  std::map<Id, std::vector<AddressUse>> wanted;
  for (const auto& [expression, use] : uses)
    wanted[expression.id()].push_back(use);
  std::vector<Id> outdated;
  for (auto& [id, booked] : addresses_) {
    const auto next = wanted.find(id);
    const auto is_outdated = [&](const AddressUse& use) {
      return use.origin == AddressOrigin::kConfiguration &&
             (next == wanted.end() || std::ranges::find(next->second, use) == next->second.end());
    };
    if (std::erase_if(booked.uses, is_outdated) > 0) outdated.push_back(id);
  }
  for (const auto& [expression, use] : uses)
    set(expression, use);
  for (const Id& id : outdated) {
    if (const auto at = addresses_.find(id); at != addresses_.end() && at->second.uses.empty()) {
      addresses_.erase(at);
    }
    tell(id);
  }
}

Status AddressBook::admit(const Id& address, const AddressUse& use) {
  if (find(address, use.tenant, use.origin) != nullptr) return {};
  const std::uint32_t limit = limit_of_ ? limit_of_(use.tenant) : kDefaultLimit;
  if (needed_of(use.tenant) >= limit) {
    return fail(ErrorCode::kExhausted,
                "tenant " + std::to_string(use.tenant) + " already has " + std::to_string(limit) +
                    " addresses, the maximum that tenants[].addresses allows");
  }
  if (auto ok = journal_ == nullptr ? Status{} : journal_->ready(); !ok) return ok;
  while (count_of(use.tenant) >= limit)
    release_oldest(use.tenant);
  return {};
}

void AddressBook::release_oldest(std::uint16_t tenant) {
  const Id address = holders_.abandoned().at(tenant).front();
  [[maybe_unused]] const auto removed = remove(address, tenant, AddressOrigin::kAgent);
}

// The tenants take turns.
void AddressBook::release_abandoned(WorkTime& time) {
  constexpr std::size_t kMostAtOnce = 1024;
  std::vector<std::uint16_t> tenants;
  for (std::size_t released = 0; released < kMostAtOnce; ++released) {
    if (tenants.empty()) {
      for (const auto& [tenant, addresses] : holders_.abandoned())
        if (time.allows(tenant)) tenants.push_back(tenant);
      if (tenants.empty()) return;
    }
    time.run(tenants.back(), [&] { release_oldest(tenants.back()); });
    tenants.pop_back();
  }
}

Status AddressBook::put(const Expression& expression, const AddressUse& use) {
  const Id id = expression.id();
  if (auto ok = admit(id, use); !ok) return ok;
  set(expression, use);
  save(expression, use);
  return {};
}

Status AddressBook::restore(const StoredAddress& stored, std::uint64_t now_ns) {
  const auto record = decode_address_record(stored.record);
  const auto corrupt = [](const std::string& why) {
    return fail(ErrorCode::kCorrupt, "the stored record of an address: " + why,
                ErrorSource::kStore);
  };
  if (!record || record->policy > kMaxMemberPolicy ||
      record->prefer > static_cast<std::uint8_t>(Nearness::kZone)) {
    return corrupt("its fields are invalid");
  }
  const auto expression = Expression::parse(record->text);
  if (!expression) return corrupt(expression.error().message());
  if (expression->id() != stored.address) return corrupt("its text belongs to another id");
  AddressUse use{.tenant = stored.tenant,
                 .origin = static_cast<AddressOrigin>(stored.origin),
                 .settings = {.policy = static_cast<GroupPolicy>(record->policy),
                              .prefer = static_cast<Nearness>(record->prefer),
                              .drain_s = record->drain_s},
                 .expires_ns = 0};
  if (use.origin == AddressOrigin::kAgent) use.expires_ns = now_ns + kLeaseSeconds * kNsPerSecond;
  if (use.origin != AddressOrigin::kAgent && use.origin != AddressOrigin::kCommand) {
    return corrupt("its origin is invalid");
  }
  set(*expression, use);
  if (use.origin == AddressOrigin::kAgent)
    holders_.hold({use.tenant, stored.address}, {}, now_ns, use.expires_ns);
  return {};
}

Status AddressBook::lease(const Expression& expression, std::uint16_t tenant, std::uint64_t now_ns,
                          const Id& agent) {
  AddressUse use{.tenant = tenant,
                 .origin = AddressOrigin::kAgent,
                 .settings = {},
                 .expires_ns = now_ns + kLeaseSeconds * kNsPerSecond};
  const Id id = expression.id();
  const auto at = addresses_.find(id);
  AddressUse* known =
      at == addresses_.end() ? nullptr : find_use(at->second.uses, tenant, AddressOrigin::kAgent);
  if (known != nullptr) {
    known->expires_ns = use.expires_ns;
  } else if (auto ok = put(expression, use); !ok) {
    return ok;
  }
  if (holders_.hold({tenant, id}, agent, now_ns, use.expires_ns)) save(expression, use);
  return {};
}

// The store does not know the agents of an entry, so an abandoned one would return as needed.
void AddressBook::agent_left(const Id& agent) {
  for (const auto& [tenant, address] : holders_.agent_left(agent)) {
    save(addresses_.at(address).expression,
         {.tenant = tenant, .origin = AddressOrigin::kAgent, .settings = {}}, true);
  }
}

void AddressBook::share(const Expression& expression, std::uint16_t tenant) {
  set(expression, {.tenant = tenant, .origin = AddressOrigin::kRouter, .settings = {}});
}

Status AddressBook::remove(const Id& address, std::uint16_t tenant, AddressOrigin origin) {
  const auto at = addresses_.find(address);
  if (at == addresses_.end() || find_use(at->second.uses, tenant, origin) == nullptr) {
    return fail(ErrorCode::kNotFound, "no such capability address");
  }
  if (!has_no_choice(origin)) note_choice(at->second.expression.text());
  at->second.uses.erase(position_of(at->second.uses, tenant, origin));
  if (is_kept(origin) && --counts_[tenant] == 0) counts_.erase(tenant);
  const bool was_abandoned = origin == AddressOrigin::kAgent && holders_.erase({tenant, address});
  if (!was_abandoned)
    save(at->second.expression, {.tenant = tenant, .origin = origin, .settings = {}}, true);
  if (at->second.uses.empty()) addresses_.erase(at);
  tell(address);
  return {};
}

void AddressBook::forget(std::uint16_t tenant) {
  std::vector<std::pair<Id, AddressOrigin>> kept;
  for (const auto& [id, booked] : addresses_) {
    for (const AddressUse& use : booked.uses)
      if (use.tenant == tenant && is_kept(use.origin)) kept.emplace_back(id, use.origin);
  }
  for (const auto& [id, origin] : kept) {
    [[maybe_unused]] const auto removed = remove(id, tenant, origin);
  }
}

void AddressBook::expire(std::uint64_t now_ns, WorkTime& time) {
  holders_.set_time(now_ns);
  std::vector<std::pair<Id, std::uint16_t>> over;
  for (const auto& [id, booked] : addresses_) {
    for (const AddressUse& use : booked.uses)
      if (use.expires_ns != 0 && use.expires_ns <= now_ns) over.emplace_back(id, use.tenant);
  }
  for (const auto& use : over) {
    if (!time.allows(use.second)) continue;
    time.run(use.second, [&] {
      [[maybe_unused]] const auto removed = remove(use.first, use.second, AddressOrigin::kAgent);
    });
  }
}

void AddressBook::set(const Expression& expression, const AddressUse& use) {
  if (!has_no_choice(use.origin)) note_choice(expression.text());
  const Id id = expression.id();
  BookedAddress& booked = addresses_.try_emplace(id, BookedAddress{expression, {}}).first->second;
  AddressUse* known = find_use(booked.uses, use.tenant, use.origin);
  if (known == nullptr) {
    booked.uses.insert(position_of(booked.uses, use.tenant, use.origin), use);
    if (is_kept(use.origin)) ++counts_[use.tenant];
  } else if (*known == use) {
    return;
  } else {
    *known = use;
  }
  tell(id);
}

const BookedAddress* AddressBook::find(const Id& address) const {
  const auto at = addresses_.find(address);
  return at == addresses_.end() ? nullptr : &at->second;
}

const AddressUse* AddressBook::find(const Id& address, std::uint16_t tenant,
                                    AddressOrigin origin) const {
  const BookedAddress* booked = find(address);
  return booked == nullptr ? nullptr : find_use(booked->uses, tenant, origin);
}

// Returns the settings for a tenant: the first of its own entries, or else of those for all
// tenants. Agents, other routers and entries with only thresholds specify no settings, so their
// entries count only if there are no others.
const AddressSettings* AddressBook::settings(const Id& address, std::uint16_t tenant) const {
  const BookedAddress* booked = find(address);
  if (booked == nullptr) return nullptr;
  const AddressSettings* found = nullptr;
  for (const auto whose : {tenant, AddressUse::kAllTenants}) {
    const auto first = position_of(booked->uses, whose, AddressOrigin{});
    for (auto use = first; use != booked->uses.end() && use->tenant == whose; ++use) {
      if (use->sets_policy && !has_no_choice(use->origin)) return &use->settings;
      found = &use->settings;
    }
  }
  return found;
}

bool AddressBook::has_policy(const Id& address, std::uint16_t tenant) const {
  const AddressSettings* found = settings(address, tenant);
  return found != nullptr &&
         (found->policy != GroupPolicy::kRoundRobin || found->prefer != Nearness::kAny);
}

std::size_t AddressBook::count_of(std::uint16_t tenant) const {
  const auto at = counts_.find(tenant);
  return at == counts_.end() ? 0 : at->second;
}

void AddressBook::note_choice(std::string_view address) {
  ++choices_version_;
  if (choosing_) choosing_(address);
}

void AddressBook::tell(const Id& address) const {
  if (changed_) changed_(address);
}

void AddressBook::save(const Expression& expression, const AddressUse& use, bool removed) {
  if (journal_ == nullptr || !is_kept(use.origin)) return;
  journal_->address_changed(
      {expression.id(), use.tenant, static_cast<std::uint8_t>(use.origin),
       removed ? std::vector<std::uint8_t>() : encode(expression, use.settings)});
}

}  // namespace sluice::controlplane
