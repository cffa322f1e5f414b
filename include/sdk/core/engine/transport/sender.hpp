// Sends messages to one other agent: cuts them into pieces, resends lost ones, and reports which
// messages have arrived completely. Several messages take turns, so a small one does not wait for a
// large one, except within a sequence that the receiver releases in order. Has no clock; one
// thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/engine/transport/outgoing.hpp"
#include "sdk/core/engine/transport/path.hpp"
#include "sdk/core/engine/transport/path_size.hpp"
#include "sdk/core/engine/transport/windows.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::agentlib {

class Sender {
 public:
  struct Piece {
    Outgoing* message = nullptr;
    std::uint32_t packet = 0;
    Range bytes;
    bool is_repeated = false;
  };
  // What has become of the packets since the last call of pop_delivery().
  struct Delivery {
    std::uint32_t arrived_bytes = 0;
    std::uint32_t lost_bytes = 0;
    std::uint32_t late_packets = 0;  // that had counted as lost
  };
  using Arrived = std::vector<std::unique_ptr<Outgoing>>;

  // `head_bytes`: what a datagram has beside its piece.
  Sender(std::uint64_t first_transfer, std::uint32_t first_packet,
         std::uint32_t head_bytes = kHeaderBytes)
      : numbers_(first_transfer), next_packet_(first_packet), head_bytes_(head_bytes) {}

  void set_head_bytes(std::uint32_t head_bytes) noexcept { head_bytes_ = head_bytes; }
  void add(std::unique_ptr<Outgoing> message);
  // Removes a message, so that it can be destroyed.
  std::unique_ptr<Outgoing> remove(Outgoing* message);
  // Destroys the messages that match. The predicate sees each message once.
  template <class Predicate>
  void remove_if(const Predicate& matches) {
    // remove() fills the gap with the last message, which this loop has already seen.
    for (std::size_t i = messages_.size(); i-- > 0;)
      if (matches(std::as_const(*messages_[i]))) remove(messages_[i].get());
  }

  // The next piece of at most `most` bytes, or nullopt if there is none or the window is full.
  // After has_follower(), the window does not apply, so that it never leaves a datagram half empty.
  std::optional<Piece> next(std::uint32_t most, std::uint64_t now_ns, bool is_follower = false);
  // Returns whether the pacer delays the next datagram. If so, next_ns() includes the wait's end.
  bool waits_for_pacer(std::uint64_t now_ns) noexcept {
    const bool has_queued = !ready_.empty() || !waiting_.empty() || !repairs_.empty();
    return has_queued && path_.is_scaled() && waits_on_long_path(now_ns);
  }
  // Returns whether next() gives a short probe, which waits for nothing.
  bool has_short_probe() const noexcept { return short_probe_for_.message != nullptr; }
  // See Path.
  bool must_state_ack_delay() const noexcept { return path_.must_state_ack_delay(next_packet_); }
  std::uint32_t state_ack_delay_us() noexcept { return path_.state_ack_delay_us(next_packet_); }
  // Whether next() would give a whole message that fits behind `first`, whose datagram has `used`
  // of `most` bytes. Messages share one when they are sent for the first time, and chunks also
  // the second time.
  bool has_follower(const Piece& first, std::uint32_t used, std::uint32_t most,
                    std::uint64_t now_ns) const noexcept;
  // The last packet and so many before it are in one datagram, with `bytes` behind its first frame.
  void note_shared(std::uint32_t followers, std::uint32_t bytes) noexcept;
  // The packets that were in the datagram behind this one, as far as their messages are open.
  std::vector<std::uint32_t> followers_of(std::uint32_t packet) const;
  // Receivers take turns of several datagrams, which a router can then pass on as one packet, and
  // which are sealed with the same key. Counts a datagram, and returns whether it ends the turn.
  bool ends_turn(std::size_t datagram_bytes) noexcept {
    turn_bytes_ += static_cast<std::uint32_t>(datagram_bytes);
    if (turn_bytes_ < kTurnBytes) return false;
    begin_turn();
    return true;
  }
  void begin_turn() noexcept { turn_bytes_ = 0; }

  // Takes the fields `next` and `map` of a frame. Appends the messages that have arrived
  // completely.
  void acknowledge(std::uint32_t next, std::uint64_t map, std::uint64_t now_ns, Arrived& arrived);
  // Call this when a router or the other agent has reported that this packet was not delivered. The
  // packet is sent again. Returns its message, or nullptr if the message has ended.
  Outgoing* deny(std::uint32_t packet, bool congested);
  // Call this when the receiver has kept no packet of the message up to this one. If none was sent
  // after it, the message then counts as certainly missing.
  static void deny_through(Outgoing& message, std::uint32_t packet) noexcept {
    if (packet != message.last_packet) return;
    message.denied = message.sent;
    message.packets = {};
  }
  // Sends nothing more of this message for `wait_ns`.
  void hold(Outgoing& message, std::uint64_t wait_ns, std::uint64_t now_ns);
  // Like hold(), but waits longer each time.
  void hold_longer(Outgoing& message, std::uint64_t now_ns);
  // The other agent has no room for this reply or part. It takes the first missing part first, so
  // only that one is tried again and again. The others wait until earlier ones have arrived.
  void hold_part(Outgoing& part, std::uint64_t now_ns);

