// The transmitter of a simulated NIC, for simulated_nic.cpp. The NIC's file `transmitter` holds one
// of these modes, and optionally the only queue to which the mode applies:
//   a number  it accepts so many frames per second and queue
//   paused    it accepts nothing, and counts received pause frames
//   hung      it accepts nothing; starting the NIC removes the file
//   silent    it accepts frames and never sends them, like a ring that is not full yet; ditto
//   broken    it accepts nothing, even after a start
#pragma once

#include <dlfcn.h>
#include <fcntl.h>
#include <rte_ethdev.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <string>
#include <utility>

namespace sluice::testing {

class SimulatedTransmitter {
 public:
  void start(std::uint16_t port, std::uint16_t queues, std::string file) {
    file_ = std::move(file);
    if (const char mode = read_file().front(); mode == 'h' || mode == 's') ::unlink(file_.c_str());
    for (auto id = static_cast<std::uint16_t>(queues_.size()); id < queues; ++id) {
      Queue& queue = queues_.emplace_back(this);
      queue.callback = add_(port, id, limit, &queue);
    }
  }
  void stop(std::uint16_t port) {
    for (std::uint16_t id = 0; const Queue& queue : queues_)
      remove_(port, id++, queue.callback);
    queues_.clear();
  }
  // Counts another pause frame if the NIC is paused.
  std::uint64_t pauses() { return read_file().front() == 'p' ? ++pauses_ : pauses_.load(); }

 private:
  using Clock = std::chrono::steady_clock;
  using Text = std::array<char, 32>;
  struct Queue {
    explicit Queue(const SimulatedTransmitter* transmitter) : owner(transmitter) {}

    const SimulatedTransmitter* owner;
    const rte_eth_rxtx_callback* callback = nullptr;
    Text mode{};
    Clock::time_point read_at;
    double tokens = 0;
  };

  // Workers must not allocate.
  Text read_file() const {
    Text text{};
    const int file = ::open(file_.c_str(), O_RDONLY | O_CLOEXEC);
    if (file < 0) return text;
    if (::read(file, text.data(), text.size() - 1) < 0) text = {};
    ::close(file);
    return text;
  }

  static std::uint16_t limit(std::uint16_t /*port*/, std::uint16_t id, rte_mbuf** frames,
                             std::uint16_t n, void* context) {
    auto& queue = *static_cast<Queue*>(context);
    const std::chrono::duration<double> passed = Clock::now() - queue.read_at;
    if (passed.count() > 0.02) {
      queue.read_at = Clock::now();
      queue.mode = queue.owner->read_file();
      const auto* space = std::ranges::find(queue.mode, ' ');
      if (space != queue.mode.end() && std::strtoul(space, nullptr, 10) != id) queue.mode = {};
      const double rate = std::strtod(queue.mode.data(), nullptr);
      queue.tokens = std::min(queue.tokens + rate * passed.count(), rate / 10);
    }
    if (queue.mode.front() == 0) return n;
    // The egress stage takes null pointers for frames that were sent.
    for (std::uint16_t i = 0; queue.mode.front() == 's' && i < n; ++i) {
      queue.owner->free_(&frames[i], 1);
      frames[i] = nullptr;
    }
    n = static_cast<std::uint16_t>(std::min<double>(n, queue.tokens));
    queue.tokens -= n;
    return n;
  }

  // The library is not linked with DPDK.
  template <class Function>
  static Function* find(const char* name) {
    return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
  }
  decltype(&rte_eth_add_tx_callback) add_ =
      find<decltype(rte_eth_add_tx_callback)>("rte_eth_add_tx_callback");
  decltype(&rte_eth_remove_tx_callback) remove_ =
      find<decltype(rte_eth_remove_tx_callback)>("rte_eth_remove_tx_callback");
  decltype(&rte_pktmbuf_free_bulk) free_ =
      find<decltype(rte_pktmbuf_free_bulk)>("rte_pktmbuf_free_bulk");
  std::string file_;
  std::deque<Queue> queues_;
  std::atomic<std::uint64_t> pauses_{0};
};

}  // namespace sluice::testing
