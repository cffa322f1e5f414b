// Decides which received frames get a place in a queue that is filling up, before the pipeline has
// seen them. It reads only the first headers, so refusing a frame costs much less than forwarding
// it. Data counts against its tenant, which loses its lowest class first. All other frames, such as
// ARP, BFD and heartbeats, count against their source address, so data never displaces them.
// Worker only.
#pragma once

#include <rte_mbuf.h>

#include <cstdint>

#include "sluice/base/fair_share.hpp"
#include "sluice/base/quick_random.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::dataplane {

struct Lane;

using ClassShare = RankedShare<kTrafficClasses>;

struct QueueRoom {
  ClassShare& share;  // every frame that enters the queue must pass it
  std::uint32_t free;
  std::uint32_t capacity;
  bool is_frozen = false;  // the shares are judged as they are, and admitted frames take no place
};

// Chooses the messages whose sender is looked up to verify the tenant that they name. Looking up
// all of them would cost more than the rest of the triage, so that happens only after a forgery.
class SenderAudit {
 public:
  explicit SenderAudit(std::uint64_t seed) noexcept : random_(seed) {}

  // `taken` is the number of places that the tenant has. A quiet tenant has few, and a forger must
  // not add to them.
  bool is_due(std::uint32_t taken) noexcept {
    if (wary_for_ != 0) {
      --wary_for_;
      return true;
    }
    return taken < kQuietPlaces || random_.next() >> kSampleShift == 0;
  }
  void note_forgery() noexcept { wary_for_ = kWaryMessages; }

 private:
  static constexpr std::uint32_t kQuietPlaces = 16;
  static constexpr unsigned kSampleShift = 60;  // one in 16
  static constexpr std::uint32_t kWaryMessages = 4096;

  QuickRandom random_;
  std::uint32_t wary_for_ = 0;
};

struct Triaged {
  unsigned kept = 0;
  // The refused frames, which have been freed.
  unsigned messages = 0;
  unsigned for_kernel = 0;
  std::uint32_t bytes = 0;
};

// Takes n <= 64 frames of one port. Moves those that get a place to the front, in their order.
Triaged triage(Lane& lane, std::uint16_t port, const QueueRoom& room, rte_mbuf** frames,
               unsigned n) noexcept;

// Whether a neighbour's timer waits for the frame: ARP, LACP, neighbour discovery, BFD, BGP, link
// probes and heartbeats. Such a frame may overtake others.
bool is_urgent(const rte_mbuf& frame, std::uint16_t message_port) noexcept;

}  // namespace sluice::dataplane
