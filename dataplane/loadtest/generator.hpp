// Sends messages through one DPDK port at an exact rate, and receives them on another or the same:
// loss, order and latency by traffic class. On request, answers each message, and receives the
// replies on the first port. Answers ARP and neighbour solicitations for every host, so the router
// needs no neighbours for the test. One thread.
#pragma once

#include <rte_mbuf.h>
#include <rte_mempool.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "dataplane/loadtest/core_watch.hpp"
#include "dataplane/loadtest/devices.hpp"
#include "dataplane/loadtest/loss_account.hpp"
#include "dataplane/loadtest/traffic.hpp"
#include "sluice/loadtest/histogram.hpp"
#include "sluice/loadtest/sender_order.hpp"
#include "sluice/loadtest/sequence.hpp"

namespace sluice::loadtest {

// The traffic whose latency was measured.
enum class Kind : std::uint8_t {
  kToAgent,
  kToCapability,
  kReply,  // from the request until the reply has come back
};
inline constexpr std::size_t kKinds = 3;

inline constexpr double kQuietS = 0.02;     // no more messages are expected after this pause
inline constexpr double kLongestWaitS = 1;  // for the last ones
inline constexpr double kLateShare = 0.02;  // a trial may take this much longer than asked for
// The same for Pktgen, which is watched from outside.
inline constexpr double kPktgenQuietS = 0.1;
inline constexpr double kPktgenLongestWaitS = 5;
inline constexpr double kPktgenLateS = 0.01;  // on top of kLateShare

struct ClassResult {
  std::uint64_t sent = 0;       // for replies: requests
  SequenceTracker order;        // of all senders together, so only for arrivals and duplicates
  std::uint64_t reordered = 0;  // overtaken by a message of the same sender
  Histogram latency_ns;
  // The latencies without those of messages that were in transit while this program or a worker of
  // the router was not running on its core.
  Histogram undisturbed_ns;
};

// The result of one trial.
struct Outcome {
  double rate = 0;  // requested, in messages per second
  double asked_seconds = 0;
  double seconds = 0;         // duration of sending
  double waited_seconds = 0;  // afterwards, for the last messages
  bool is_late = false;       // sending took too long, even if all were sent
  std::uint64_t wanted = 0;   // number of messages to send
  std::uint64_t sent = 0;
  std::uint64_t received = 0;   // with replies: those that came back
  std::uint64_t held_up = 0;    // times that the port accepted no more frames
  double lost_core = 0;         // share of the time in which other programs had this core
  double router_lost_core = 0;  // the same for the worker that lost most, if that is known
  double held_up_share = 0;     // of the time, in turns in which the port accepted no more frames
  std::uint64_t missed = 0;     // frames for which this program's devices had no room
  unsigned tries = 1;           // with the earlier ones that were disturbed
  std::uint64_t unsent = 0;   // messages and replies that this program's devices failed to transmit
  std::uint64_t replies = 0;  // that this program made
  bool includes_other_frames = false;  // in `received`, because the generator counts only totals
  std::optional<LossAccount> lost;     // absent without the router's counters
  bool has_other_traffic = false;      // on the router's ports, so that `lost` is absent too
  // The part of `sent` for which the queue shared with the router had no room. See Overload.
  std::uint64_t refused = 0;
  // The results by kind and traffic class; null if there were no messages.
  std::array<std::array<std::unique_ptr<ClassResult>, kTrafficClasses>, kKinds> of_kind;

  double loss() const noexcept {
    if (sent == 0) return 1;
    return received >= sent ? 0 : static_cast<double>(sent - received) / static_cast<double>(sent);
  }
  // Whether the generator reached the requested rate.
  bool kept_rate() const noexcept { return sent == wanted && !is_late; }
  double sent_rate() const noexcept {
    return seconds > 0 ? static_cast<double>(sent) / seconds : 0;
  }
  double worst_lost_core() const noexcept { return std::max(lost_core, router_lost_core); }
};

struct Traffic {
  std::vector<Template> templates;    // at least one
  std::vector<std::uint8_t> classes;  // taken in turn by the messages; empty: as in the templates
  bool replies = false;               // answer each message
  AgentPlaces agents;                 // who answers messages to capabilities
  int router = 0;                     // process id of the router if it is on this machine, or 0
  // Each message counts once, and under the kind and class with which it was sent, even if a
  // content rule copies or changes it.
  bool counts_as_sent = false;
};

// How an overload trial differs from the others.
struct Overload {
  std::vector<std::uint8_t> classes;  // instead of Traffic::classes; at least one
  // The port's queue is also the router's receive queue. A cable would not wait for room in it, so
  // the messages that do not fit are lost instead of being sent later.
  bool shares_queue = false;
};

class Generator {
 public:
  Generator(const GeneratorPort& in, const GeneratorPort& out, rte_mempool* pool, Traffic traffic);

  // Sends for `seconds` seconds, then waits for the last messages.
  Outcome run(double rate, double seconds);
  // Makes all further trials overload trials.
  void begin_overload(Overload overload);
  // Whether trials check UDP checksums, which slows them.
  void check_checksums(bool checks) noexcept { checks_ = checks; }
  // Returns how many messages came back with a wrong one.
  std::uint64_t damaged() const noexcept { return damaged_; }
  bool watches_router() const noexcept { return cores_.watches_router(); }

 private:
  static constexpr unsigned kBurst = 32;

  DeviceLosses device_losses() const;
  void wait_for_last(Outcome& outcome);
  unsigned send(unsigned n, Outcome& outcome);
  void stamp(std::uint8_t* envelope, std::uint64_t number, std::uint64_t now_tsc);
  // Returns the kind and class under which a message counts.
  std::pair<Kind, std::uint8_t> label_of(const std::uint8_t* envelope) const;
  unsigned receive(const GeneratorPort& port, Outcome& outcome);
  // Returns whether the frame is now a reply, which has to be sent.
  bool take(std::uint16_t port, std::uint8_t* frame, std::size_t bytes, std::uint64_t now_tsc,
            Outcome& outcome);
  void make_reply(std::uint8_t* frame, const Offsets& at);
  // Sorts the latencies since the last call into disturbed and undisturbed ones.
  void judge(std::uint64_t now_tsc, bool is_behind);

  GeneratorPort in_;
  GeneratorPort out_;
  rte_mempool* pool_;
  Traffic traffic_;
  std::array<std::uint32_t, kTrafficClasses> sequence_{};  // next in this trial, by class
  std::array<std::uint32_t, kTrafficClasses> reply_sequence_{};
  SenderOrder sender_order_;
  static_assert(kKinds * kTrafficClasses <= SenderOrder::kStreams);
  double tsc_hz_;
  std::uint16_t trial_ = 0;  // in each message, so that late ones of an earlier trial do not count
  bool checks_ = false;
  bool drops_refused_ = false;
  std::uint64_t damaged_ = 0;

  struct Sample {
    ClassResult* of;
    std::uint64_t sent_tsc;
    std::uint64_t latency_ns;
  };
  CoreWatch cores_;
  std::vector<Sample> samples_;         // not judged yet
  std::uint64_t undisturbed_from_ = 0;  // messages sent earlier count as disturbed
};

}  // namespace sluice::loadtest