  // When advance() must be called.
  std::uint64_t next_ns() const noexcept;
  // Resends lost packets, and probes if acknowledgements are overdue. Returns whether they are.
  bool advance(std::uint64_t now_ns);
  // Resends everything unacknowledged, for example after a change of the router.
  void repeat_all();

  // Call this when the other agent's program has restarted. Removes and returns the messages of
  // which the program may have received packets before the restart. `first_new`: the first packet
  // received after the restart. The earlier program may still run and get later packets, so each
  // other message is sent again only when deny() has shown that no program has all of it. Until
  // then it has this `proof_due_ns`, at which its call must end.
  Arrived restart(std::uint32_t first_new, std::uint64_t proof_due_ns);

  Path& path() noexcept { return path_; }
  const Path& path() const noexcept { return path_; }
  const PathSize& size() const noexcept { return size_; }
  // When a piece of any message was last acknowledged.
  std::uint64_t progress_ns() const noexcept { return progress_ns_; }
  // Returns when a short probe was last acknowledged, or 0 if none was.
  std::uint64_t short_probe_acked_ns() const noexcept { return short_probe_acked_ns_; }
  // Returns whether the open messages need more than a datagram.
  bool has_backlog() const noexcept { return open_bytes_ >= Path::kPiece; }
  Delivery pop_delivery() noexcept { return std::exchange(delivery_, {}); }
  bool idle() const noexcept { return messages_.empty(); }
  const std::vector<std::unique_ptr<Outgoing>>& messages() const noexcept { return messages_; }
  std::uint64_t next_transfer() const noexcept { return numbers_.next(); }
  std::uint64_t oldest_transfer() const noexcept { return numbers_.oldest(); }
  std::vector<std::uint64_t> ended_transfers() const { return numbers_.ended(); }
  std::uint32_t next_packet() const noexcept { return next_packet_; }

 private:
  static constexpr std::uint32_t kHeaderBytes = sizeof(Envelope) + sizeof(Frame);
  static constexpr std::uint64_t kLongHoldNs = 10 * kNsPerSecond;
  static constexpr std::uint32_t kTurnBytes = 32 << 10;

  struct Sent {
    Outgoing* message = nullptr;  // nullptr: acknowledged, lost or removed
    Range bytes;
    std::uint64_t time_ns = 0;
    bool is_short_probe = false;     // see next_short_probe()
    bool is_follower = false;        // Another packet precedes it in its datagram.
    std::uint16_t header_bytes = 0;  // what it occupies beside its fragment
    std::uint32_t shared_bytes = 0;  // see note_shared(); 0: it had a datagram of its own

    std::uint32_t sent_bytes() const noexcept { return bytes.to - bytes.from + header_bytes; }
  };
  // A packet whose bytes were sent again as a probe. A timeout does not mean that it is lost (RFC
  // 9002, 6.2), so its acknowledgement still counts.
  struct Probed {
    Sent sent;
    std::uint32_t packet = 0;
  };

  // A packet that counts as lost, but may only be late.
  struct Suspect {
    std::uint32_t packet = 0;
    std::uint64_t sent_ns = 0;
  };

  // The messages of a sequence would only delay each other by taking turns. While one of them has
  // bytes that were never sent, later ones do not begin. Retransmissions never wait here.
  struct SequenceQueue {
    Outgoing* leader = nullptr;
    Fifo<Outgoing*> behind;
  };

