// The durable route index: tables of keys, separated by tenant, that survive crashes and power
// loss. This header is the public interface of the directory, together with write_batch.hpp,
// snapshot.hpp and maintenance.hpp.
//
// Threads: any method of Index may be called from any thread at any time. Reads take no lock and
// never wait for writes or compaction. Writes may wait for the disk, or for compaction if it is
// behind. A write that returned success is as durable as the fsync policy says and visible to every
// later read. After a crash, a batch is there completely or not at all. Damaged data is never
// returned: a call that needs a damaged file fails with kCorrupt and names the file.
//
// A read that runs during a write sees each key, and each element of a set, as it was at some
// moment of the read. So it may see only a part of a batch that is being applied, even within one
// set. A snapshot contains each batch completely or not at all.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/store/entry.hpp"
#include "controlplane/store/index_metrics.hpp"
#include "controlplane/store/log/fsync_policy.hpp"
#include "controlplane/store/maintenance.hpp"
#include "controlplane/store/shard.hpp"
#include "controlplane/store/snapshot.hpp"
#include "controlplane/store/table_spec.hpp"
#include "controlplane/store/write_batch.hpp"
#include "sluice/base/result.hpp"

namespace sluice::controlplane::store {

class Fs;

struct IndexOptions {
  std::string directory;  // created if it does not exist
  // Tables to add to the tables of the store. A table whose id is already in the store must be
  // identical.
  std::vector<TableSpec> tables;
  // The hash key of a new store; random if not given. An existing store refuses a different key.
  std::optional<HashKey> key;
  // Number of shards of a new store, 1 to kMaxShards; Maintenance::migrate changes the number.
  unsigned lanes = 4;
  Fsync fsync = Fsync::kEach;
  std::chrono::milliseconds fsync_interval{10};
  // Memory for the overlays of all shards. As much again is in use while full overlays are written
  // to disk.
  std::uint64_t overlay_bytes = std::uint64_t{64} << 20;
  std::uint64_t log_reserve_bytes = std::uint64_t{1} << 20;  // See LogOptions::reserve_bytes.
  unsigned workers = 1;                                      // number of compaction threads
  // Rate limit for compaction; 0 means no limit. The limit is lifted if writes would have to stop.
  std::uint64_t bytes_per_second = 0;
  bool verify_after_open = true;  // check every file in the background after opening
  // Whether to copy the data that look-ups read (12 to 32 bytes per key) into huge pages. Set this
  // to false if only snapshots are read.
  bool serves_lookups = true;
};

inline constexpr unsigned kMaxLookup = 64;

class Index {
 public:
  // Locks the directory, reads the manifest and replays the log. The time depends on the size of
  // the log, not of the index. Removes files that no manifest names. If another process has the
  // store open, returns kUnavailable and names it. `fs` must outlive the index.
  //
  // An existing store also opens when the disk is full, read-only or failing. Reads then work, and
  // writes are refused as after a failure at run time (see health()). The rest of the opening is
  // retried in the background and by every write(). Until it succeeds, nothing at all is written,
  // so that data from before a crash never comes after newer data.
  static Result<std::unique_ptr<Index>> open(Fs& fs, IndexOptions options);
  // Waits for running writes, stops compaction and makes the log durable. Snapshots may outlive the
  // index.
  ~Index();
  Index(const Index&) = delete;
  Index& operator=(const Index&) = delete;

  // Writes the batch and waits until it is committed. kInvalidArgument: the batch names an unknown
  // table, or an operation does not fit its table. kExhausted: the disk is full or compaction
  // cannot keep up; try again. kPermissionDenied: the disk is read-only. Reads still work in all
  // cases.
  Status write(const WriteBatch& batch);
  // Writes a batch without waiting. `done` runs in the thread that commits; it must be short and
  // must not call write(). The callbacks run in the order of the calls, and all of them before the
  // index is destroyed. If a batch is refused at once (invalid, or compaction or the disk is too
  // far behind), `done` runs before this returns.
  void write_async(WriteBatch batch, std::function<void(Status)> done);
  // Makes everything that was written so far durable, whatever the fsync policy is.
  Status sync();
  // The error that every write currently returns; OK if writes are being attempted.
  Status health() const;
  // How long the disk has been working on a write or sync of the log; 0: it has none.
  std::uint64_t waits_ns() const;

  // Looks up `n` <= kMaxLookup ids of one table and tenant in one prefetched pass. Bit i of the
  // result is set if ids[i] exists; values[i] is then its number.
  Result<std::uint64_t> lookup(std::uint8_t table, std::uint16_t tenant, const Id* ids, unsigned n,
                               std::uint64_t* values) const;
  // Looks up the number of one key of any length.
  Result<std::optional<std::uint64_t>> number(std::uint8_t table, std::uint16_t tenant,
                                              Bytes key) const;
  Result<std::optional<std::vector<std::uint8_t>>> record(std::uint8_t table, std::uint16_t tenant,
                                                          Bytes key) const;
  // Returns the elements of a set, sorted; empty if the key does not exist.
  Result<std::vector<std::vector<std::uint8_t>>> members(std::uint8_t table, std::uint16_t tenant,
                                                         Bytes key) const;

  // Returns a snapshot with everything that was written before this call, and nothing later. Cheap.
  // The files of the snapshot stay on the disk as long as it exists.
  Snapshot snapshot() const;

  // Verification, backup, compaction, migration and operations on tenants. Valid as long as the
  // index.
  Maintenance& maintenance() noexcept;
  IndexMetrics metrics() const;
  std::vector<TableSpec> tables() const;
  // The secret key with which the dataplane hashes ids. Only Maintenance::migrate changes it.
  HashKey hash_key() const;

 private:
  class Impl;
  explicit Index(std::unique_ptr<Impl> impl) noexcept;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sluice::controlplane::store
