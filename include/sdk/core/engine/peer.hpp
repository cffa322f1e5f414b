// The state that an agent keeps for another agent, and for the requests that it is working on.
// Plain data of the Engine; one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/common/message.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/engine/server/access.hpp"
#include "sdk/core/engine/server/intake.hpp"
#include "sdk/core/engine/transport/ranges.hpp"
#include "sdk/core/engine/transport/sender.hpp"
#include "sdk/core/engine/transport/windows.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/frame.hpp"

namespace sluice::agentlib {

struct Peer;

// A small map from transfer numbers to objects, sorted by number.
template <class T>
class ByTransfer {
 public:
  void add(std::uint64_t transfer, T& object) {
    items_.insert(place(transfer), {transfer, &object});
  }
  T* find(std::uint64_t transfer) const noexcept {
    const auto at = std::ranges::lower_bound(begin(), end(), transfer, {}, &Item::first);
    return at == end() || at->first != transfer ? nullptr : at->second;
  }
  void remove(std::uint64_t transfer) {
    const auto at = place(transfer);
    if (at == items_.end() || at->first != transfer) return;
    if (at != begin()) {
      items_.erase(at);
    } else if (++first_ == std::ssize(items_)) {  // usually the oldest one ends first
      items_.clear();
      first_ = 0;
    } else if (first_ > 64 && 2 * first_ > std::ssize(items_)) {
      items_.erase(items_.begin(), items_.begin() + first_);
      first_ = 0;
    }
  }
  bool empty() const noexcept { return begin() == end(); }
  auto begin() const noexcept { return items_.begin() + first_; }
  auto end() const noexcept { return items_.end(); }

 private:
  using Item = std::pair<std::uint64_t, T*>;

  auto place(std::uint64_t transfer) {
    if (empty() || items_.back().first < transfer) return items_.end();
    return std::ranges::lower_bound(items_.begin() + first_, items_.end(), transfer, {},
                                    &Item::first);
  }

  std::vector<Item> items_;
  std::ptrdiff_t first_ = 0;  // those before it were removed
};

// A message whose parts may arrive in any order.
struct PartsIn {
  static constexpr std::uint32_t kMostAhead = 64;  // parts that the program has not fetched

  std::uint32_t next_part = 0;
  std::vector<std::pair<std::uint32_t, MessagePtr>> early;  // parts that wait for those before them
  std::vector<MessagePtr> parts;                            // in order, to be joined or read
  bool has_ended = false;
  bool is_full = false;  // until the program has fetched half of the parts

  // Whether there is room for a further part beside `unread` ones. After the limit was reached,
  // there is none until half of the parts are read: the other agent discovers free room only by
  // trying again.
  bool takes_more(std::size_t unread) noexcept {
    is_full = unread >= kMostAhead || (is_full && unread > kMostAhead / 2);
    return !is_full;
  }
  auto find_early(std::uint32_t part) {
    return std::ranges::find(early, part, [](const auto& one) { return one.first; });
  }
  bool has(std::uint32_t part) {
    return has_ended || part < next_part || find_early(part) != early.end();
  }
  // Removes and returns the next part in order, or nullptr if it has not arrived.
  MessagePtr take_next() {
    const auto next = find_early(next_part);
    if (next == early.end()) return nullptr;
    MessagePtr message = std::move(next->second);
    early.erase(next);
    ++next_part;
    return message;
  }
};

// The further parts of a message that this agent receives.
struct Input : PartsIn {
  std::uint64_t bytes = 0;   // of the parts to be joined
  bool is_joined = false;    // the program gets the message as a whole
  bool wants_parts = false;  // the program waits for an event that tells of the next part
  bool is_read = false;      // the program has begun to read
  bool is_awaited = false;   // the program asked for a part that has not arrived
};

// A request that the program has not answered yet, or a message in parts that it reads.
struct Request : InBlock {
  std::uint64_t id = 0;
  Peer* peer = nullptr;  // nullptr: was cancelled before the program fetched it
  std::uint64_t transfer = 0;
  std::uint64_t key = 0;
  std::uint64_t deadline_ns = kNever;
  std::uint64_t look_ns = kNever;  // when Engine::watch_deadlines() must look at it
  std::uint8_t probes = 0;         // since the deadline
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  std::optional<TraceContext> trace;
  std::vector<std::uint64_t> children;  // calls that end with it
  std::uint32_t next_part = 0;
  std::uint32_t parts_on_way = 0;
  std::uint64_t bytes_on_way = 0;
  bool wants_room = false;
  std::uint64_t handled_bytes = 0;  // of its message, while that takes a place
  std::uint64_t sent_to = 0;        // is set together with `place`
  std::uint32_t place = 0;          // from its message, once the program has fetched that
  bool is_movable = false;          // its sender can ask another member if it is returned
  bool is_fetched = false;          // by the program
  bool is_of_run = false;
  bool is_sealed = false;
  bool wants_reply = true;       // otherwise its sender only learns that all of it was read
  std::unique_ptr<Input> input;  // nullptr: it came as a whole
};

// A message that has not arrived completely.
struct Incoming {
  std::uint64_t transfer = 0;
  std::uint32_t part = 0;
  bool is_reply = false;
  MessagePtr message;
  Ranges have;
  std::uint64_t last_ns = 0;
};

// Published records that wait for earlier transfers of their publisher.
struct EarlyRecords {
  Fifo<std::pair<std::uint64_t, MessagePtr>> messages;  // in the order of their transfers
  std::size_t records = 0;
  std::uint64_t bytes = 0;
  std::uint64_t next = 0;         // All transfers before this one have ended.
  std::uint64_t last = 0;         // the latest transfer of which a piece was accepted
  std::uint64_t due_ns = kNever;  // when the wait ends
};

struct Peer : Timed {
  Peer(const Id& its_id, std::uint64_t first_transfer, std::uint32_t first_packet,
       std::uint32_t head_bytes)
      : id(its_id), sender(first_transfer, first_packet, head_bytes) {}

