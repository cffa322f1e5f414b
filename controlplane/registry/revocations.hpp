// The passes and tokens that operators have withdrawn. A record is only ever replaced by a greater
// one, so routers that unite their records in any order end with the same ones; undoing a
// revocation is a record, too. A check takes one look-up for the id, one for the pass, and one for
// each shape of pattern in use, however many records there are. Control thread only, except for the
// plain functions; time is injected.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sluice/base/ids.hpp"
#include "sluice/base/result.hpp"

namespace sluice::controlplane {

// What a record is about.
struct Revoked {
  enum class Kind : std::uint8_t { kPass, kAgent, kPattern };

  // Takes the id of a pass, the id or name of an agent, a service, or a pattern of names. An error
  // does not repeat a text that may be a secret.
  static Result<Revoked> parse(std::string_view text);

  Kind kind = Kind::kPass;
  std::string text;        // canonical: ids in lower case, patterns with four parts
  std::uint64_t pass = 0;  // of kPass
  Id agent;                // of kAgent
  unsigned shape = 0;      // of kPattern: a bit for each part that is a wildcard
};
std::string_view to_string(Revoked::Kind kind) noexcept;

struct RevocationKey {
  std::uint16_t tenant = 0;
  std::string what;  // Revoked::text

  friend auto operator<=>(const RevocationKey&, const RevocationKey&) = default;
};

// The order of the members decides which of two records is the greater one. Times count from the
// Unix epoch.
struct Revocation {
  std::uint64_t time_ns = 0;   // of the command, but after that of the record that it replaced
  bool in_force = false;       // false: undone
  std::uint64_t issued_s = 0;  // for agents and patterns: voids what was issued up to this second
  std::uint64_t ends_s = 0;    // when the record is no longer needed; 0: never, or not known yet
  std::string user;

  bool has_ended(std::uint64_t now_s) const noexcept { return ends_s != 0 && ends_s <= now_s; }
  friend auto operator<=>(const Revocation&, const Revocation&) = default;
};

// Checks a record from the store or from another router. Errors: kCorrupt.
Status check_revocation(std::string_view what, const Revocation& record);

// A valid credential and the agent that uses it.
struct Presented {
  std::uint16_t tenant = 0;
  Id id;
  std::string_view name;              // empty: not known
  std::optional<std::uint64_t> pass;  // its id; none: a token
  std::uint64_t issued_s = 0;         // 0 for a token
};

class Revocations {
 public:
  static constexpr std::size_t kMostInForce = 100'000;  // of a tenant; limits revoke()
  // Beyond that, there is this much room for revocations that come one at a time, as for a leak,
  // and as much again for patterns that cover many services and so let an operator make room.
  static constexpr std::size_t kReserve = 10'000;
  // Including undone ones, of which the oldest give way at this limit. Leaves room for uniting the
  // records of routers that were apart.
  static constexpr std::size_t kMostRecords = 4 * kMostInForce;
  static constexpr std::size_t kMostUserBytes = 128;
  // A router that is away for longer brings an undone revocation back.
  static constexpr std::uint64_t kUndoneKeptS = std::uint64_t{90} * 86'400;
  // How far issue_time_s() and Order::ahead_s may go beyond the clock.
  static constexpr std::uint64_t kMostAheadS = 25;
  static constexpr std::uint64_t kKeptAfterEndS = 600;  // at least; at most twice as long
  static constexpr std::size_t kBuckets = 256;

  using Records = std::map<RevocationKey, Revocation>;
  using Record = Records::value_type;
  using Done = std::function<void(Status)>;

  // `effect` implements when_in_effect().
  using Effect = std::function<void(Done)>;
  static void immediate_effect(const Done& done) { done({}); }
  explicit Revocations(Effect effect = immediate_effect) : effect_(std::move(effect)) {}
  Revocations(const Revocations&) = delete;
  Revocations& operator=(const Revocations&) = delete;

  struct Verdict {
    const Record* record = nullptr;  // that voids the credential
    // The token is for a name that the router does not know, and a pattern may match that name.
    bool needs_name = false;

    explicit operator bool() const noexcept { return record != nullptr || needs_name; }
  };
  Verdict check(const Presented& presented) const;

