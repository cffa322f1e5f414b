// Saves agents, peers and tenants so that they survive a restart: collects changes, writes them to
// the durable index in batches, and reports when they are durable. Control thread only; the writes
// themselves run on other threads and report back through `post`.
//
// If the disk fails, no change is lost: writing is repeated every second, with the latest state of
// whatever changed in the meantime. Until a write succeeds, new agents are refused. An index that
// could be opened but cannot be written is treated the same way from the start, and so is one that
// has not finished a write for eight seconds.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <memory_resource>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "controlplane/delivery/capabilities/address_journal.hpp"
#include "controlplane/registry/agent.hpp"
#include "controlplane/registry/observer.hpp"
#include "controlplane/registry/revocations.hpp"
#include "controlplane/routing/tables/peer_journal.hpp"
#include "controlplane/state/records/stored_tenant.hpp"
#include "controlplane/store/write_batch.hpp"

namespace sluice::controlplane {

class Peers;
struct Registry;

struct JournalInfo {
  std::uint64_t waiting = 0;  // changed agents, peers and tenants that are not durable yet
  std::uint64_t written = 0;  // records written since the start
  std::uint64_t batches = 0;
  std::uint64_t failures = 0;          // batches that could not be written
  std::uint64_t failing_since_ns = 0;  // monotonic; 0: writes succeed
  std::string error;                   // error of the last failed write; empty: writes succeed
};

class Journal final : public RegistryObserver, public PeerJournal, public AddressJournal {
 public:
  // Writes a batch, and calls back on any thread when the batch is durable or has failed.
  using Write = std::function<void(store::WriteBatch, std::function<void(Status)>)>;
  // Runs a function on the control thread soon. May be called from any thread.
  using Post = std::function<void(std::function<void()>)>;
  using Clock = std::function<Time()>;
  // Returns the error that the index would now return for every write, without trying to write.
  using Health = std::function<Status()>;

  Journal(Registry& registry, Peers& peers, Write write, Post post, Clock clock);
  ~Journal() override;

  // Returns an error while changes cannot be saved (disk full, read-only). New agents are then
  // refused with this error; known agents continue in memory.
  Status ready() const override;
  void record_changed(const Id& id, std::uint16_t tenant) override;
  void peer_changed(std::string_view name) override;
  void address_changed(StoredAddress stored) override;
  void revocation_changed(const RevocationKey& key);
  // Saves `record` for an agent that has left the registry but must stay in the store. The registry
  // is not consulted for this id until record_changed() is called for it.
  void parked(const Id& id, std::uint16_t tenant, std::vector<std::uint8_t> record);

  // Sets the data to store about a tenant; nullptr deletes it.
  void tenant_changed(std::uint16_t tenant, const StoredTenant* stored);

  struct Record {
    Id id;
    std::uint16_t tenant;
    std::vector<std::uint8_t> bytes;
  };
  // Returns the parked agents of these tenants whose records are not durable yet.
  std::vector<Record> parked_of(const std::set<std::uint16_t>& tenants) const;
  // Call this before reading the records of these tenants from the current state of the index.
  // Until end_reading(), is_newer() returns whether an agent has a change that is missing in this
  // state.
  void begin_reading(const std::set<std::uint16_t>& tenants);
  bool is_newer(const Id& id, std::uint16_t tenant) const;
  void end_reading();

  // Calls back when all earlier changes are durable, or when writing them has failed.
  void when_durable(std::function<void(Status)> callback);
  // Call this periodically: repeats failed writes, and notices an index that hangs or has failed.
  void tick();
  // Call this before an orderly stop: passes all changes to the index, including the latest
  // renewals. Functions that are posted afterwards need not run.
  void finish();
  JournalInfo info() const;
  // Sets the function that is called when writes begin to fail and when they work again; used for
  // the log.
  void on_state(std::function<void(const Status&)> tell) { tell_ = std::move(tell); }
  // Sets the function that checks the health of the index. It is called at once, and later by
  // tick() while no write is pending; a pending write would detect a fault anyway.
  void watch(Health health);

