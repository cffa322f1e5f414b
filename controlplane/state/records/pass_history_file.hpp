// Saves the PassHistory in the state directory, so that expiry warnings survive a restart. The file
// is separate from the store, so earlier releases ignore it, and no agent depends on it.
// Control thread only; another thread writes the file.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "config/process/errands.hpp"
#include "controlplane/registry/credentials/pass_history.hpp"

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
  void write(const std::string& text);

  const std::string path_;
  PassHistory& history_;
  std::uint64_t next_save_ns_ = 0;
  std::atomic<bool> has_failed_{false};
  Errands writer_{"pass-history"};  // last, because its thread uses the other members
};

}  // namespace sluice::controlplane
