// Saves the PassHistory in the state directory, so that expiry warnings survive a restart.
// Control thread only.
#pragma once

#include <cstdint>
#include <string>

#include "controlplane/registry/credentials/pass_history.hpp"
#include "controlplane/state/records/state_file.hpp"

namespace sluice::controlplane {

class PassHistoryFile {
 public:
  // Reads the file into `history`, and skips lines that are damaged.
  PassHistoryFile(const std::string& state_dir, PassHistory& history);

  // Calls save() at most once a second, or less often for a large history.
  void tick(std::uint64_t now_ns);
  // Starts a write if one is needed, and returns whether it was. The destructor waits for it.
  bool save();

 private:
  struct Copy;

  static std::string text_of(const Copy& copy);

  PassHistory& history_;
  std::uint64_t next_save_ns_ = 0;
  StateFile file_;
};

}  // namespace sluice::controlplane
