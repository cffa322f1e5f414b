// What the database holds of a job, and the reads and changes that the daemon asks for. Times are
// milliseconds of the job clock (broker/clock.hpp). Plain values; any thread.
#pragma once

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
enum class Kind : std::uint8_t { kPayload, kCheckpoint, kResult, kTerms, kError };

// The submitter and the destination of a job.
struct LaneKey {
  std::uint16_t tenant = 0;
  std::string service;
  std::string destination;

  friend auto operator<=>(const LaneKey&, const LaneKey&) = default;
};

struct Header {
  // This is about the size of a job's row with its index entries.
  static constexpr std::int64_t kOverheadBytes = 512;

  std::int64_t seq = 0;
  Id id;
  State state = State::kWaiting;
  std::uint16_t attempts = 0;  // that have ended and count
  std::uint16_t losses = 0;    // of a worker, since the last checkpoint
  std::int64_t due_ms = 0;
  std::int64_t delete_ms = 0;    // is 0 while the job is open
  std::uint32_t data_bytes = 0;  // of the payload, or of the result that replaces it
  std::uint32_t checkpoint_bytes = 0;

  bool is_open() const noexcept { return state <= State::kRunning; }
  std::int64_t bytes() const noexcept { return kOverheadBytes + data_bytes + checkpoint_bytes; }
};

// The encrypted parts of a job. An empty part is absent in a row, and unchanged in an update.
struct Parts {
  std::string terms;
  std::string error;
  Kind kind = Kind::kPayload;  // of `data`
  std::string data;
};

struct JobRow {
  Header header;
  LaneKey lane;
  Parts parts;
};

struct RowChange {
  enum Action : std::uint8_t { kInsert, kUpdate, kErase, kEndRestore };
  Action action = kUpdate;
  JobRow row;  // An update that stores a result also deletes the payload and the checkpoint.
};

struct RowLookup {
  Id id;
  std::optional<Kind> data;
};

// Selects rows in the order of submission. Filters that are 0 or empty match all rows.
struct Scan {
  std::int64_t after = 0;
  std::int64_t limit = 0;
  LaneKey lane;
  std::optional<State> state;
};

struct Total {
  State state = State::kDone;
  std::int64_t count = 0;
  std::int64_t bytes = 0;
};

struct Page {
  std::vector<JobRow> rows;
  std::int64_t next = 0;                                 // the next scan's `after`, or 0 at the end
  std::vector<std::pair<LaneKey, Total>> finished = {};  // only from load_rows()
};

struct StoredClock {
  std::int64_t now_ms = 0;
  std::int64_t skew_ms = 0;  // the job clock minus the system clock
};

}  // namespace sluice::jobs
