// The command's side of a running capture (sluice/link/capture.hpp). It talks directly to the
// dataplane, so it does not depend on the control plane. Destroying it ends the capture. One
// thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/capture.hpp"
#include "sluice/link/capture_ring.hpp"

namespace sluice::cli {

class CaptureSource {
 public:
  // Fails with kNotFound if nothing listens on the socket.
  static Result<CaptureSource> start(const std::string& socket, const link::CaptureRequest& request,
                                     std::chrono::nanoseconds timeout);

  const std::vector<std::string>& devices() const noexcept { return devices_; }
  // Fails if the dataplane has ended the capture. The recorded frames remain readable.
  Status check() const;

  // The functions below show the capture as of the last refresh().
  void refresh() noexcept;
  // Returns the ring with the oldest frame, or null if all rings are empty.
  link::CaptureRing* oldest() noexcept;
  std::uint64_t dropped() const noexcept;
  std::uint64_t skipped() const noexcept;

 private:
  UniqueFd connection_;
  link::CaptureMemory memory_;
  std::vector<link::CaptureRing> rings_;
  std::vector<std::string> devices_;
};

}  // namespace sluice::cli
