#include "controlplane/state/records/pass_history_file.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <sstream>
#include <utility>
#include <vector>

#include "config/config.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace pass_file {
namespace {

// Earlier releases skip lines that they do not know, and ignore further fields.
void read_line(const std::string& line, PassHistory& history) {
  std::istringstream fields(line);
  std::string word;
  if (line.starts_with("revoked ")) {
    PassHistory::RevocationEvent event;
    fields >> word >> event.time_ns >> event.tenant >> std::hex >> event.id >> event.in_force;
    if (!fields) return;
    fields >> event.is_short;
    history.note_revocation(event);
  } else if (line.starts_with("expires ")) {
    PassHistory::PassId pass;
    PassHistory::Expiry expiry;
    fields >> word >> expiry.expires_s >> expiry.noted_s >> pass.tenant >> std::hex >> pass.id >>
        expiry.is_short;
    if (fields) history.note_expiry(pass, expiry);
  } else {
    PassHistory::Key key;
    PassHistory::Entry entry;
    fields >> key.tenant >> key.service >> entry.issued_s >> key.expires_s >> entry.used_s;
    fields >> std::hex >> key.id >> entry.tenant_key;
    if (!fields || !check_agent_name(key.service + "/1")) return;
    if (!(fields >> std::dec >> entry.first_used_s)) entry.first_used_s = entry.used_s;
    history.restore(std::move(key), entry);
  }
}

}  // namespace
}  // namespace pass_file

// The control thread only copies the history, which is much faster than formatting it.
struct PassHistoryFile::Copy {
  std::vector<std::pair<PassHistory::Key, PassHistory::Entry>> entries;
  std::vector<std::pair<PassHistory::PassId, PassHistory::Expiry>> expiries;
  std::vector<std::pair<PassHistory::PassId, PassHistory::RevocationEvent>> revocations;
};

PassHistoryFile::PassHistoryFile(const std::string& state_dir, PassHistory& history)
    : history_(history),
      file_(state_dir, {.file = "pass-history",
                        .thread = "pass-history",
                        .event = "pass_history_not_saved",
                        .effect = "after a restart, idle passes may expire without a warning"}) {
  // All tenants together have twice the capacity, for each of two kinds of passes. The file may
  // have been written with a higher store.passes.
  constexpr std::size_t kMaxBytes = std::size_t{4} * config::Store::kMaxPasses * 512;
  std::istringstream lines(file_.read(kMaxBytes));
  for (std::string line; std::getline(lines, line);)
    pass_file::read_line(line, history);
}

void PassHistoryFile::tick(std::uint64_t now_ns) {
  if (now_ns < next_save_ns_ || !save()) return;
  const std::size_t lines =
      history_.entries().size() + history_.expiries().size() + history_.revocations().size();
  next_save_ns_ = now_ns + (1 + lines / PassHistory::kCapacity) * kNsPerSecond;
}

bool PassHistoryFile::save() {
  if (!history_.take_change() && !file_.has_failed()) return false;
  Copy copy{{history_.entries().begin(), history_.entries().end()},
            {history_.expiries().begin(), history_.expiries().end()},
            {history_.revocations().begin(), history_.revocations().end()}};
  file_.write([copy = std::move(copy)] { return text_of(copy); });
  return true;
}

std::string PassHistoryFile::text_of(const Copy& copy) {
  std::string text = "# tenant service issued expires last-used pass-id key-id first-used\n";
  for (const auto& [key, entry] : copy.entries) {
    text +=
        fmt::format("{} {} {} {} {} {:016x} {:08x} {}\n", key.tenant, key.service, entry.issued_s,
                    key.expires_s, entry.used_s, key.id, entry.tenant_key, entry.first_used_s);
  }
  for (const auto& [pass, expiry] : copy.expiries) {
    text += fmt::format("expires {} {} {} {:016x} {:d}\n", expiry.expires_s, expiry.noted_s,
                        pass.tenant, pass.id, expiry.is_short);
  }
  for (const auto& [pass, event] : copy.revocations) {
    text += fmt::format("revoked {} {} {:016x} {:d} {:d}\n", event.time_ns, pass.tenant, pass.id,
                        event.in_force, event.is_short);
  }
  return text;
}

}  // namespace sluice::controlplane
