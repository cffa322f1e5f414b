// Records the database of sluice-jobs for later backups, without blocking on the disk. Use it from
// the control thread only.
#pragma once

#include <string>
#include <utility>

#include "config/process/errands.hpp"

namespace sluice::controlplane {

class JobDatabaseRecorder {
 public:
  // Call this regularly, because only the next call repeats a failed write.
  void record(const std::string& state_dir, const std::string& id, const std::string& directory);

 private:
  // Only the writer's thread uses these two members.
  std::pair<std::string, std::string> recorded_;
  bool is_failing_ = false;
  Errands writer_{"jobs-record"};
};

}  // namespace sluice::controlplane
