// Reads pages of the list of jobs. On request, it also finds out which jobs came from a revoked
// pass. Only the control plane knows that, because a job may have ended before the revocation.
// Use it from one thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "controlplane/jobs/broker/status.hpp"

namespace sluice::jobs {

// kRevoked includes a pass whose tenant key has been removed.
enum class PassState : std::uint8_t { kValid, kExpired, kRevoked };

class Listing {
 public:
  // Sequence numbers count the jobs of all tenants, so only the operator gets them in plaintext.
  struct Cursor {
    std::int64_t after = 0;
    // A service's plaintext cursor is from release 0.5.0, and skips only jobs that were stored
    // then. Otherwise, the service could search for the sequence number of a new job.
    std::int64_t old_jobs_after = 0;
  };
  struct Request {
    Scan scan;  // The operator's scan names no service.
    std::int64_t old_jobs_after = 0;
    bool checks_passes = false;
    ConsoleView view;
    LineWriter head;  // The reply's first line starts with these fields.
    std::function<bool(const LaneKey&)> is_visible;
    std::function<void(const std::string&)> on_reply;
  };
  using Questions = std::vector<std::pair<std::uint16_t, std::string>>;

  Listing(Ledger& ledger, const StatusWriter& status) : ledger_(ledger), status_(status) {}

  // Returns true for 30 s after the database has failed to read a page for the tenant. No page
  // should be started then, because each failure interrupts all tenants.
  bool is_failing(std::uint16_t tenant) const;
  // Returns nullopt unless the text is a number, or the `next` of a page for this lane's service.
  std::optional<Cursor> read_cursor(const LaneKey& lane, std::string_view text);
  // Returns false if the tenant already has too many pages in progress.
  bool start(Request request);
  // Returns the tenants and claims about which the control plane must be asked.
  Questions take_questions() { return std::exchange(questions_, {}); }
  void take_answer(const std::string& claims, PassState state);
  // Sends the pages whose passes are known. After 5 s, it sends a page without the missing answers.
  void advance();

 private:
  struct Entry {
    StatusLine line;
    std::string claims;
  };
  struct Reading {
    Request request;
    std::int64_t until_ms = 0;
    std::vector<Entry> entries = {};
    std::map<std::string, std::optional<PassState>> passes = {};  // The key is the claims.
  };

  std::string cursor_text(const LaneKey& lane, const Cursor& cursor);
  void take_page(const Request& request, const Page& page);
  void send(Reading& reading);

  Ledger& ledger_;
  const StatusWriter& status_;
  std::map<std::uint16_t, std::size_t> open_pages_;  // The key is the tenant.
  std::map<std::uint16_t, std::int64_t> failed_ms_;
  std::list<Reading> readings_;
  Questions questions_;
};

}  // namespace sluice::jobs