  Id id;
  std::shared_ptr<const Caller> caller;  // of its last frame; nullptr: that came in clear
  std::uint64_t incarnation = 0;         // 0: nothing received yet
  std::uint64_t heard_ns = 0;            // when a frame last arrived, or when added
  std::uint32_t features = 0;            // agent_feature
  bool knows_features = false;
  bool routes_tools = false;     // It has offered a routed tool call; see tool_call.hpp.
  bool accepts_tools = false;    // Its latest accept frame says that it understands such calls.
  bool sends_jobs = false;       // It has sent a job. The agents of sluice-jobs send nothing else.
  std::uint64_t knew_me_ns = 0;  // by its clock: its first frame for this incarnation; 0: none
  std::uint64_t throttled_ns = 0;  // under the Throttle, its next piece waits until then
  std::uint32_t ignored = 0;       // accepts since its last frame for this incarnation
  std::uint64_t ignored_ns = 0;    // the first of them
  PacketWindow packets;
  TransferWindow finished;
  TransferWindow finished_calls;         // with the bit kCallTransfer, which they do not contain
  std::vector<std::uint64_t> abandoned;  // given up before they were complete
  std::vector<Incoming> incoming;
  ByTransfer<Call> calls;               // that wait for a reply, or may get one early
  ByTransfer<Request> requests;         // from this agent
  std::vector<std::uint64_t> accepted;  // offers whose acceptance is still to be sent
  std::vector<std::uint64_t> list;      // of requests, as it is sent
  std::size_t listed = 0;               // entries of `list` that were sent
  std::uint64_t ack_due_ns = kNever;
  std::uint64_t list_due_ns = kNever;  // when the list of open requests must be sent
  std::uint64_t look_ns = kNever;      // the earliest of its requests
  std::uint64_t missing_ns = 0;        // since then, routers do not know it; 0: they do
  std::uint64_t borne_ns = 0;          // for so long it may be silent; 0: the usual time
  std::uint64_t invited_ns = 0;        // of the first invitation without an answer; 0: none
  std::uint64_t answer_ns = 0;         // that it needed to follow one
  std::uint64_t followed_offer = 0;    // the last one to which it has invited this agent
  std::uint64_t followed_call = 0;     // that has followed this invitation
  std::uint64_t echo_ns = 0;           // of the latest echo request that measures its distance
  std::uint32_t patience_s = 0;        // that this agent asks of it
  Fifo<PacketWindow> overdue;          // acknowledgements of packets that `packets` cannot tell of
  std::uint32_t first_unacknowledged = 0;  // packet; 0: none
  bool is_moving = false;                  // Calls wait for the successor that it has announced.
  std::uint32_t replica_tag = 0;           // see EngineOptions
  bool has_first_calls = false;            // see Connecting::first_contact
  bool tells_patience = false;
  bool ack_now = false;
  bool list_now = false;
  bool probe_now = false;
  bool echo_now = false;
  bool is_throttled = false;  // waits for throttled_ns
  bool ready = false;         // is in Engine::ready_
  bool expected = false;      // is counted in Engine::expected_peers_
  std::uint8_t echoes = 0;    // echo replies without any acknowledgement
  Sender sender;
  std::uint64_t refused_until_ns = 0;  // while copies of refused pieces may arrive
  std::uint32_t refused_packet = 0;    // the latest one
  Promises promises;
  TurnedAway turned_away;
  EarlyRecords early;
  std::optional<std::uint32_t> stated_room;  // Frame::offset of its latest acknowledgement
  std::uint32_t stated_backlog = 0;          // Frame::size of that acknowledgement
  bool allows_run = false;  // Its latest frame was an acknowledgement or accept with kAgain.
  bool may_run = false;     // This agent's acknowledgements have that flag.

  bool orders_records() const noexcept { return stated_room.value_or(0) != 0; }
  std::uint32_t jumbo_bytes() const noexcept {
    return (features >> agent_feature::kJumboShift & 0xff) * agent_feature::kJumboUnit;
  }
  // The compressed length of a payload reveals something about its content.
  bool expands() const noexcept {
    return (features & agent_feature::kCompression) != 0 && (!caller || caller->is_readable());
  }
  // Whether a piece of this part has arrived, but not all of it.
  bool has_begun(bool is_reply, std::uint64_t transfer, std::uint32_t part) const noexcept {
    return std::ranges::any_of(incoming, [&](const Incoming& one) {
      return one.is_reply == is_reply && one.transfer == transfer && one.part == part;
    });
  }
  TransferWindow& finished_like(std::uint64_t transfer) noexcept {
    return (transfer & kCallTransfer) != 0 ? finished_calls : finished;
  }
};

}  // namespace sluice::agentlib
