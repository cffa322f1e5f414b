// Records who uses which address, and how the dataplane should choose among the address's members.
// An address is the canonical text of a name, pattern or expression (sluice/base/expression.hpp).
// Names need no entry: every tenant can address the capabilities that agents offer. Entries come
// from the configuration, from commands, and from agents that ask for an expression; an agent's
// entries expire if it does not renew them, and give way earlier if it has left and room is short.
// Control thread only; time is injected.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/delivery/capabilities/address_holders.hpp"
#include "controlplane/delivery/capabilities/address_journal.hpp"
#include "controlplane/registry/shares.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/result.hpp"
#include "sluice/route/group.hpp"

namespace sluice::controlplane {

// Which members are preferred if they are available.
enum class Nearness : std::uint8_t {
  kAny = 0,
  kRouter = 1,  // agents of this router, then others
  kZone = 2,    // agents of this router, then those of routers in its zone, then others
};

struct AddressSettings {
  GroupPolicy policy = GroupPolicy::kRoundRobin;
  Nearness prefer = Nearness::kAny;
  std::uint32_t drain_s = 30;  // how long a drained agent keeps its routing keys

  friend bool operator==(const AddressSettings&, const AddressSettings&) = default;
};

enum class AddressOrigin : std::uint8_t {
  kConfiguration = 1,
  kCommand = 2,
  kAgent = 3,   // an agent has asked for the expression
  kRouter = 4,  // other routers use it; not stored
};

struct AddressUse {
  static constexpr std::uint16_t kAllTenants = 0;

  std::uint16_t tenant = kAllTenants;
  AddressOrigin origin = AddressOrigin::kConfiguration;
  AddressSettings settings;
  std::uint64_t expires_ns = 0;  // monotonic; 0: never
  bool sets_policy = true;       // false: the settings apply only if no other entry has any

  friend bool operator==(const AddressUse&, const AddressUse&) = default;
};

struct BookedAddress {
  Expression expression;
  // At most one for each tenant and origin; sorted by both, those for all tenants last. Thousands
  // of tenants can use the same expression.
  std::vector<AddressUse> uses;
};

class AddressBook {
 public:
  static constexpr std::uint32_t kLeaseSeconds = 300;
  static constexpr std::uint32_t kDefaultLimit = 10'000;

  // Sets the function to call for an address whose entries have changed.
  void on_change(std::function<void(const Id&)> changed) { changed_ = std::move(changed); }
  // Sets the function to call just before entries of the configuration or of commands change. It
  // gets their address, or an empty text for a new configuration.
  void on_choice(std::function<void(std::string_view)> choosing) {
    choosing_ = std::move(choosing);
  }
  void set_journal(AddressJournal* journal) { journal_ = journal; }
  // Sets how many addresses each tenant may have; configured addresses do not count.
  void set_limit(std::function<std::uint32_t(std::uint16_t tenant)> limit_of) {
    limit_of_ = std::move(limit_of);
  }

  // Replaces all entries that came from the configuration.
  void configure(const std::vector<std::pair<Expression, AddressUse>>& uses);
  // Adds an entry or changes its settings. Errors: kExhausted, and kUnavailable if it cannot be
  // stored.
  Status put(const Expression& expression, const AddressUse& use);
  // Restores an entry that an earlier process stored. An agent's entry gets a full lease, so that
  // the agent has time to renew it. Error: kCorrupt.
  Status restore(const StoredAddress& stored, std::uint64_t now_ns);
  // Records that an agent uses the expression for the next kLeaseSeconds. If `agent` is not nil,
  // call agent_left() when it leaves.
  Status lease(const Expression& expression, std::uint16_t tenant, std::uint64_t now_ns,
               const Id& agent = {});
  void agent_left(const Id& agent);
  // Records that the tenant, which may be kAllTenants, uses the expression at other routers.
  void share(const Expression& expression, std::uint16_t tenant);
  // Removes an entry. kNotFound: there is no such entry.
  Status remove(const Id& address, std::uint16_t tenant, AddressOrigin origin);
  // Removes all entries of a deleted tenant that do not come from the configuration.
  void forget(std::uint16_t tenant);
  // Removes entries that were not renewed, as far as their tenants have time for it. Call it every
  // few seconds.
  void expire(std::uint64_t now_ns, WorkTime& time);
  // Removes entries whose agents have all left, as far as their tenants have time for it.
  void release_abandoned(WorkTime& time);

  const BookedAddress* find(const Id& address) const;
  const AddressUse* find(const Id& address, std::uint16_t tenant, AddressOrigin origin) const;
  const std::map<Id, BookedAddress>& all() const { return addresses_; }
  // Returns the settings for this tenant: its own, or else those for all tenants; null if there are
  // none. Settings from the configuration have the highest precedence, then settings from commands,
  // then those from agents.
  const AddressSettings* settings(const Id& address, std::uint16_t tenant) const;
  // Returns whether these settings choose members differently from the default ones.
  bool has_policy(const Id& address, std::uint16_t tenant) const;
  std::size_t count_of(std::uint16_t tenant) const;
  // Like count_of(), without the entries whose agents have all left.
  std::size_t needed_of(std::uint16_t tenant) const {
    return count_of(tenant) - holders_.abandoned_of(tenant);
  }
  // Grows when entries of the configuration or of commands may have changed.
  std::uint64_t choices_version() const { return choices_version_; }

 private:
  Status admit(const Id& address, const AddressUse& use);
  void release_oldest(std::uint16_t tenant);
  void set(const Expression& expression, const AddressUse& use);
  void note_choice(std::string_view address);
  void tell(const Id& address) const;
  void save(const Expression& expression, const AddressUse& use, bool removed = false);

  std::map<Id, BookedAddress> addresses_;
  std::map<std::uint16_t, std::size_t> counts_;  // by tenant, without those of the configuration
  AddressHolders holders_;
  std::function<void(const Id&)> changed_;
  std::function<void(std::string_view)> choosing_;
  std::function<std::uint32_t(std::uint16_t)> limit_of_;
  AddressJournal* journal_ = nullptr;
  std::uint64_t choices_version_ = 0;
};

}  // namespace sluice::controlplane
