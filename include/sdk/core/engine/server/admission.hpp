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
#include "sdk/core/engine/server/turns.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

// The concurrency slots of one handler, and the messages and tickets that wait for them.
struct HandlerSlots {
  // These values of `capability` stand for the default limit, and for messages without a limit.
  static constexpr std::uint64_t kOthers = 0;
  static constexpr std::uint64_t kNobody = UINT64_MAX;

  std::uint64_t capability = kNobody;  // the first 7 bytes of its id
  std::uint32_t count = UINT32_MAX;
  std::uint32_t taken = 0;
  std::uint32_t invited = 0;  // requests that are on their way here
  // The slots that are reserved for invited requests.
  std::uint32_t held = 0;
  MessageQueue waiting;
  TicketQueue line;
  Turns turns;
  // Measures how fast slots become free while all are taken.
  Pace pace{Pace::kLongNs / 10};

  // A wait of `hidden_ns` does not count, because the message needs so long to come.
  Wait wait(std::uint64_t now_ns, std::uint64_t hidden_ns = 0) noexcept {
    const std::size_t ahead = taken + waiting.size() + invited;
    return ahead < count ? Wait::kNone : pace.wait(ahead - count + 1, now_ns, hidden_ns);
  }
};

class Admission {
 public:
  using Filter = std::function<bool(const Message&)>;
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
  struct Candidate {
    OfferTicket ticket;
    std::uint64_t sent_to = 0;
    SenderKind sender = SenderKind::kTakesTurns;
    bool is_request = true;
    bool is_whole = false;  // it contains the message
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
  bool can_start_now(std::uint64_t sent_to) const noexcept {
    return has_free_slot(slots_[slots_of(sent_to)]);
  }
  // Decides on an offer. A refused request gets a ticket.
  Verdict judge(const Candidate& offer, std::uint64_t now_ns);
  // The request of this offer, or the invited message with this number, will not come.
  void withdraw(const Id& from, std::uint64_t transfer);
  // Returns whether the message that begins to arrive was invited.
  bool redeem(const Id& from, std::uint64_t sent_to, std::uint64_t transfer, std::uint64_t now_ns);
  // Keeps the invitation of a message whose pieces are still arriving.
  void prolong(const Id& from, std::uint64_t transfer, std::uint64_t now_ns) noexcept;
  // Call this when a message is complete. Sets its turn.
  void arrived(Message& message, std::uint64_t transfer, std::uint64_t now_ns);
  // Whether take_invitation() has something to do.
  bool is_due() const noexcept { return is_due_; }
  bool has_tickets() const noexcept { return ticket_count_ != 0; }
  // Returns whether any ticket or invitation is outstanding.
  bool has_turns_open() const noexcept { return ticket_count_ != 0 || !invitations_.empty(); }
  // Whether tickets wait until a thread of the program asks for a message in vain.
  bool seeks_idle_thread() const noexcept {
    return ticket_count_ != 0 && ready_.empty() && !is_blocked_ && !backlog_.is_idle();
  }
  // Returns the ticket whose sender must now get an invitation, if any.
  std::optional<OfferTicket> take_invitation(std::uint64_t now_ns);
  // Discards all tickets and invitations.
  void close();

  // Accepted messages. The program gets one as soon as its handler has a slot for it.
  void add(MessagePtr message, std::uint64_t now_ns);
  // Call this whenever the program asks for an event, also before fetch().
  void resume() noexcept {
    if (backlog_.resume()) wake();
  }
  MessagePtr fetch(std::uint64_t now_ns);
  std::size_t fetchable() const noexcept { return is_blocked_ || holds_ != 0 ? 0 : ready_.size(); }
  // Visits the unfetched messages without a Message::mark, keeping their order for each handler
  // and priority. The visitor either marks the message, or returns false to stop.
  void visit_new(const Visitor& visit);
  // Returns how many messages have a slot, and wait for the program to fetch them.
  std::size_t ready() const noexcept { return ready_.size(); }
  // Frees the slot in a Message::place. `bytes` is the message's size if it was fetched, or 0.
  void leave(std::uint32_t& place, std::uint64_t bytes, std::uint64_t now_ns);
  // Returns the total size of the fetched messages that occupy a slot.
  std::uint64_t handled_bytes() const noexcept { return handled_bytes_; }

