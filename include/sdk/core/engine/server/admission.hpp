// Which messages an agent accepts, and their way to the program's handlers. A member of a
// capability accepts only the requests that it can begin soon. The others wait at their senders,
// with a ticket at each member that has turned them away, and the first member with a free slot
// invites the request whose turn it is. So all members share one queue, without knowing each other.
// Knows neither frames nor peers, and has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"
#include "sdk/core/engine/common/events.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/engine/server/intake.hpp"
#include "sdk/core/engine/server/rotation.hpp"
#include "sdk/core/engine/server/turns.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

// The concurrency slots of one handler, and the messages and tickets that wait for them.
struct HandlerSlots {
  // These values of `capability` stand for the default limit, and for messages without a limit.
  static constexpr std::uint64_t kOthers = 0;
  static constexpr std::uint64_t kNobody = UINT64_MAX;

  std::uint64_t capability = kNobody;  // the first 7 bytes of its id
  std::uint32_t count = UINT32_MAX;    // the number of slots; UINT32_MAX means no limit
  std::uint32_t taken = 0;             // the slots of messages that are ready or being handled
  std::uint32_t invited = 0;           // requests that are on their way here
  // The slots that are reserved for invited requests.
  std::uint32_t held = 0;
  MessageQueue waiting;  // accepted messages that have no slot yet
  TicketQueue line;      // the tickets of refused requests, which wait at their senders
  Turns turns;           // chooses among the entries of these two queues
  // Measures how fast slots become free while all are taken.
  Pace pace{Pace::kLongNs / 10};

  // Estimates how long a further message would wait for a slot. The first `hidden_ns` do not count,
  // because the message needs that long to arrive.
  Wait wait(std::uint64_t now_ns, std::uint64_t hidden_ns = 0) noexcept {
    const std::size_t ahead = taken + waiting.size() + invited;
    return ahead < count ? Wait::kNone : pace.wait(ahead - count + 1, now_ns, hidden_ns);
  }
};

class Admission {
 public:
  // Selects the messages that advance() may remove.
  using Filter = std::function<bool(const Message&)>;
  // See visit_new().
  using Visitor = std::function<bool(Message&)>;

  // What the sender of an offer does if it is turned away.
  enum class SenderKind : std::uint8_t {
    // It gives up after 10 s, as release 0.2.0 does.
    kGivesUp,
    // It keeps repeating the offer, as release 0.3.0 does.
    kAsksAgain,
    // It follows invitations, and returns the tickets that it no longer needs.
    kTakesTurns,
  };
  // An offer that judge() decides on.
  struct Candidate {
    OfferTicket ticket;         // is queued if a request is refused
    std::uint64_t sent_to = 0;  // the address, which selects the handler
    SenderKind sender = SenderKind::kTakesTurns;
    bool is_request = true;  // Its sender waits for the handler. One-way messages get no ticket.
    bool is_whole = false;   // it contains the message
    bool is_routed = false;  // A router has chosen this replica for it.
  };
  enum class Verdict : std::uint8_t {
    kTake,
    kMayWait,  // take the message even if no handler is free
    kRefuse,
    kInvited,  // its invitation is sent again
  };

  static constexpr bool takes(Verdict verdict) noexcept { return verdict <= Verdict::kMayWait; }

  explicit Admission(EventQueue& events) : events_(events) {}

  // Lets the program handle at most `count` messages at a time (0 means any number) for the
  // capability whose id begins with these bytes. Capability 0 covers all without their own limit.
  // Such messages count against max_waiting and max_memory until their handler ends.
  void limit(std::uint64_t capability, std::uint32_t count, std::uint64_t now_ns);

