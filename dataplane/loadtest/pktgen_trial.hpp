// One trial with Pktgen-DPDK as the generator, from Pktgen's own counters. Pktgen neither numbers
// nor times messages, so a trial has no order and no latency. The program and the clock are behind
// an interface. Main thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "dataplane/loadtest/core_watch.hpp"
#include "dataplane/loadtest/generator.hpp"
#include "sluice/base/result.hpp"

namespace sluice::loadtest {

inline constexpr unsigned kPktgenBurst = 32;

// Pktgen's counters since the last kClear.
struct PktgenCounts {
  bool is_sending = false;
  // Of the devices. Pktgen reads these only once a second.
  std::uint64_t sent = 0;
  std::uint64_t sent_last_second = 0;
  std::uint64_t missed = 0;
  // Of received frames, up to date.
  std::uint64_t arp_at_sender = 0;  // the answers are among those sent
  std::uint64_t ipv4 = 0;
  std::uint64_t ipv6 = 0;
  std::uint64_t large = 0;  // 124 bytes or more, as every message over IPv6
  std::uint64_t small = 0;
  std::uint64_t arp = 0;
  std::uint64_t received = 0;  // by the device, so read only once a second
  bool is_current = false;     // the devices' counters are known to include every frame so far
};

class Pktgen {
 public:
  enum class Order : std::uint8_t {
    kClear,
    kPace,   // the number: nanoseconds from one burst to the next
    kStart,  // the number: frames; 0: until kStop
    kStop,
    kLook,
  };
  virtual ~Pktgen() = default;

  // Returns the counters after the order.
  virtual Result<PktgenCounts> ask(Order order, std::uint64_t number) = 0;
  virtual WorkerTimes own_times() const = 0;
  virtual WorkerTimes router_times() const = 0;  // none if the router is elsewhere
  virtual double now_s() const = 0;
  virtual void pass_time(double seconds) = 0;
};

struct PktgenSetup {
  std::uint64_t queue_frames = 0;  // what the sending device holds
  bool has_both_families = false;  // the capture
  std::size_t timers = 1;          // each of which sends bursts at the given pace
  bool skips_missed_bursts = false;
  // Several threads update the counters of received frames without synchronisation.
  bool has_lossy_counters = false;
  // Pktgen does not count by type, so PktgenCounts::ipv4 has all frames except ARP requests.
  bool counts_only_totals = false;
};

Result<Outcome> run_trial(Pktgen& pktgen, const PktgenSetup& setup, double rate, double seconds);

}  // namespace sluice::loadtest
