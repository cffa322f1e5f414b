#include "controlplane/jobs/broker/listing.hpp"

#include <algorithm>
#include <array>
#include "controlplane/jobs/store/tables.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/parse_number.hpp"

namespace sluice::jobs {

bool Listing::is_failing(std::uint16_t tenant) const {
  const auto failed = failed_ms_.find(tenant);
  return failed != failed_ms_.end() && ledger_.clock().now_ms() < failed->second + 30'000;
}

std::string Listing::cursor_text(const LaneKey& lane, const Cursor& cursor) {
  if (lane.service.empty()) return std::to_string(cursor.after);
  return agent::detail::to_base64url(
      ledger_.vault().encrypt(Id(), {lane.tenant, lane.service, {}}, Kind::kCursor,
                              {reinterpret_cast<const char*>(&cursor), sizeof cursor}));
}

std::optional<Listing::Cursor> Listing::read_cursor(const LaneKey& lane, std::string_view text) {
  if (const std::int64_t seq = parse_number<std::int64_t>(text).value_or(-1); seq >= 0)
    return lane.service.empty() ? Cursor{.after = seq} : Cursor{.old_jobs_after = seq};
  const auto bytes = ledger_.vault().decrypt(Id(), {lane.tenant, lane.service, {}}, Kind::kCursor,
                                             agent::detail::from_base64url(text).value_or(""));
  if (!bytes || bytes->size() != sizeof(Cursor)) return std::nullopt;
  return load<Cursor>(bytes->data());
}

bool Listing::start(Request request) {
  // Scans take turns, also with those that delete expired jobs.
  constexpr std::size_t kMaxOpenPages = 8;
  const Scan scan = request.scan;
  if (open_pages_[scan.lane.tenant] >= kMaxOpenPages) return false;
  ++open_pages_[scan.lane.tenant];
  ledger_.database_queue().query(
      {[scan](Sql& sql) { return scan_rows(sql, scan); },
       [this, request = std::move(request)](const Page& page) { take_page(request, page); },
       // The failure has already rejected the request.
       [this, tenant = scan.lane.tenant] {
         --open_pages_[tenant];
         failed_ms_[tenant] = ledger_.clock().now_ms();
       }});
  return true;
}

void Listing::take_page(const Request& request, const Page& page) {
  constexpr std::size_t kMaxPasses = 32;  // The control plane's socket drops a larger burst.
  Reading reading{request, ledger_.clock().now_ms() + 5000};
  std::int64_t next = page.next;
  for (const JobRow& row : page.rows) {
    if (!request.is_visible(row.lane)) continue;
    const Terms terms = ledger_.terms_of(row).value_or(Terms());
    if (terms.key().empty() && row.header.seq <= request.old_jobs_after) continue;
    const Entry& entry = reading.entries.emplace_back(
        Entry{status_.detailed(row, terms, request.view), terms.claims()});
    if (!request.checks_passes || entry.claims.empty()) continue;
    if (reading.passes.try_emplace(entry.claims).second)
      questions_.emplace_back(row.lane.tenant, entry.claims);
    if (reading.passes.size() == kMaxPasses) {
      next = row.header.seq;
      break;
    }
  }
  if (next != 0)
    reading.request.head.add("next",
                             cursor_text(request.scan.lane, {next, request.old_jobs_after}));
  if (reading.passes.empty()) return send(reading);
  readings_.push_back(std::move(reading));
}

void Listing::take_answer(const std::string& claims, PassState state) {
  for (Reading& reading : readings_)
    if (const auto pass = reading.passes.find(claims); pass != reading.passes.end())
      pass->second = state;
}

void Listing::advance() {
  const auto is_known = [](const auto& pass) { return pass.second.has_value(); };
  for (auto next = readings_.begin(); next != readings_.end();) {
    const auto reading = next++;
    if (ledger_.clock().now_ms() < reading->until_ms &&
        !std::ranges::all_of(reading->passes, is_known))
      continue;
    send(*reading);
    readings_.erase(reading);
  }
}

void Listing::send(Reading& reading) {
  std::string lines = reading.request.head.finish();
  // A damaged job has no claims, and can never run.
  if (reading.request.checks_passes) reading.passes[""] = PassState::kValid;
  for (Entry& entry : reading.entries) {
    if (const auto state = reading.passes[entry.claims]) {
      // Routers forget a revocation when its pass has expired.
      constexpr std::array kValues{"0", "expired", "1"};
      entry.line.add("revoked", kValues.at(std::to_underlying(*state)));
    }
    lines += entry.line.finish();
  }
  --open_pages_[reading.request.scan.lane.tenant];
  reading.request.on_reply(lines);
}

}  // namespace sluice::jobs
