// Reads from the dataplane's counters what it has lost of the agents' heartbeats and requests. An
// agent's heartbeats all take the same way, so each port, receive queue and worker is judged by
// itself: traffic that arrives elsewhere must not hide a loss. Control thread only.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "sluice/link/nics.hpp"
#include "sluice/link/status.hpp"

namespace sluice::controlplane {

class ReceiveLosses {
 public:
  struct Period {
    // Some way into the router has lost a third of its frames before a worker read them. Agents
    // repeat a heartbeat that gets no answer, so a smaller loss is harmless.
    bool endangers_leases = false;
    std::uint64_t requests = 0;  // requests and heartbeats that were read, and then dropped
  };

  // Returns the losses since the last call, which should be a second ago. `nics` is null for a
  // dataplane that has no such segment. `punts_lost` is LinkInfo's.
  Period read(const link::StatusRegion& status, const link::NicRegion* nics,
              std::uint64_t punts_lost);

 private:
  // A counter starts again when it is cleared, and when its port is added again.
  class Counter {
   public:
    std::uint64_t growth(std::uint64_t now) noexcept;

   private:
    std::uint64_t last_ = 0;
  };
  struct Queue {
    Counter frames;
    Counter full_bursts;
  };
  struct Port {
    Counter frames;
    Counter unseen;
    std::vector<Queue> queues;
  };

  struct Share {
    std::uint64_t unseen = 0;
    std::uint64_t frames = 0;  // received on the whole port
    std::uint64_t on_weakest_way = 0;
  };

  bool has_stalled_worker(const link::StatusRegion& status);
  Share read_port(const link::StatusRegion& status, const link::NicRegion* nics,
                  std::uint32_t index);
  static std::uint64_t frames_of_weakest_queue(Port& port, const link::NicPortInfo& now,
                                               std::uint32_t queues);

  std::uint64_t instance_ = 0;
  bool has_read_ = false;
  Counter requests_;
  std::array<std::uint64_t, kMaxWorkers> loops_{};
  std::array<Port, kMaxPorts> ports_;
};

}  // namespace sluice::controlplane
