#include "sdk/core/engine/engine.hpp"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/engine/multiplexer.hpp"

namespace sluice::agentlib {

Engine::Engine(EngineOptions options) : inputs_{.options = options} {}

Engine::~Engine() = default;

void Engine::submit_post(CallOptions&& options, std::uint64_t now_ns) {
  if (!caller_.calls().has_room_for_post(options.payload.size()))
    return tally_.lose(Counter::kDroppedPost);
  options.is_post = true;
  submit(std::move(options), now_ns);
}

bool Engine::may_compress_for(const Id& agent) const noexcept {
  const Peer* peer = transport_.peers().find(agent);
  return peer != nullptr && inputs_.options.may_compress_for(*peer);
}

bool Engine::finish(std::uint64_t now_ns) {
  const bool may_wait = server_.shutdown().finish(now_ns);
  caller_.calls().cancel_for_shutdown(!may_wait, now_ns);
  transport_.flush_acknowledgements();
  if (may_wait && (caller_.calls().size() != 0 || server_.shutdown().has_traffic(now_ns)))
    return true;
  server_.shutdown().abandon_replies();
  return false;
}

// ---- Events.

std::optional<Event> Engine::take_event(bool own) {
  std::optional<Event> event;  // the only one that is returned, so that it is not moved again
  if (own) {
    if (!events_.own().empty()) events_.own().pop_into(event);
  } else if (MessagePtr message = server_.handlers().fetch()) {
    if (message->context && message->context->user) tally_.record_delegating_caller();
    event.emplace();
    event->id = message->id;
    event->message = std::move(message);
  } else if (!events_.empty()) {
    Event& taken = events_.pop_into(event);
    fetched(taken);
    if (taken.kind == SLUICE_EVENT_WARNING)
      taken.failure = {.reason = SLUICE_BUSY, .text = tally_.pop_warning(inputs_.now_ns)};
  }
  return event;
}

void Engine::fetched(const Event& event) noexcept {
  if (event.message) memory_.release(event.message->size);
  if (event.kind == SLUICE_EVENT_PART) caller_.calls().note_chunk_fetched(event.id);
}

// ---- The network.

bool Engine::input(Bytes datagram, std::uint64_t now_ns) {
  set_time(now_ns);
  transport_.writer().release_buffers();
  return demultiplexer_.handle_datagram(datagram, now_ns);
}

void Engine::take_judged(const Received& in, std::uint64_t now_ns) {
  set_time(now_ns);
  transport_.writer().release_buffers();
  demultiplexer_.handle_frames(in, now_ns);
}

bool Engine::output(Datagram& out, std::uint64_t now_ns) {
  return write_next_datagram(transport_, caller_, server_, out, now_ns);
}

std::uint64_t Engine::next_ns() const noexcept {
  return std::min({transport_.peers().next_ns(), caller_.calls().next_ns(),
                   caller_.offers().next_ns(), server_.admission().next_ns(),
                   server_.shutdown().next_ns(),
                   inputs_.options.warns ? tally_.warning_ns() : kNever});
}

void Engine::advance(std::uint64_t now_ns) {
  set_time(now_ns);
  transport_.writer().release_buffers();
  if (inputs_.router.is_silent) transport_.note_outage(now_ns);
  if (server_.admission().is_watch_due(now_ns)) server_.handlers().return_stalled(now_ns);
  if (now_ns >= server_.shutdown().next_ns()) server_.shutdown().advance(now_ns);
  if (inputs_.options.warns && now_ns >= tally_.warning_ns()) {
    tally_.begin_warning();  // it gets its text when the program fetches it
    events_.push({.kind = SLUICE_EVENT_WARNING});
  }
  const std::uint64_t due_ns = std::min(transport_.peers().next_ns(), caller_.calls().next_ns());
  if (now_ns < due_ns) return;
  transport_.note_timer(due_ns, now_ns);
  while (Peer* peer = transport_.peers().pop_due(now_ns))
    lifecycle_.advance(*peer, now_ns);
  caller_.calls().advance(now_ns);
}

void Engine::repeat_all(std::uint64_t now_ns) {
  transport_.repeat_all();
  caller_.calls().repeat_offers(now_ns);
}

// ---- Statistics.

EngineStatus Engine::status() const noexcept {
  return {tally_.protocol(), memory_.used(), transport_.peers().size()};
}

std::vector<sluice_counter> Engine::counters() const {
  std::vector<sluice_counter> all = tally_.list();
  all.insert(all.end(), {{"dropped_malformed", tally_.protocol().malformed},
                         {"dropped_stale", tally_.protocol().stale},
                         {"dropped_misaddressed", tally_.protocol().misaddressed},
                         {"waiting", waiting()},
                         {"memory", memory_.used() + server_.admission().handled_bytes()}});
  return all;
}

bool Engine::count_open(std::uint64_t now_ns) {
  caller_.calls().count_open(now_ns);
  server_.requests().count_open(call_counts_, now_ns);
  return caller_.calls().size() + server_.requests().size() + server_.requests().held_slots() != 0;
}

}  // namespace sluice::agentlib