  // Offers. How long a further message to this address would wait for its handler.
  Wait wait(std::uint64_t sent_to, std::uint64_t now_ns) noexcept;
  // Returns whether the handler for this address has a slot that is neither in use nor promised.
  // Without a limit, this means that no message is unfetched or invited.
  bool can_start_now(std::uint64_t sent_to) const noexcept {
    return has_free_slot(slots_[slots_of(sent_to)]);
  }
  // Accepts an offer if no ticket is ahead of it and its handler can start soon. Otherwise it is
  // refused, and a request gets a ticket. An offer that is already invited gets its invitation
  // again, and older senders go to judge_older(). Acceptance reserves nothing.
  Verdict judge(const Candidate& offer, std::uint64_t now_ns);
  // Removes the ticket or invitation with this number and frees what it has reserved, because its
  // request will not come.
  void withdraw(const Id& from, std::uint64_t transfer);
  // Returns whether the message that begins to arrive was invited. If so, one of its sender's
  // invitations gets this transfer number, and stays valid for another second.
  bool redeem(const Id& from, std::uint64_t sent_to, std::uint64_t transfer, std::uint64_t now_ns);
  // Keeps the invitation of a message whose fragments are still arriving.
  void prolong(const Id& from, std::uint64_t transfer, std::uint64_t now_ns) noexcept;
  // Call this when a message is complete. Sets Message::turn. If the message was invited, this ends
  // the invitation, and usually ranks the message before all others.
  void arrived(Message& message, std::uint64_t transfer, std::uint64_t now_ns) {
    message.turn = {now_ns, static_cast<std::uint8_t>(message.priority)};
    if (!invitations_.empty()) end_invitation(message, transfer);
  }
  // Whether pop_invitation() has something to do.
  bool is_due() const noexcept { return is_due_; }
  bool has_tickets() const noexcept { return ticket_count_ != 0; }
  // Returns whether any ticket or invitation is outstanding.
  bool has_turns_open() const noexcept { return ticket_count_ != 0 || !invitations_.empty(); }
  // Whether tickets wait until a thread of the program asks for a message in vain.
  bool seeks_idle_thread() const noexcept {
    return ticket_count_ != 0 && ready_.empty() && !is_blocked_ && !backlog_.is_idle();
  }
  // Returns the ticket whose sender must now get an invitation, if any. It fills free slots and
  // creates invitations as needed, and starts the invitation's expiry time. An invitation waits
  // while the Rotation needs an answer.
  std::optional<OfferTicket> pop_invitation(std::uint64_t now_ns);
  const Rotation& rotation() const noexcept { return rotation_; }
  void set_drained(bool is_drained, std::uint64_t until_ns) noexcept {
    rotation_.set_answer(is_drained, until_ns);
    is_due_ = is_due_ || !invitations_.empty();
  }
  // Discards all tickets and invitations.
  void close();

  // Accepted messages. The program gets one as soon as its handler has a slot for it.
  void add(MessagePtr message, std::uint64_t now_ns);
  // Call this whenever the program asks for an event, also before fetch(). It ends a detected
  // stall, so that tickets can be invited again.
  void resume() noexcept {
    if (backlog_.resume()) wake();
  }
  // Removes the ready message whose turn it is. A ticket that ranks before it is invited first.
  // Returns null if none is ready, which shows that the program is idle, or if fetchable() is 0.
  MessagePtr fetch(std::uint64_t now_ns);
  // Returns ready(), or 0 during set_stalled() and while the program waits for an invited request.
  std::size_t fetchable() const noexcept { return is_blocked_ || holds_ != 0 ? 0 : ready_.size(); }
  // Visits the unfetched messages without a Message::mark, keeping their order for each handler
  // and priority. The visitor either marks the message, or returns false to stop.
  void visit_new(const Visitor& visit);
  // Returns how many messages have a slot, and wait for the program to fetch them.
  std::size_t ready() const noexcept { return ready_.size(); }
  // Frees the slot in a Message::place. `bytes` is the message's size if it was fetched, or 0.
  // Resets `place` to 0, and gives the slot to the next message or ticket. Does nothing if `place`
  // is 0.
  void leave(std::uint32_t& place, std::uint64_t bytes, std::uint64_t now_ns);
  // Returns the total size of the fetched messages that occupy a slot.
  std::uint64_t handled_bytes() const noexcept { return handled_bytes_; }

  // Health. A program that passes messages on calls this while their consumer is stalled. It then
  // gets no messages, offers are refused, and waiting requests go back to their senders.
  void set_stalled(bool is_blocked) noexcept;
  // Returns whether set_stalled() is in effect, or the program has stopped fetching its messages.
  bool is_stalled() const noexcept { return is_blocked_ || backlog_.is_stalled(); }
  // Returns whether the program is stalled, or fetches so slowly that a new message would wait.
  bool is_program_slow(std::uint64_t now_ns) noexcept {
    return is_blocked_ || backlog_.wait(now_ns) != Wait::kNone;
  }
  // Returns 0 if is_due(), and otherwise when advance() must be called, or kNever.
  std::uint64_t next_ns() const noexcept { return is_due_ ? 0 : watch_ns_; }
  // Returns whether advance() must be called now.
  bool is_watch_due(std::uint64_t now_ns) const noexcept { return now_ns >= watch_ns_; }
  // Calls expire(), and detects a stalled program. Removes and returns the messages that
  // `may_return` from the queues that stand still; the caller must free their slots.
  std::vector<MessagePtr> advance(const Filter& may_return, std::uint64_t now_ns);
  // Removes and returns all unfetched messages. The caller must free their slots.
  std::vector<MessagePtr> pop_all();

 private:
  // A ticket whose turn has come. It lasts until its request has arrived, is withdrawn, or expires.
  struct Invitation {
    // What is reserved for the invited request, so that it stays ahead of queued messages. kPlace
    // is a handler slot. With kProgram, the program gets no other message meanwhile.
    enum class Holds : std::uint8_t { kNothing, kPlace, kProgram };

