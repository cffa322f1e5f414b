// A file in the state directory for facts that are needed only for warnings. It is separate from
// the store, so earlier releases ignore it, and no agent depends on it. Control thread only;
// another thread writes the file.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "config/process/errands.hpp"

namespace sluice::controlplane {

class StateFile {
 public:
  // The texts must outlive the file.
  struct Names {
    const char* file;
    const char* thread;
    // A failed write is logged with these two.
    std::string_view event;
    std::string_view effect;
  };
  StateFile(const std::string& state_dir, const Names& names)
      : path_(state_dir + "/" + names.file), names_(names), writer_(names.thread) {}

  // Returns an empty text if the file is missing, unreadable or too large.
  std::string read(std::size_t max_bytes) const;
  // Starts to replace the file. `make_text` runs on the other thread. The destructor waits for it.
  void write(std::function<std::string()> make_text);
  // Returns whether the latest completed write has failed.
  bool has_failed() const { return has_failed_; }

 private:
  void replace(const std::string& text);

  const std::string path_;
  const Names names_;
  std::atomic<bool> has_failed_{false};
  Errands writer_;  // This is last, because its thread uses the other members.
};

}  // namespace sluice::controlplane
