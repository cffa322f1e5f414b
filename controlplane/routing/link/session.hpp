// One accepted connection: the rings of its region and the wake-ups. Has no timers or states of its
// own; the link controls it. One thread.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "controlplane/routing/link/handshake.hpp"
#include "controlplane/routing/tables/programmer.hpp"

namespace sluice::controlplane {

class Session final : public CommandWriter {
 public:
  explicit Session(Connected connected);

  struct Handlers {  // all of them are required
    std::function<void(const link::SlotHeader&, std::span<const std::uint8_t>)> on_punt;
    std::function<void(const link::SlotHeader&, std::span<const std::uint8_t>)> on_dead_letter;
    std::function<void(std::span<const link::Beat>)> on_beats;
    std::function<void(const link::Report&, std::string_view)> on_report;
    std::function<void(const link::TimedTrace&)> on_trace;
    std::function<void(const link::Event&)> on_event;
    // An element was discarded because this field is invalid. `element`: event, message or trace.
    std::function<void(std::string_view element, std::string_view field)> on_invalid;
  };

  // Implementation of CommandWriter. Call wake_if_needed() after writing.
  std::uint32_t write(const link::Command* commands, std::uint32_t n) override;
  std::uint64_t written() const noexcept { return commands_.produced(); }
  void wake_if_needed();
  std::uint32_t inject_room() {
    bool ok = true;  // inject() reports a corrupt ring
    const std::uint32_t room = injects_.free_slots(ok);
    return ok ? room : 1;
  }
  // Passes a message to the dataplane. `kind`: kMessage or kReplay.
  Status inject(const link::SlotHeader& header, std::span<const std::uint8_t> bytes,
                link::SlotKind kind);

  // Passes a limited number of events and messages to the handlers. Returns whether more are
  // waiting.
  bool drain(const Handlers& handlers);
  // Returns true if nothing is waiting; the dataplane will then signal the descriptor woken().
  bool prepare_wait();
  int woken() const noexcept { return connected_.woken.get(); }

  void beat(std::uint64_t now_ns);
  std::uint64_t peer_heartbeat_ns() const;
  std::uint64_t own_heartbeat_ns() const;  // the heartbeat that the dataplane reads
  // Number of commands that the dataplane has applied. Never exceeds the number of written
  // commands, whatever the region contains.
  std::uint64_t applied() const;
  std::uint64_t events_lost() const { return shared(region().events_lost); }
  std::uint64_t punts_lost() const { return shared(region().punts_lost); }
  std::uint64_t instance() const noexcept { return instance_; }
  std::uint8_t last_sync_id() const noexcept { return last_sync_id_; }
  std::uint32_t features() const noexcept { return features_; }  // link::Region::features
  // Whether the region contained an impossible index; the connection must then be closed.
  bool corrupt() const noexcept { return corrupt_; }

  Mapping<const link::StatusRegion> take_status() { return std::move(connected_.status); }
  Mapping<const link::NicRegion> take_nics() { return std::move(connected_.nics); }

 private:
  static std::uint64_t shared(const std::uint64_t& word);
  link::Region& region() const noexcept { return *connected_.region.get(); }
  static void handle_slot(const link::Slot& slot, const Handlers& handlers);

  Connected connected_;
  std::uint64_t instance_;
  std::uint8_t last_sync_id_;
  std::uint32_t features_;
  link::RingProducer<link::Command, link::CommandRing::capacity> commands_;
  link::RingProducer<link::Slot, link::InjectRing::capacity> injects_;
  link::RingConsumer<link::Event, link::EventRing::capacity> events_;
  link::RingConsumer<link::Slot, link::PuntRing::capacity> punts_;
  bool corrupt_ = false;
  bool injected_ = false;
};

}  // namespace sluice::controlplane