  // Health. A program that passes messages on calls this while their consumer is stalled. It then
  // gets no messages, offers are refused, and waiting requests go back to their senders.
  void set_stalled(bool is_blocked) noexcept;
  bool is_stalled() const noexcept { return is_blocked_ || backlog_.is_stalled(); }
  bool is_program_slow(std::uint64_t now_ns) noexcept {
    return is_blocked_ || backlog_.wait(now_ns) != Wait::kNone;
  }
  std::uint64_t next_ns() const noexcept { return is_due_ ? 0 : watch_ns_; }
  bool is_watch_due(std::uint64_t now_ns) const noexcept { return now_ns >= watch_ns_; }
  // Gives up old tickets and invitations. Takes the messages that `may_return` out of the queues
  // that stand still; the caller must free their slots.
  std::vector<MessagePtr> advance(const Filter& may_return, std::uint64_t now_ns);
  std::vector<MessagePtr> take_all();

 private:
  struct Invitation {
    // What is reserved for the invited request, so that it stays ahead of queued messages.
    enum class Holds : std::uint8_t { kNothing, kPlace, kProgram };

    OfferTicket ticket;
    std::uint32_t slots = 0;
    Holds holds = Holds::kNothing;
    bool is_sent = false;
    bool is_arriving = false;  // the ticket has the message's transfer number
  };
  using Invitations = std::vector<Invitation>;

  std::uint32_t slots_of(std::uint64_t sent_to) const noexcept;
  bool has_free_slot(const HandlerSlots& slots) const noexcept;
  // Like judge(), for a sender that does not return its tickets.
  Verdict judge_older(const Candidate& offer, HandlerSlots& slots, std::uint64_t now_ns);
  void add_ticket(HandlerSlots& slots, OfferTicket ticket, std::uint64_t for_ns,
                  std::uint64_t now_ns);
  void remove_tickets(const Id& from, std::uint64_t first, std::uint64_t last);
  void count_tickets() noexcept;
  // Fills the free slots, and invites as many requests as can start soon.
  void fill_and_invite(std::uint64_t now_ns);
  bool invite_next(std::uint64_t now_ns);
  void invite(HandlerSlots& slots, const Rank& turn, Invitation::Holds holds);
  // Invites a request if its ticket ranks before the queued message `first`. Returns whether it
  // did.
  bool invite_ahead(HandlerSlots& slots, Turns& turns, Turns::First first, Invitation::Holds holds);
  bool invite_any_ahead(const Turns::First& first, std::uint64_t now_ns);
  Invitations::iterator find(const Id& from, std::uint64_t transfer) noexcept;
  Invitations::iterator drop(Invitations::iterator invitation);
  // Gives free slots to waiting messages.
  void fill(HandlerSlots& slots, std::uint64_t now_ns);
  void make_ready(MessagePtr message, std::uint64_t now_ns);
  // Makes sure that advance() runs soon.
  void watch(std::uint64_t now_ns) noexcept;
  void expire(std::uint64_t now_ns);
  void wake() noexcept { is_due_ = is_due_ || ticket_count_ != 0; }

  EventQueue& events_;
  // By Message::place; the first is for messages without a limit.
  std::vector<HandlerSlots> slots_ = std::vector<HandlerSlots>(1);
  // These messages have a slot, and wait for the program to fetch them.
  MessageQueue ready_;
  // These choose among the messages in `ready_`, and among the tickets of different handlers.
  Turns turns_;
  Turns between_handlers_;
  Backlog backlog_;
  Invitations invitations_;
  std::size_t ticket_count_ = 0;  // tickets in all lines
  std::uint32_t holds_ = 0;       // invitations for which the program waits
  std::uint64_t handled_bytes_ = 0;
  std::uint64_t watch_ns_ = kNever;
  std::uint64_t swept_ns_ = 0;  // when old tickets were last removed
  bool is_due_ = false;
  bool is_blocked_ = false;
};

}  // namespace sluice::agentlib