  // When the oldest packet is overdue. After a timeout, the time starts again for all packets, so
  // an outage causes one timeout after the other, however many packets were lost.
  std::uint64_t overdue_ns() const noexcept {
    return std::max(log_.front().time_ns, timed_out_ns_) + path_.timeout_ns();
  }
  // Returns whether the receiver has no room for the message until earlier ones have ended.
  bool must_wait(const Outgoing& message) const noexcept {
    if (path_.has_allowance())
      return reserved_bytes_ != 0 && message.needs_reservation() &&
             reserved_bytes_ + message.payload.size() > path_.allowance();
    // After a restart, the receiver may be of an earlier release, which would mistake the older
    // open transfers for finished ones.
    return message.is_numbered() &&
           message.transfer - numbers_.oldest() >= TransferWindow::kTransfers;
  }
  // Returns whether the window was full when the oldest packet in flight was sent.
  bool was_full() const noexcept { return next_packet_ - filled_until_ < log_.size(); }
  void measure(const Sent& acknowledged, std::uint64_t now_ns) noexcept {
    path_.measured(now_ns - acknowledged.time_ns);
    path_.capacity().note_round_trip(now_ns - acknowledged.time_ns, now_ns);
  }
  // After an outage or a restart, the path may be another one, and the losses were not congestion.
  void explore_path() noexcept {
    path_.congestion().restart();
    path_.capacity() = {};
    path_.capacity().note_idle();
    recovery_ = next_packet_;
  }
  bool window_admits(std::uint64_t now_ns);
  bool widen_for_streams(std::uint64_t now_ns);
  bool waits_on_long_path(std::uint64_t now_ns) noexcept;
  bool waits_for_more_chunks(std::uint64_t now_ns) noexcept;
  // Returns how many streams have a chunk in flight that fits into one datagram.
  std::uint32_t count_thin_streams() const;
  void queue(Outgoing& message);
  std::optional<Range> pop_unsent(Outgoing& message, std::uint32_t most);
  bool awaits_trailer(Outgoing& message, std::uint64_t now_ns);
  void begin_waiting();
  bool pass_lane(Outgoing& message, bool is_last_piece);
  void leave_lane(Outgoing& message);
  void begin_again_if_missing(Outgoing& message);
  Piece send(Outgoing& message, Range bytes, bool is_follower, std::uint64_t now_ns);
  Piece enter(Sent sent);
  void settle(Sent& sent);  // it is no longer in flight
  void settle_all(const Outgoing& message);
  void lose(Sent& sent);
  std::uint32_t datagram_bytes(const Sent& sent) const noexcept {
    return std::max(sent.bytes.to - sent.bytes.from, sent.shared_bytes) + head_bytes_ +
           (sent.message != nullptr ? sent.message->options_at(sent.bytes.from) : 0);
  }
  // Settles the acknowledged packets up to this index of the log. Returns whether any is missing.
  bool settle_acknowledged(std::size_t newest, std::uint64_t map, std::uint64_t now_ns);
  void settle_probed(std::uint32_t next, std::uint64_t map, std::uint64_t now_ns);
  void confirm(const Sent& probed, std::uint64_t now_ns);
  void find_losses(std::uint64_t now_ns);
  void probe(std::uint64_t now_ns);
  bool probe_briefly();
  void note_arrival(Outgoing& message, std::uint64_t now_ns);
  Piece next_short_probe(std::uint64_t now_ns);
  void forget_probed(const Outgoing& message);
  void note_loss(std::uint32_t packet, const Sent& sent);
  void clear_suspects(std::uint32_t next, std::uint64_t map, std::uint64_t now_ns);
  void note_congestion(std::uint32_t packet);
  void forget_settled();
  Sent* find(std::uint32_t packet) noexcept;
  Outgoing* find_message(std::uint32_t packet) const noexcept;
  bool follows_held_part(const Outgoing& part) const noexcept;
  void end_hold(Outgoing& message);
  void go_on_after(const Outgoing& part);
  bool is_complete(const Outgoing& m) const noexcept {
    return m.begun && m.in_flight == m.short_probes && m.lost.empty() && m.next == m.size();
  }

  std::vector<std::unique_ptr<Outgoing>> messages_;
  Fifo<Outgoing*> ready_;     // messages with something to send, in turns
  Fifo<Outgoing*> repairs_;   // messages that were sent completely and had a loss; they go first
  Fifo<Outgoing*> waiting_;   // messages without a number yet
  Fifo<Outgoing*> deferred_;  // messages that wait because of must_wait(), in order
  std::map<Outgoing::Sequence, SequenceQueue> lanes_;
  // The replies and chunks for which the receiver had no room, by sequence and number.
  std::map<std::pair<Outgoing::Sequence, std::uint32_t>, Outgoing*> held_parts_;
  TransferNumbers numbers_;
  Fifo<Sent> log_;             // by packet number; the first one is in flight
  std::uint32_t next_packet_;  // number of the packet behind the log
  std::uint32_t head_bytes_;
  std::vector<Probed> probed_;  // oldest first
  std::vector<Suspect> suspects_;
  bool may_undo_ = false;             // all losses since Path::remember() may be false
  std::uint64_t reserved_bytes_ = 0;  // the size of the large messages that have begun to travel
  std::uint64_t open_bytes_ = 0;      // the size of all messages, each with a datagram's header
  std::uint64_t progress_ns_ = 0;
  std::uint64_t short_probe_acked_ns_ = 0;
  Delivery delivery_;
  Sent short_probe_for_;            // the long probe that next_short_probe() follows
  bool wants_short_probe_ = false;  // after the next long probe
  std::uint32_t highest_ = 0;       // packet that was acknowledged
  std::uint64_t loss_ns_ = kNever;  // when a packet before that one counts as lost
  std::uint32_t in_flight_bytes_ = 0;
  std::uint32_t filled_until_ = next_packet_;  // The packets before it have filled the window.
  std::uint32_t turn_bytes_ = 0;
  std::uint32_t uncounted_chunks_ = 0;  // sent since window_admits() has counted the streams
  std::uint32_t recovery_ = 0;          // losses below this packet have been answered already
  std::uint32_t probes_ = 0;            // packets that may be sent beyond the window
  std::uint64_t held_ns_ = kNever;      // the first time at which a held message may go on
  std::uint64_t timed_out_ns_ = 0;      // the last timeout, or an arrival that has put it off
  std::vector<Outgoing*> complete_;     // only during acknowledge()
  Path path_;
  Pacer pacer_;
  PathSize size_;
};

}  // namespace sluice::agentlib
