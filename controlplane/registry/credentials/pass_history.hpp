// Remembers the passes with which agents have registered, so that the router can warn before the
// pass of a periodic job or an idle gateway client expires. It holds no secrets. A pass stays until
// it expires, is renewed here, its service starts to use a newer one, or a pass that matters more
// needs the room. After that only its expiry is kept, for a later revocation by id. The latest
// revocations are remembered too, because their records expire with their passes, which must still
// not be renewed. Control thread only.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "controlplane/registry/credentials/credential.hpp"
#include "controlplane/registry/credentials/pass_map.hpp"

namespace sluice::controlplane {

// Says how much a pass matters, in ascending order.
enum class PassStanding : std::uint8_t {
  kAbandoned,  // It has no agent, and is short, revoked or has been idle for very long.
  kUsedOnce,   // It has no agent, and may have belonged to a single task.
  kInUse,
  kRecurring,  // It has no agent, but was used for so long that it will probably return.
};

class PassHistory {
 public:
  static constexpr std::size_t kCapacity = 10'000;  // This is the default of store.passes.
  // api/health/rows_agents.cpp applies these two times to the list of passes.
  static constexpr std::uint64_t kShortS = 86'400;
  static constexpr std::uint64_t kLongestIdleS = std::uint64_t{35} * 86'400;
  static constexpr std::uint64_t kRecurringS = std::uint64_t{12} * 3600;

  struct Key {
    std::uint16_t tenant = 0;
    std::string service;
    std::uint32_t expires_s = 0;
    std::uint64_t id = 0;

    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Entry {
    std::uint32_t issued_s = 0;
    std::uint32_t tenant_key = 0;  // as Credential::key
    std::uint64_t used_s = 0;
    std::uint64_t first_used_s = 0;
    // The history sets these two.
    PassStanding standing = PassStanding::kAbandoned;
    bool is_short = false;

    std::pair<PassStanding, std::uint64_t> rank() const { return {standing, used_s}; }
  };
  struct PassId {
    std::uint16_t tenant = 0;
    std::uint64_t id = 0;

    friend auto operator<=>(const PassId&, const PassId&) = default;
  };
  // This is all that remains of an entry.
  struct Expiry {
    std::uint32_t expires_s = 0;
    std::uint64_t noted_s = 0;
    bool is_short = false;

    std::uint64_t rank() const { return noted_s; }
  };
  struct RevocationEvent {
    std::uint64_t time_ns = 0;
    std::uint16_t tenant = 0;
    std::uint64_t id = 0;
    bool in_force = false;  // false if the revocation was undone
    bool is_short = false;  // The pass is known to expire within kShortS of the revocation.

    std::uint64_t rank() const { return time_ns; }
  };
  using Entries = PassMap<Key, Entry>::Map;
  using Expiries = PassMap<PassId, Expiry>::Map;
  using RevocationEvents = PassMap<PassId, RevocationEvent>::Map;
  using IsRevoked = std::function<bool(const Credential& pass)>;

  // `capacity` is the limit of each PassMap.
  explicit PassHistory(std::size_t capacity = kCapacity)
      : entries_(capacity), expiries_(capacity), revocations_(capacity) {}

  static bool is_short(std::uint32_t issued_s, std::uint32_t expires_s) {
    return expires_s <= issued_s + kShortS;
  }
  // The result points into `key`.
  static Credential pass_of(const Key& key, const Entry& entry);

  // Sets the time for the other functions. Once a minute, it removes expired passes and finds the
  // abandoned ones.
  void tick(std::uint64_t now_s, const IsRevoked& is_revoked = {});
  // Call these for the first and after the last lease of a pass.
  void begin_use(const Credential& pass);
  void end_use(const Credential& pass) { touch(pass, false); }
  // Call this instead of begin_use() for a lease from the store.
  void resume_use(const Credential& pass);
  void forget(const Key& key);
  void restore(Key key, Entry entry);
  void note_expiry(const PassId& pass, const Expiry& expiry);
  void note_revocation(const RevocationEvent& event);

  bool was_revoked(std::uint16_t tenant, std::uint64_t id) const;
  const Entries& entries() const noexcept { return entries_.all(); }
  const Expiries& expiries() const noexcept { return expiries_.all(); }
  const RevocationEvents& revocations() const noexcept { return revocations_.all(); }
  // Returns the number of a tenant's lasting passes that are not abandoned, and their limit.
  std::uint64_t needed(std::uint16_t tenant) const { return needed_.of(tenant); }
  std::uint64_t limit_of(std::uint16_t tenant) const {
    return entries_.room(false).limit_of(tenant);
  }
  // Returns whether the entries need to be saved again.
  bool take_change() noexcept { return std::exchange(has_changed_, false); }

 private:
  using Iterator = Entries::const_iterator;

  static Key key_of(const Credential& pass);
  static bool is_needed(const Entry& entry);
  PassStanding idle_standing(const Entry& entry) const;
  bool touch(const Credential& pass, bool is_in_use);
  void add(Key key, const Entry& entry);
  void change(Iterator at, const Entry& entry);
  Iterator retire(Iterator at);
  void note_gone(const Key& key, const Entry& entry);

  PassMap<Key, Entry> entries_;
  PassMap<PassId, Expiry> expiries_;
  PassMap<PassId, RevocationEvent> revocations_;
  TenantCounts needed_;
  std::uint64_t now_s_ = 0;
  bool has_changed_ = false;
};

}  // namespace sluice::controlplane
