#include "controlplane/state/records/inherited_drains_file.hpp"

#include <cstddef>
#include <sstream>
#include <vector>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

InheritedDrainsFile::InheritedDrainsFile(const std::string& state_dir, InheritedDrains& drains)
    : drains_(drains),
      file_(state_dir, {.file = "inherited-drains",
                        .thread = "drains",
                        .event = "inherited_drains_not_saved",
                        .effect = "after a restart, inherited drains may not be reported"}) {
  constexpr std::size_t kMaxBytes = std::size_t{64} << 20;
  std::istringstream lines(file_.read(kMaxBytes));
  for (std::string line; std::getline(lines, line);)
    if (const auto id = parse_id(line)) drains.add(*id);
}

void InheritedDrainsFile::tick(std::uint64_t now_ns) {
  if (now_ns >= next_save_ns_ && save()) next_save_ns_ = now_ns + kNsPerSecond;
}

bool InheritedDrainsFile::save() {
  if (!drains_.take_change() && !file_.has_failed()) return false;
  file_.write([ids = std::vector<Id>(drains_.all().begin(), drains_.all().end())] {
    std::string text;
    for (const Id& id : ids)
      text += to_string(id) + "\n";
    return text;
  });
  return true;
}

}  // namespace sluice::controlplane
