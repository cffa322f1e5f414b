// Saves the list of inherited drains, so that their warnings survive a restart. The drains
// themselves are in the store. Control thread only.
#pragma once

#include <cstdint>
#include <string>

#include "controlplane/registry/inherited_drains.hpp"
#include "controlplane/state/records/state_file.hpp"

namespace sluice::controlplane {

class InheritedDrainsFile {
 public:
  // Reads the file into `drains`. The agents must have been restored from the store.
  InheritedDrainsFile(const std::string& state_dir, InheritedDrains& drains);

  // Calls save() at most once a second.
  void tick(std::uint64_t now_ns);
  // Starts a write if one is needed, and returns whether it was. The destructor waits for it.
  bool save();

 private:
  InheritedDrains& drains_;
  std::uint64_t next_save_ns_ = 0;
  StateFile file_;
};

}  // namespace sluice::controlplane
