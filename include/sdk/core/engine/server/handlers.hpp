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
  // Returns the next message for a handler, or null if there is none or an event comes first. It
  // drops cancelled and denied messages on the way, and shows that the program is not stalled.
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
  // The last chunk or an error ends the request, frees its slot and counts its outcome. Returns
  // kNobodyWaits if the request has ended.
  ReplyOutcome reply(std::uint64_t id, Payload& payload, std::uint32_t flags,
                     std::uint16_t code = 0);
  // Frees the slot of a one-way message or a cancelled request whose handler has ended. For a
  // one-way message with a slot, it also counts the outcome in the load and the statistics.
  void done(Message& message, bool has_failed, std::uint16_t code);
  // Ends a fetched request or post whose deadline has passed, and returns whether it did. The
  // request goes back to its sender. Acknowledged one-way messages are never dropped.
  bool drop_if_late(Message& message, std::uint64_t now_ns);
  // Returns a fetched request that no handler has begun to its sender. The result is false, and
  // nothing happens, if the sender could not ask another replica. Otherwise the request's nested
  // calls are cancelled too.
  bool turn_back(std::uint64_t id);
  // Returns whether the request is still awaited, may be returned, and has sent no reply chunk.
  bool may_turn_back(std::uint64_t id) const noexcept;
  // Ends a request whose handler has vanished with its program. The caller loses contact. Its error
  // has the text `why`, and the request's nested calls are cancelled.
  void give_up(std::uint64_t id, std::string_view why);
  // Releases the memory and the slot of an unfetched message. An awaited request goes back to its
  // sender with the static text `why`, and the result is true. Others are counted as dropped.
  bool return_unfetched(Message& message, std::string_view why);
  // Runs Admission::advance(), which also expires tickets, and sends the returnable requests in
  // queues that no longer move back to their senders.
  void return_stalled(std::uint64_t now_ns);

  // Returns how many messages are unfetched, unanswered, or still occupy a slot.
  std::size_t waiting() const noexcept { return requests_.size() + one_way_count_; }
  // Returns whether max_waiting and max_memory allow another message of this size.
  bool has_room_for_message(std::uint64_t size) const noexcept;
  // Returns the load for the routers' policy least: waiting(), the slots of cancelled requests, and
  // a penalty for recent failures. It is at most 255, and is 255 while the program is stalled.
  std::uint8_t busy(std::uint64_t now_ns) noexcept;
  // Calls Admission::visit_new() if any one-way message waits.
  void visit_new_messages(const Admission::Visitor& visit) {
    if (one_way_count_ != 0) admission_.visit_new(visit);
  }

 private:
  // Releases a fetched message from the memory budget, and moves its slot to its Request. If that
  // was cancelled meanwhile, it is counted and destroyed, and the result is false.
  bool mark_fetched(Message& message);
  // Checks a fetched message against the current access lists, and returns true if they exclude it.
  // A request then goes back to its sender, and a one-way message is dropped with a warning.
  bool drop_if_denied(Message& message);
  // Adds a handler's outcome to `failures_`, and counts a failure as kHandlerFailed.
  void note_outcome(bool has_failed) noexcept;
  // Adds a handled one-way message and its outcome to the statistics for the router.
  void count_handled(const Message& message, bool has_failed, std::uint16_t code);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;          // counts failed handlers, and dropped or returned messages
  CallCounts& call_counts_;  // counts handled one-way messages, and notes open requests
  EventQueue& events_;       // is only asked whether an event precedes the next message
  const Access& access_;
  Admission& admission_;
  Requests& requests_;
  FailureLoad failures_;             // raises busy() after recent handler failures
  std::uint32_t one_way_count_ = 0;  // These messages are unfetched or occupy a slot.
};

}  // namespace sluice::agentlib
