// Lets concurrent commands take turns by locking a directory, which works even if they replace the
// files in it. One thread; no state.
#pragma once

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <chrono>
#include <string>
#include <thread>

#include "sluice/base/unique_fd.hpp"

namespace sluice::cli {

// The turn ends when the result is destroyed. The command continues without the lock if it cannot
// open the directory, or after `longest`, so that a stopped process does not block it forever.
inline UniqueFd await_turn(const std::string& directory, std::chrono::seconds longest) {
  UniqueFd lock(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const auto deadline = std::chrono::steady_clock::now() + longest;
  while (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return lock;
}

}  // namespace sluice::cli
