// Runs dpdk-testpmd on a null port, as the reference for the pipeline. It is a separate process,
// which is stopped (SIGSTOP) except while it is measured, so that both can take turns on one CPU.
// Main thread.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "sluice/base/unique_fd.hpp"

namespace sluice::perf {

class Testpmd {
 public:
  struct Setting {
    std::string mode;  // 5tswap, macswap
    unsigned burst;
    unsigned frame_bytes;
    bool huge_pages;
    std::vector<int> cpus;  // the last one forwards
  };

  // Returns null if testpmd is not installed, has fewer than two CPUs, or does not forward.
  static std::unique_ptr<Testpmd> start(const Setting& setting);
  ~Testpmd();
  Testpmd(const Testpmd&) = delete;
  Testpmd& operator=(const Testpmd&) = delete;

  // Lets it forward for so long. Returns the cycles of its processor time per packet; throws if it
  // forwarded nothing.
  double cycles_per_packet(std::chrono::milliseconds length);

 private:
  struct Sample {
    double ran_ns;
    double packets;
  };

  Testpmd() = default;
  bool spawn(const Setting& setting);
  bool connect();
  double packets_sent() const;
  Sample sample() const;

  std::filesystem::path folder_;  // has its telemetry socket
  pid_t pid_ = 0;
  UniqueFd telemetry_;
  double cycles_per_ns_ = 0;
};

}  // namespace sluice::perf
