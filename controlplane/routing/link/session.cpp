#include "controlplane/routing/link/session.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>

#include "controlplane/routing/link/validate.hpp"
#include "sluice/cpu/prefetch.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint32_t kEventsPerDrain = 256;
constexpr std::uint32_t kSlotsPerDrain = 64;
constexpr std::size_t kLineBytes = 64;
constexpr std::size_t kRequestBytes = 5 * kLineBytes;  // usually, with the header of its slot

}  // namespace

Session::Session(Connected connected)
    : connected_(std::move(connected)),
      instance_(region().dataplane_instance),
      last_sync_id_(region().last_sync_id),
      features_(region().features),
      commands_(region().commands),
      injects_(region().injects),
      events_(region().events),
      punts_(region().punts) {}

std::uint64_t Session::shared(const std::uint64_t& word) {
  return std::atomic_ref(const_cast<std::uint64_t&>(word)).load(std::memory_order_acquire);
}

std::uint32_t Session::write(const link::Command* commands, std::uint32_t n) {
  bool ok = true;
  const std::uint32_t taken = commands_.push(commands, n, ok);
  corrupt_ = corrupt_ || !ok;
  return taken;
}

void Session::wake_if_needed() {
  const bool commands = commands_.needs_wakeup();
  const bool injects = injected_ && injects_.needs_wakeup();
  injected_ = false;
  if (!commands && !injects) return;
  const std::uint64_t one = 1;
  // The write can fail only if the counter is at its maximum; the dataplane has then been woken
  // already.
  [[maybe_unused]] const auto done = ::write(connected_.wake_dataplane.get(), &one, sizeof one);
}

Status Session::inject(const link::SlotHeader& header, std::span<const std::uint8_t> bytes,
                       link::SlotKind kind) {
  bool ok = true;
  link::Slot* slot = injects_.reserve(ok);
  corrupt_ = corrupt_ || !ok;
  if (slot == nullptr)
    return fail(ErrorCode::kExhausted, "the message ring to the dataplane is full",
                ErrorSource::kDataplane, true);
  slot->header = header;
  slot->header.kind = kind;
  slot->header.bytes = static_cast<std::uint32_t>(bytes.size());
  if (!bytes.empty()) std::memcpy(slot->data.data(), bytes.data(), bytes.size());
  injects_.commit(1);
  injected_ = true;
  return {};
}

bool Session::drain(const Handlers& handlers) {
  bool ok = true;
  std::uint32_t ready = std::min(events_.available(ok), kEventsPerDrain);
  corrupt_ = corrupt_ || !ok;
  for (; ready > 0; --ready) {
    const link::Event event = events_.peek(0);  // a copy, because the dataplane may change it
    events_.release(1);
    if (const auto field = invalid_field(event); !field.empty()) {
      handlers.on_invalid("event", field);
    } else {
      handlers.on_event(event);
    }
  }
  ready = std::min(punts_.available(ok), kSlotsPerDrain);
  corrupt_ = corrupt_ || !ok;
  link::Slot slot;
  for (; ready > 0; --ready) {
    // Another core has written the slots, so the start of the next one takes long to come.
    for (std::size_t at = 0; ready > 1 && at < kRequestBytes; at += kLineBytes)
      prefetch_far(reinterpret_cast<const char*>(&punts_.peek(1)) + at);
    slot.header = punts_.peek(0).header;
    const std::size_t bytes = std::min<std::size_t>(slot.header.bytes, slot.data.size());
    std::memcpy(slot.data.data(), punts_.peek(0).data.data(), bytes);
    punts_.release(1);
    handle_slot(slot, handlers);
  }
  return !corrupt_ && (events_.available(ok) > 0 || punts_.available(ok) > 0);
}

namespace {

void hand_out_reports(const link::Slot& slot, const Session::Handlers& handlers) {
  if (slot.header.bytes > slot.data.size()) return handlers.on_invalid("report", "bytes");
  std::string_view rest(reinterpret_cast<const char*>(slot.data.data()), slot.header.bytes);
  while (!rest.empty()) {
    if (rest.size() < sizeof(link::Report)) return handlers.on_invalid("report", "bytes");
    const auto report = load<link::Report>(rest.data());
    rest.remove_prefix(sizeof report);
    if (report.bytes > rest.size()) return handlers.on_invalid("report", "bytes");
    if (const auto field = invalid_field(report.from); !field.empty())
      return handlers.on_invalid("report", field);
    handlers.on_report(report, rest.substr(0, report.bytes));
    rest.remove_prefix(report.bytes);
  }
}

}  // namespace

void Session::handle_slot(const link::Slot& slot, const Handlers& handlers) {
  if (slot.header.kind == link::SlotKind::kReports) return hand_out_reports(slot, handlers);
  if (slot.header.kind == link::SlotKind::kBeats) {
    std::array<link::Beat, link::kBeatsPerSlot> all;
    if (slot.header.bytes > sizeof all || slot.header.bytes % sizeof(link::Beat) != 0)
      return handlers.on_invalid("heartbeat", "bytes");
    std::memcpy(all.data(), slot.data.data(), slot.header.bytes);
    const std::span beats(all.data(), slot.header.bytes / sizeof(link::Beat));
    for (const link::Beat& beat : beats)
      if (const auto field = invalid_field(beat); !field.empty())
        return handlers.on_invalid("heartbeat", field);
    return handlers.on_beats(beats);
  }
  const bool timed = slot.header.kind == link::SlotKind::kTimedTrace;
  if (timed || slot.header.kind == link::SlotKind::kTrace) {
    link::TimedTrace trace{};
    const std::size_t bytes = timed ? sizeof trace : sizeof trace.record;
    if (slot.header.bytes != bytes) return handlers.on_invalid("trace", "bytes");
    std::memcpy(&trace, slot.data.data(), bytes);
    const auto field = invalid_field(trace.record);
    return field.empty() ? handlers.on_trace(trace) : handlers.on_invalid("trace", field);
  }
  const auto field = invalid_field(slot.header);
  if (!field.empty()) return handlers.on_invalid("message", field);
  const bool dead = slot.header.kind == link::SlotKind::kDeadLetter;
  (dead ? handlers.on_dead_letter : handlers.on_punt)(slot.header,
                                                      {slot.data.data(), slot.header.bytes});
}

bool Session::prepare_wait() {
  const bool events = events_.prepare_wait();
  const bool punts = punts_.prepare_wait();
  if (events && punts) return true;
  events_.cancel_wait();
  punts_.cancel_wait();
  return false;
}

void Session::beat(std::uint64_t now_ns) {
  std::atomic_ref(region().controlplane_heartbeat_ns).store(now_ns, std::memory_order_release);
}

std::uint64_t Session::peer_heartbeat_ns() const {
  return shared(region().dataplane_heartbeat_ns);
}

std::uint64_t Session::own_heartbeat_ns() const {
  return shared(region().controlplane_heartbeat_ns);
}

std::uint64_t Session::applied() const {
  return std::min(shared(region().applied_sequence), commands_.produced());
}

}  // namespace sluice::controlplane