    OfferTicket ticket;  // Its `until_ns` is the invitation's expiry, or 0 before it is first sent.
    std::uint32_t slots = 0;  // the index of its handler in `slots_`
    Holds holds = Holds::kNothing;
    bool is_sent = false;  // This is reset in order to repeat the invitation.
    // The request has begun to arrive, and the ticket now has that message's transfer number.
    bool is_arriving = false;
  };
  using Invitations = std::vector<Invitation>;

  // Returns the index in `slots_` for an address: its own limit, else the default limit, else 0.
  std::uint32_t slots_of(std::uint64_t sent_to) const noexcept;
  // Implements can_start_now().
  bool has_free_slot(const HandlerSlots& slots) const noexcept;
  // Like judge(), for a sender that does not return its tickets. It returns kMayWait once the offer
  // has been repeated for a while and the wait is short, or if the sender is about to give up.
  // Otherwise it refuses, and keeps a brief ticket only if the wait is long and nothing is queued.
  Verdict judge_older(const Candidate& offer, HandlerSlots& slots, std::uint64_t now_ns);
  // Adds or renews a ticket that expires after `for_ns`, unless 65,536 exist. Makes is_due() true.
  void add_ticket(HandlerSlots& slots, OfferTicket ticket, std::uint64_t for_ns,
                  std::uint64_t now_ns);
  // Removes the agent's tickets with transfer numbers from `first` to `last`, at all handlers.
  void remove_tickets(const Id& from, std::uint64_t first, std::uint64_t last);
  // Recomputes `ticket_count_`.
  void count_tickets() noexcept;
  // Fills the free slots, and invites as many requests as can start soon.
  void fill_and_invite(std::uint64_t now_ns);
  // Invites the best ticket among the handlers that could start its request soon. Returns false if
  // there is none, or the program can take no more.
  bool invite_next(std::uint64_t now_ns);
  // Turns the handler's first ticket of this rank into an unsent invitation, and reserves `holds`.
  void invite(HandlerSlots& slots, const Rank& turn, Invitation::Holds holds);
  // Invites a request if its ticket ranks before the queued message `first`. Returns whether it
  // did.
  bool invite_ahead(HandlerSlots& slots, Turns& turns, Turns::First first, Invitation::Holds holds);
  // Tries invite_ahead() at the handlers with a free slot, until one invites a request. A slow
  // program must then wait for that request.
  bool invite_any_ahead(const Turns::First& first, std::uint64_t now_ns);
  // Returns the agent's invitation with this number, or the end of `invitations_`.
  Invitations::iterator find(const Id& from, std::uint64_t transfer) noexcept;
  // Drops the message's invitation, if it has one, and gives the message the rank kInvited. A
  // request that needs a free slot gets that rank only if something was reserved for it.
  void end_invitation(Message& message, std::uint64_t transfer);
  // Erases an invitation, frees what it has reserved, and makes is_due() true. Returns the next
  // one.
  Invitations::iterator drop(Invitations::iterator invitation);
  // Gives free slots to waiting messages, which become ready. A ticket that ranks before such a
  // message is invited, and may reserve the slot instead.
  void fill(HandlerSlots& slots, std::uint64_t now_ns);
  // Queues a message for fetch(), and counts it in the backlog and in the order of events. A
  // request also starts the watch for a stall.
  void make_ready(MessagePtr message, std::uint64_t now_ns);
  // Makes sure that advance() is due within 250 ms.
  void watch(std::uint64_t now_ns) noexcept;
  // Removes expired tickets and invitations, and repeats the other unanswered invitations. A sender
  // that has ignored an invitation loses all its tickets.
  void expire(std::uint64_t now_ns);
  // Makes is_due() true if any ticket waits.
  void wake() noexcept { is_due_ = is_due_ || ticket_count_ != 0; }

  // It gets no events from here, and only counts the ready messages to keep the order.
  EventQueue& events_;
  // By Message::place; the first is for messages without a limit.
  std::vector<HandlerSlots> slots_ = std::vector<HandlerSlots>(1);
  // These messages have a slot, and wait for the program to fetch them.
  MessageQueue ready_;
  // These choose among the messages in `ready_`, and among the tickets of different handlers.
  Turns turns_;
  Turns between_handlers_;
  Backlog backlog_;  // measures how fast the program fetches `ready_`, and detects stalls
  Invitations invitations_;
  Rotation rotation_;
  std::size_t ticket_count_ = 0;  // tickets in all lines
  std::uint32_t holds_ = 0;       // invitations for which the program waits
  std::uint64_t handled_bytes_ = 0;
  std::uint64_t watch_ns_ = kNever;  // when advance() is due
  std::uint64_t swept_ns_ = 0;       // when old tickets were last removed
  bool is_due_ = false;
  bool is_blocked_ = false;  // the value from set_stalled()
};

}  // namespace sluice::agentlib
