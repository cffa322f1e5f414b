#include "controlplane/state/records/pass_history_file.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <cstddef>
#include <sstream>
#include <utility>

#include "config/os/read_file.hpp"
#include "config/os/whole_file.hpp"
#include "config/process/log.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

PassHistoryFile::PassHistoryFile(const std::string& state_dir, PassHistory& history)
    : path_(state_dir + "/pass-history"), history_(history) {
  constexpr std::size_t kMaxBytes = PassHistory::kCapacity * 512;
  std::istringstream lines(config::read_bytes(path_, kMaxBytes).value_or(""));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream fields(line);
    if (line.starts_with("revoked ")) {
      PassHistory::RevocationEvent event;
      fields >> line >> event.time_ns >> event.tenant >> std::hex >> event.id >> event.in_force;
      if (fields) history.note_revocation(event);
      continue;
    }
    PassHistory::Key key;
    PassHistory::Entry entry;
    fields >> key.tenant >> key.service >> entry.issued_s >> key.expires_s >> entry.used_s;
    fields >> std::hex >> key.id >> entry.tenant_key;
    if (fields && check_agent_name(key.service + "/1")) history.restore(key, entry);
  }
}

void PassHistoryFile::tick(std::uint64_t now_ns) {
  if (now_ns >= next_save_ns_ && save()) next_save_ns_ = now_ns + kNsPerSecond;
}

bool PassHistoryFile::save() {
  if (!history_.take_change() && !has_failed_) return false;
  std::string text = "# tenant service issued expires last-used pass-id key-id\n";
  for (const auto& [key, entry] : history_.entries()) {
    text += fmt::format("{} {} {} {} {} {:016x} {:08x}\n", key.tenant, key.service, entry.issued_s,
                        key.expires_s, entry.used_s, key.id, entry.tenant_key);
  }
  for (const auto& event : history_.revocations()) {
    text += fmt::format("revoked {} {} {:016x} {:d}\n", event.time_ns, event.tenant, event.id,
                        event.in_force);
  }
  writer_.post(path_, [this, text = std::move(text)] { write(text); });
  return true;
}

void PassHistoryFile::write(const std::string& text) {
  auto file = config::WholeFile::create(path_);
  Status written = file ? file->write(text) : std::unexpected(file.error());
  if (written) written = file->commit();
  const bool had_failed = has_failed_.exchange(!written);
  if (written || had_failed) return;
  spdlog::warn("event=pass_history_not_saved error={} effect={}",
               quoted_value(written.error().message()),
               quoted_value("after a restart, idle passes may expire without a warning"));
}

}  // namespace sluice::controlplane