  struct Order {
    std::uint16_t tenant = 0;
    std::string_view user;
    std::uint64_t now_ns = 0;
    std::uint64_t ahead_s = 0;  // by which the clock of a router that issues passes may be ahead
  };
  // Revokes all or, with kExhausted, none.
  Status revoke(const std::vector<Revoked>& all, const Order& order);
  // Undoes all or, with kNotFound, none. Succeeds for what has been undone before.
  Status undo(const std::vector<Revoked>& all, const Order& order);
  // Takes a checked record of the store or of another router if it is greater than the known one.
  // kExhausted: the tenant has kMostRecords in force.
  Status merge(const RevocationKey& key, Revocation record, std::uint64_t now_s);
  // Lets the record of a pass end with it. An id alone does not tell when that is. Returns whether
  // the pass is revoked.
  bool note_end(std::uint16_t tenant, std::uint64_t pass, std::uint64_t ends_s);
  // Returns the time of issue for a new pass: no earlier record voids it, and every later one does.
  std::uint64_t issue_time_s(std::uint16_t tenant, std::uint64_t now_s);
  // Call this periodically. Erases records some time after their end, so that a clock that is wrong
  // for a moment erases none.
  void expire(std::uint64_t monotonic_ns, std::uint64_t now_s);
  void forget(std::uint16_t tenant);

  // `changed` is called when a record was set or, with null, erased. It must not change records.
  using Observer = std::function<void(const RevocationKey&, const Revocation*)>;
  void observe(Observer changed) { observers_.push_back(std::move(changed)); }
  // Calls back, possibly at once, when all records so far are on the disk and the dataplane has no
  // route to an agent that they void; or with the reason why that is not so.
  void when_in_effect(Done done) const { effect_(std::move(done)); }

  const Records& records() const { return records_; }
  std::size_t in_force() const { return in_force_; }
  std::size_t in_force(std::uint16_t tenant) const;
  // Grows whenever a record is set; never 0.
  std::uint64_t version() const { return version_; }
  // Routers with the same sum for a bucket have the same records in it.
  const std::array<std::uint64_t, kBuckets>& sums() const { return sums_; }
  static std::size_t bucket_of(const RevocationKey& key) noexcept;
  // Counts the records that were not taken because of a limit.
  std::uint64_t over_limit() const { return over_limit_; }

 private:
  // The records of a tenant that are in force, by what a check knows.
  struct Lookup {
    std::unordered_map<std::uint64_t, const Record*> passes;
    std::unordered_multimap<Id, const Record*, IdHash> agents;  // by id and by name: two records
    std::unordered_map<std::string_view, const Record*> patterns;
    std::set<std::pair<std::uint64_t, std::string_view>> undone;  // by Revocation::time_ns
    std::array<std::uint32_t, 16> shapes{};  // number of patterns by Revoked::shape
    std::size_t records = 0;                 // including undone ones
    std::uint64_t voided_s = 0;              // the latest Revocation::issued_s
    std::uint64_t issued_s = 0;              // the latest result of issue_time_s()

    std::size_t in_force() const { return passes.size() + agents.size() + patterns.size(); }
    const Record* match(std::string_view name, std::uint64_t since_s) const;
  };

  const Revocation* find(std::uint16_t tenant, const std::string& what) const;
  void set(const RevocationKey& key, Revocation record);
  void trim(std::uint16_t tenant);
  void erase(Records::const_iterator at);
  void enter(const Record& record);
  void withdraw(const Record& record);

  Records records_;
  std::unordered_map<std::uint16_t, Lookup> tenants_;
  std::set<std::pair<std::uint64_t, RevocationKey>> ending_;  // by Revocation::ends_s
  std::array<std::uint64_t, kBuckets> sums_{};
  std::size_t in_force_ = 0;
  std::uint64_t version_ = 1;
  std::vector<Observer> observers_;
  Effect effect_;
  std::uint64_t over_limit_ = 0;
  std::uint64_t next_look_ns_ = 0;  // at the clock, by expire()
  std::uint64_t seen_s_ = 0;        // at the last look
  std::uint64_t certain_s_ = 0;     // the lesser of the last two
};

}  // namespace sluice::controlplane
