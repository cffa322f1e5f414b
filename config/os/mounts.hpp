// Finds the mount on which a directory depends, so that a start can tell whether it is missing. Any
// thread; no state.
#pragma once

#include <string>

namespace sluice::config {

// Returns the nearest directory at or above this one at which another file system, or another
// part of the same one, is mounted; empty if the directory is missing. A bind mount of a directory
// on itself, as systemd makes them for a unit, does not count.
std::string mount_point_of(const std::string& directory);

}  // namespace sluice::config
