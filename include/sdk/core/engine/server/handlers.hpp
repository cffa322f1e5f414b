// The server's interface to the program's handlers. It hands out accepted messages, takes their
// outcomes, and knows how much work is outstanding. Requests that no handler can start go back to
// their senders, so that other replicas get them. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "sdk/core/engine/server/access.hpp"
#include "sdk/core/engine/server/requests.hpp"

namespace sluice::agentlib {

class Handlers {
 public:
  Handlers(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
           CallCounts& call_counts, EventQueue& events, const Access& access, Admission& admission,
           Requests& requests)
      : inputs_(inputs),
        memory_(memory),
        tally_(tally),
        call_counts_(call_counts),
        events_(events),
        access_(access),
        admission_(admission),
        requests_(requests) {}

  // Queues an accepted message that needs no reply.
  void add_one_way(MessagePtr&& message) {
    ++one_way_count_;
    admission_.add(std::move(message), inputs_.now_ns);
  }
  // Returns the next message for a handler, or null if there is none or an event comes first.
  [[gnu::always_inline]] MessagePtr fetch() {
    admission_.resume();
    while (!events_.precedes(admission_.ready())) {
      MessagePtr message = admission_.fetch(inputs_.now_ns);
      if (!message) break;
      if (mark_fetched(*message) && !(access_.has_lists() && drop_if_denied(*message)))
        return message;
    }
    return nullptr;
  }
  // Sends a reply or a chunk, depending on the sluice_flag values. After kFull with
  // SLUICE_DONT_WAIT, an event reports room. `code` is the handler's error code for SLUICE_REFUSE.
  ReplyOutcome reply(std::uint64_t id, Payload& payload, std::uint32_t flags,
                     std::uint16_t code = 0);
  // Frees the slot of a one-way message or a cancelled request whose handler has ended.
  void done(Message& message, bool has_failed, std::uint16_t code);
  // Ends a fetched request or post whose deadline has passed, and returns whether it did.
  bool drop_if_late(Message& message, std::uint64_t now_ns);
  // Returns a fetched request that no handler has begun to its sender. The result is false, and
  // nothing happens, if the sender could not ask another replica.
  bool turn_back(std::uint64_t id);
  bool may_turn_back(std::uint64_t id) const noexcept;
  // Ends a request whose handler has vanished with its program. The caller loses contact.
  void give_up(std::uint64_t id, std::string_view why);
  // Ends a message that the program has not fetched. Returns whether its sender learns of that.
  bool return_unfetched(Message& message, std::string_view why);
  // Returns the requests in queues that no longer move to their senders.
  void return_stalled(std::uint64_t now_ns);

  // Returns how many messages are unfetched, unanswered, or still occupy a slot.
  std::size_t waiting() const noexcept { return requests_.size() + one_way_count_; }
  // Returns whether max_waiting and max_memory allow another message of this size.
  bool has_room_for_message(std::uint64_t size) const noexcept;
  // Returns the load for the policy least: waiting(), more after failures, and 255 while stalled.
  std::uint8_t busy(std::uint64_t now_ns) noexcept;
  // Calls Admission::visit_new() if any one-way message waits.
  void visit_new_messages(const Admission::Visitor& visit) {
    if (one_way_count_ != 0) admission_.visit_new(visit);
  }

 private:
  // Notes that the program fetches the message. Returns false if it was cancelled meanwhile.
  bool mark_fetched(Message& message);
  bool drop_if_denied(Message& message);
  void note_outcome(bool has_failed) noexcept;
  void count_handled(const Message& message, bool has_failed, std::uint16_t code);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;
  CallCounts& call_counts_;
  EventQueue& events_;
  const Access& access_;
  Admission& admission_;
  Requests& requests_;
  FailureLoad failures_;
  std::uint32_t one_way_count_ = 0;  // These messages are unfetched or occupy a slot.
};

}  // namespace sluice::agentlib
