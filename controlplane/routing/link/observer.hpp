// Tells other parts of the control plane the state of the link, and what the dataplane reports over
// it. Observers are called in the order in which they subscribed. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "sluice/link/messages.hpp"

namespace sluice::controlplane {

enum class LinkState : std::uint8_t {
  kDisconnected = 0,  // no dataplane answers (last_error tells why); retrying
  kConnecting = 1,    // connected, waiting for the answer to Hello
  kSyncing = 2,       // sending the current state to the dataplane
  kReady = 3,         // the dataplane has applied the whole state
};

constexpr std::string_view to_string(LinkState state) noexcept {
  constexpr std::string_view kNames[] = {"disconnected", "connecting", "syncing", "ready"};
  return kNames[static_cast<std::size_t>(state)];
}

// An observer may stop the link. Those after it then learn only that the link is disconnected.
class LinkObserver {
 public:
  virtual ~LinkObserver() = default;

  // A dataplane has accepted the connection. Link::status() now belongs to this dataplane. Nothing
  // has been sent yet, so the tables can be adapted to it.
  virtual void on_connected() {}
  // Called once for each change of the state. A stalled dataplane keeps its state.
  virtual void on_state(LinkState /*state*/) {}
  virtual void on_event(const link::Event& /*event*/) {}
  // An undelivered message, in the same form as for Link::on_punt(); header.detail is the
  // DropReason.
  virtual void on_dead_letter(const link::SlotHeader& /*header*/,
                              std::span<const std::uint8_t> /*message*/) {}
  // Short heartbeats; their kinds and ports are valid.
  virtual void on_beats(std::span<const link::Beat> /*beats*/) {}
  // A report of calls; its port is valid, but nothing in its payload is checked.
  virtual void on_report(const link::Report& /*report*/, std::string_view /*payload*/) {}
  virtual void on_trace(const link::TimedTrace& /*trace*/) {}
};

}  // namespace sluice::controlplane