 private:
  struct Key {
    Id id;
    std::uint16_t tenant;
    friend bool operator==(const Key&, const Key&) = default;
  };
  struct KeyHash {
    std::size_t operator()(const Key& key) const noexcept { return IdHash()(key.id) + key.tenant; }
  };
  using KeySet = std::pmr::unordered_set<Key, KeyHash>;
  static constexpr std::size_t kQueuedParts = 64;
  struct Batch {
    std::uint64_t number = 0;  // starts at 1
    std::vector<Key> agents;
    std::vector<Id> departed;  // those of `agents` that have left
    std::vector<std::string> peers;
    std::set<std::uint16_t> tenants;
    std::vector<StoredAddress> addresses;
    std::vector<RevocationKey> revocations;
    std::uint64_t through = 0;

    std::uint64_t records() const {
      return agents.size() + peers.size() + tenants.size() + addresses.size() + revocations.size();
    }
  };
  struct Parked {
    std::vector<std::uint8_t> record;
    std::uint64_t batch = 0;  // latest batch with this record; 0: none yet
  };
  struct Reading {
    std::set<std::uint16_t> tenants;
    std::unordered_set<Key, KeyHash> newer;
  };
  struct Waiter {
    std::uint64_t through;
    std::function<void(Status)> callback;
  };

  KeySet& queued(const Key& key) { return queued_[(KeyHash()(key) >> 16) % kQueuedParts]; }
  void enqueue(const Key& key);
  bool has_work() const;
  void note(std::uint64_t things);
  void post_flush();
  void flush();
  void write_one();
  Batch take_batch();
  void fill(Batch& batch, store::WriteBatch& out);
  void encode(const Key& key, Batch& batch, Time now);
  void written(const std::shared_ptr<const Batch>& batch, const Status& status);
  void unpark_durable(const Batch& batch);
  void owe_again(const Batch& batch);
  void settle(std::uint64_t through, const Status& status);
  void set_failing(const Status& status);
  void note_silence(std::uint64_t passed_ns);

  Registry& registry_;
  Peers& known_peers_;
  Write write_;
  Post post_;
  Clock clock_;
  std::deque<Key> agents_;  // changed and not in a batch yet, each once
  // The same. A set stands still while it grows, and a failed disk can leave millions waiting.
  std::pmr::unsynchronized_pool_resource pool_;
  std::pmr::vector<KeySet> queued_;
  std::unordered_map<Key, Parked, KeyHash> parked_;  // kept until their records are durable
  std::vector<std::string> peers_;
  std::set<std::uint16_t> tenants_;
  std::vector<StoredAddress> addresses_;  // of one address: in the order of the changes
  StoredTenants stored_tenants_;          // the state that should be stored
  std::set<RevocationKey> revocations_;
  std::optional<Reading> reading_;
  bool flush_posted_ = false;
  std::vector<std::shared_ptr<const Batch>> in_flight_;
  std::uint64_t noted_ = 0;  // number of changes so far
  std::uint64_t taken_ = 0;  // number of these changes that are in a batch
  std::uint64_t done_ = 0;   // number of these changes that are durable; batches finish in order
  std::deque<Waiter> waiters_;
  std::vector<std::uint8_t> record_;
  JournalInfo info_;
  std::optional<Error> failing_;
  std::uint64_t retry_ns_ = 0;
  std::uint64_t ticked_ns_ = 0;
  std::uint64_t silent_ns_ = 0;  // for how long batches have been in flight without a result
  std::function<void(const Status&)> tell_;
  Health health_;
};

// Format of a peer's record: version (1), UDP port (2), address (16).
std::vector<std::uint8_t> encode_peer(const Endpoint& address);
Result<Endpoint> decode_peer(std::string_view name, std::span<const std::uint8_t> bytes);

// Format of a tenant's record under its number (2): version (1), away (1), name.
std::vector<std::uint8_t> encode_tenant(const StoredTenant& tenant);
Result<std::pair<std::uint16_t, StoredTenant>> decode_tenant(std::span<const std::uint8_t> key,
                                                             std::span<const std::uint8_t> bytes);

}  // namespace sluice::controlplane
