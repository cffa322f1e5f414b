// Filters frames and copies them into the rings of one capture. It allocates no mbufs and keeps
// none. The filter runs in libpcap's interpreter, because the systemd unit forbids the executable
// memory that a JIT compiler needs. The manager creates a recorder, and all workers call record().
#pragma once

#include <pcap/pcap.h>
#include <rte_mbuf.h>

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "dataplane/capture/budget.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/capture.hpp"
#include "sluice/link/capture_ring.hpp"

namespace sluice::dataplane {

class CaptureRecorder {
 public:
  struct Source {
    std::uint16_t queue;
    std::uint8_t device;
    link::CaptureDirection direction;
  };

  // Validates the request and its memory file.
  static Result<std::unique_ptr<CaptureRecorder>> create(const link::CaptureRequest& request,
                                                         int memory_file, unsigned workers);

  // Does nothing if `worker` is not the index of a worker.
  void record(unsigned worker, Source source, std::span<rte_mbuf* const> frames) noexcept;

 private:
  struct alignas(kCacheLineBytes) PerWorker {
    link::CaptureRing ring;
    CaptureBudget budget;
    std::vector<std::uint8_t> scratch;
  };

  CaptureRecorder() = default;
  void copy(PerWorker& own, Source source, const rte_mbuf& frame,
            std::uint64_t now_ns) const noexcept;

  link::CaptureMemory memory_;
  std::vector<bpf_insn> filter_;
  std::uint32_t snap_bytes_ = 0;
  // The mbuf flag of outgoing frames that were already recorded. Workers offer a frame to a
  // congested driver repeatedly, and it must appear in the capture only once.
  std::uint64_t offered_flag_ = 0;
  std::vector<PerWorker> workers_;
};

}  // namespace sluice::dataplane
