// Defines what the database stores for a job, and the reads and changes that the daemon asks for.
// Times are milliseconds of the job clock (broker/clock.hpp). Any thread may use this file.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "sluice/agent/job_protocol.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::jobs {

// The numbers of both enumerations are stored.
enum class State : std::uint8_t { kWaiting, kRunning, kDone, kFailed, kCancelled };
enum class Kind : std::uint8_t { kPayload, kCheckpoint, kResult, kTerms, kError, kPauses, kCursor };

// Identifies the submitting service and the destination of a job.
struct LaneKey {
  std::uint16_t tenant = 0;
  std::string service;
  std::string destination;

  friend auto operator<=>(const LaneKey&, const LaneKey&) = default;
};

// Holds the unencrypted, fixed-size columns of a job.
struct Header {
  // This is about the size of an ordinary job's row with its index entries.
  static constexpr std::int64_t kMinRowBytes = 512;

  std::int64_t seq = 0;  // This primary key numbers the jobs in the order of submission.
  Id id;
  State state = State::kWaiting;
  std::uint16_t attempts = 0;  // This many attempts have ended and count towards the limit.
  // Counts the attempts since the last checkpoint whose worker restarted or lost contact.
  std::uint16_t losses = 0;
  std::int64_t due_ms = 0;     // The next attempt may start at this time.
  std::int64_t delete_ms = 0;  // The retention ends at this time, which is 0 while the job is open.
  // This is the size of the payload, or of the result that replaces it.
  std::uint32_t data_bytes = 0;
  std::uint32_t checkpoint_bytes = 0;
  // These are the sizes of the row's other columns, and are not stored themselves.
  std::uint32_t lane_bytes = 0;
  std::uint32_t terms_bytes = 0;
  std::uint32_t error_bytes = 0;

  bool is_open() const noexcept { return state <= State::kRunning; }
  // Returns the size that counts towards the storage limits. load_rows() repeats this in SQL.
  std::int64_t bytes() const noexcept {
    return std::max(kMinRowBytes, std::int64_t{lane_bytes} + terms_bytes + error_bytes) +
           data_bytes + checkpoint_bytes;
  }
};

// Holds the encrypted parts of a job. An empty part is absent in a row, and unchanged in an update.
struct Parts {
  std::string terms;  // The terms are the job's options and the claims of its submitter's pass.
  std::string error;
  Kind kind = Kind::kPayload;  // This says whether `data` is the payload, checkpoint or result.
  std::string data;
};

struct JobRow {
  Header header;
  LaneKey lane;
  Parts parts;
};

struct RowChange {
  // kEndRestore ignores the row, and clears the flag that marks the database as restored.
  // kStorePauses replaces the pauses of the row's tenant with the row's data, which may be empty.
  enum Action : std::uint8_t { kInsert, kUpdate, kErase, kEndRestore, kStorePauses };
  Action action = kUpdate;
  // An update that stores a result also deletes the payload, the checkpoint and the error.
  JobRow row;

  // Returns whether the change stores the payload, a checkpoint or the result of a job.
  bool stores_data() const noexcept { return action != kStorePauses && !row.parts.data.empty(); }
};

struct RowLookup {
  Id id;
  std::optional<Kind> data;  // If this is set, that part is read into Parts::data.
};

struct FoundRow {
  std::optional<JobRow> row;
  bool is_deferred = false;  // The data did not fit into the batch, and was not read.
};

// Selects rows in the order of submission. Filters that are 0 or empty match all rows.
struct Scan {
  std::int64_t after = 0;  // Only rows with a higher sequence number match.
  std::int64_t limit = 0;
  LaneKey lane;
  std::optional<State> state;
};

// Sums up the jobs in one state.
struct Total {
  State state = State::kDone;
  std::int64_t count = 0;
  std::int64_t bytes = 0;
};

struct Page {
  std::vector<JobRow> rows;
  std::int64_t next = 0;  // This is the next scan's `after`, or 0 at the end.
  // Only load_rows() fills in these totals of the finished jobs.
  std::vector<std::pair<LaneKey, Total>> finished = {};
};

struct StoredClock {
  std::int64_t now_ms = 0;
  std::int64_t skew_ms = 0;  // This is the job clock minus the system clock.
};

}  // namespace sluice::jobs
