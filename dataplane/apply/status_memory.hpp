// The memory of the status and NIC segments. Each is a sealed memfd that is created once at each
// start of the dataplane, written by its threads, and passed read-only to each control plane.
// Created on the main thread; outlives everything that updates its counters.
#pragma once

#include <memory>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/nics.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class StatusMemory {
 public:
  // Creates the memory. Everything is zero except magic, version, size, a random instance, pid and
  // start time.
  static Result<std::unique_ptr<StatusMemory>> create();
  ~StatusMemory();
  StatusMemory(const StatusMemory&) = delete;
  StatusMemory& operator=(const StatusMemory&) = delete;

  link::StatusRegion& segment() noexcept { return *segment_; }
  link::NicRegion& nics() noexcept { return *nics_; }
  // Returns a descriptor that allows only read-only mappings of the memory.
  Result<UniqueFd> open_read_only() const;
  Result<UniqueFd> open_nics_read_only() const;

 private:
  StatusMemory() = default;
  UniqueFd fd_;
  link::StatusRegion* segment_ = nullptr;
  UniqueFd nics_fd_;
  link::NicRegion* nics_ = nullptr;
};

}  // namespace sluice::dataplane
