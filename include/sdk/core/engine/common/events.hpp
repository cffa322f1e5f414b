// The events that wait for the program, such as replies, failures and cancellations. Incoming
// messages wait in the server's own queues, and this queue keeps the order between the two. One
// thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "sdk/core/engine/common/failure.hpp"
#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/common/message.hpp"

namespace sluice::agentlib {

struct Event {
  sluice_event_kind kind = SLUICE_EVENT_MESSAGE;
  std::uint64_t id = 0;                // identifies the call or the request
  void* user = nullptr;                // repeats CallOptions::user
  MessagePtr message;                  // the incoming message, reply or chunk, if the event has one
  Failure failure;                     // the error of a failed call, or the text of a warning
  std::uint64_t earlier_messages = 0;  // This many incoming messages were ready before the event.
};

// The result of writing a reply or a chunk. Only with kTaken has the engine taken the payload.
// kFull means that too many chunks are in flight, and kNobodyWaits that the call has ended.
enum class ReplyOutcome : std::uint8_t { kTaken, kFull, kNobodyWaits };

class EventQueue {
 public:
  // Queues an event for the program, behind the incoming messages that are ready now.
  void push(Event&& event) {
    event.earlier_messages = messages_;
    events_.push(std::move(event));
  }
  // Like push(), but the caller fills in the event.
  Event& emplace() {
    Event& event = events_.emplace();
    event.earlier_messages = messages_;
    return event;
  }
  // Call this whenever an incoming message becomes ready for the program.
  void count_message() noexcept { ++messages_; }
  // Returns whether the first event is older than all of the messages that are still ready.
  bool precedes(std::size_t ready_messages) const noexcept {
    return !events_.empty() && events_.front().earlier_messages <= messages_ - ready_messages;
  }
  // These two ignore own() and the incoming messages.
  bool empty() const noexcept { return events_.empty(); }
  std::size_t size() const noexcept { return events_.size(); }
  // Moves the first event to `event`. The queue must not be empty.
  Event& pop_into(std::optional<Event>& event) { return events_.pop_into(event); }
  // Returns the separate queue for calls with CallOptions::own, which the library itself awaits.
  Fifo<Event>& own() noexcept { return own_; }

 private:
  Fifo<Event, 1024> events_;
  Fifo<Event> own_;
  std::uint64_t messages_ = 0;  // how many incoming messages have ever become ready
};

}  // namespace sluice::agentlib
