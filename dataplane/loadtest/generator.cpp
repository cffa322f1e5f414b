#include "dataplane/loadtest/generator.hpp"

#include <rte_ethdev.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <cstring>
#include <fstream>
#include <utility>

#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"
#include "sluice/loadtest/neighbor.hpp"
#include "sluice/loadtest/packet.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::loadtest {
namespace {

// With Traffic::counts_as_sent, the lowest bits of a time stamp hold the class and the kind.
constexpr std::uint64_t kClassBits = kTrafficClasses - 1;
constexpr std::uint64_t kCapabilityBit = kTrafficClasses;

// Returns the times of this thread; zeros if the kernel does not report them.
WorkerTimes own_times() {
  ThreadTimes times;
  std::ifstream("/proc/thread-self/schedstat") >> times.ran_ns >> times.waited_ns;
  return {times};
}

std::uint8_t* start_of(rte_mbuf* frame) {
  return rte_pktmbuf_mtod(frame, std::uint8_t*);
}

ClassResult& result_of(Outcome& outcome, Kind kind, std::uint8_t traffic_class) {
  auto& result = outcome.of_kind[std::to_underlying(kind)][traffic_class];
  if (!result) result = std::make_unique<ClassResult>();
  return *result;
}
Kind kind_of(std::uint8_t flags) {
  return (flags & message_flag::kCapability) != 0 ? Kind::kToCapability : Kind::kToAgent;
}

// Answers a question for the MAC address of a host. Returns whether the port has taken the frame.
bool answer(const GeneratorPort& port, rte_mbuf* frame) {
  const std::size_t bytes = answer_neighbor(start_of(frame), frame->data_len, port.mac);
  if (bytes == 0) return false;
  frame->data_len = static_cast<std::uint16_t>(bytes);
  frame->pkt_len = frame->data_len;
  return rte_eth_tx_burst(port.id, 0, &frame, 1) == 1;
}

}  // namespace

Generator::Generator(const GeneratorPort& in, const GeneratorPort& out, rte_mempool* pool,
                     Traffic traffic)
    : in_(in),
      out_(out),
      pool_(pool),
      traffic_(std::move(traffic)),
      tsc_hz_(static_cast<double>(cpu::cycles_per_second())),
      cores_(traffic_.router, tsc_hz_) {
  for (Template& message : traffic_.templates)
    set_source_mac(message.frame.data(), in_.mac);
  if (!traffic_.classes.empty()) return;
  for (const Template& from : traffic_.templates)
    traffic_.classes.push_back(
        from.frame[from.at.envelope() + offsetof(Envelope, class_and_lifetime)] >> 5);
}

void Generator::begin_overload(Overload overload) {
  traffic_.classes = std::move(overload.classes);
  drops_refused_ = overload.shares_queue;
}

// Writes number and time stamp into a message. The time stamp is a raw TSC value, because only this
// program reads it.
void Generator::stamp(std::uint8_t* envelope, std::uint64_t number, std::uint64_t now_tsc) {
  const std::uint8_t traffic_class = traffic_.classes[number % traffic_.classes.size()];
  envelope[offsetof(Envelope, class_and_lifetime)] = static_cast<std::uint8_t>(traffic_class << 5);
  store(envelope + offsetof(Envelope, message_type), Big16(trial_));
  store(envelope + offsetof(Envelope, sequence), Big32(sequence_[traffic_class]++));
  if (traffic_.counts_as_sent) {
    now_tsc = (now_tsc & ~(kClassBits | kCapabilityBit)) | traffic_class;
    if (kind_of(envelope[offsetof(Envelope, flags)]) == Kind::kToCapability)
      now_tsc |= kCapabilityBit;
  }
  store(envelope + offsetof(Envelope, timestamp_ns), now_tsc);
}

std::pair<Kind, std::uint8_t> Generator::label_of(const std::uint8_t* envelope) const {
  if (!traffic_.counts_as_sent) {
    return {kind_of(envelope[offsetof(Envelope, flags)]),
            envelope[offsetof(Envelope, class_and_lifetime)] >> 5};
  }
  const auto stamp = load<std::uint64_t>(envelope + offsetof(Envelope, timestamp_ns));
  return {(stamp & kCapabilityBit) != 0 ? Kind::kToCapability : Kind::kToAgent, stamp & kClassBits};
}

unsigned Generator::send(unsigned n, Outcome& outcome) {
  std::array<rte_mbuf*, kBurst> frames;
  if (rte_pktmbuf_alloc_bulk(pool_, frames.data(), n) != 0) return 0;
  const std::uint64_t now_tsc = cpu::cycles();
  for (unsigned i = 0; i < n; ++i) {
    const std::uint64_t number = outcome.sent + i;
    const Template& from = traffic_.templates[number % traffic_.templates.size()];
    std::uint8_t* start = start_of(frames[i]);
    std::memcpy(start, from.frame.data(), from.frame.size());
    change_envelope(start, from.at, [&](std::uint8_t* at) { stamp(at, number, now_tsc); });
    frames[i]->data_len = static_cast<std::uint16_t>(from.frame.size());
    frames[i]->pkt_len = frames[i]->data_len;
  }
  const unsigned taken = rte_eth_tx_burst(in_.id, 0, frames.data(), static_cast<std::uint16_t>(n));
  if (taken < n) rte_pktmbuf_free_bulk(frames.data() + taken, n - taken);
  const unsigned sent = drops_refused_ ? n : taken;
  outcome.refused += sent - taken;
  if (sent < n) {
    ++outcome.held_up;
    for (std::uint64_t number = outcome.sent + sent; number < outcome.sent + n; ++number)
      --sequence_[traffic_.classes[number % traffic_.classes.size()]];
  }
  for (unsigned i = 0; i < sent; ++i) {
    const std::uint64_t number = outcome.sent + i;
    const bool capability = traffic_.templates[number % traffic_.templates.size()].to_capability;
    const std::uint8_t traffic_class = traffic_.classes[number % traffic_.classes.size()];
    ++result_of(outcome, capability ? Kind::kToCapability : Kind::kToAgent, traffic_class).sent;
    if (traffic_.replies) ++result_of(outcome, Kind::kReply, traffic_class).sent;
  }
  outcome.sent += sent;
  return sent;
}

// Turns a message into its reply: the receiver becomes the sender. A message to a capability does
// not name the agent that got it, but each agent has an address and port of its own.
void Generator::make_reply(std::uint8_t* frame, const Offsets& at) {
  constexpr std::uint8_t kHops = 16;
  auto envelope = load<Envelope>(frame + at.envelope());
  if (kind_of(envelope.flags) == Kind::kToCapability) {
    const auto agent = traffic_.agents.find(destination_of(frame, at));
    if (agent != traffic_.agents.end()) envelope.destination = agent->second;
    envelope.flags &= static_cast<std::uint8_t>(~message_flag::kCapability);
  }
  std::swap(envelope.source, envelope.destination);
  envelope.hop_limit = kHops;
  envelope.sequence = Big32(reply_sequence_[label_of(frame + at.envelope()).second]++);
  change_envelope(frame, at, [&](std::uint8_t* to) { store(to, envelope); });
  swap_addresses(frame, at);
  set_source_mac(frame, out_.mac);
}

bool Generator::take(std::uint16_t port, std::uint8_t* frame, std::size_t bytes,
                     std::uint64_t now_tsc, Outcome& outcome) {
  const auto at = find_message(frame, bytes);
  if (!at) return false;
  const auto envelope = load<Envelope>(frame + at->envelope());
  if (!is_between_agents(envelope.type) || envelope.message_type.get() != trial_) return false;
  if (checks_ && !is_udp_checksum_right(frame, *at)) ++damaged_;
  if (port != out_.id && !traffic_.replies) return false;
  const auto [request_kind, traffic_class] = label_of(frame + at->envelope());
  const Kind kind = port != out_.id ? Kind::kReply : request_kind;
  const bool request = traffic_.replies && port == out_.id;
  ClassResult& result = result_of(outcome, kind, traffic_class);
  const std::uint64_t duplicates = result.order.duplicates();
  result.order.add(envelope.sequence.get());
  if (traffic_.counts_as_sent && result.order.duplicates() != duplicates) return false;
  if (!request) ++outcome.received;
  const auto stream =
      static_cast<std::uint32_t>(std::to_underlying(kind) * kTrafficClasses + traffic_class);
  if (result.order.duplicates() == duplicates &&
      sender_order_.is_overtaken(envelope.source, stream, envelope.sequence.get())) {
    ++result.reordered;
  }
  const auto sent_tsc =
      load<std::uint64_t>(frame + at->envelope() + offsetof(Envelope, timestamp_ns));
  const double took = static_cast<double>(now_tsc - std::min(now_tsc, sent_tsc));
  const auto latency_ns = static_cast<std::uint64_t>(took * 1e9 / tsc_hz_);
  result.latency_ns.add(latency_ns);
  samples_.push_back({&result, sent_tsc, latency_ns});
  if (request) make_reply(frame, *at);
  return request;
}

unsigned Generator::receive(const GeneratorPort& port, Outcome& outcome) {
  std::array<rte_mbuf*, kBurst> frames;
  const unsigned n = rte_eth_rx_burst(port.id, 0, frames.data(), kBurst);
  if (n == 0) return 0;
  const std::uint64_t now_tsc = cpu::cycles();
  unsigned replies = 0;
  for (unsigned i = 0; i < n; ++i) {
    if (answer(port, frames[i])) continue;
    if (take(port.id, start_of(frames[i]), frames[i]->data_len, now_tsc, outcome)) {
      frames[replies++] = frames[i];
    } else {
      rte_pktmbuf_free(frames[i]);
    }
  }
  if (replies == 0) return n;
  const unsigned sent =
      rte_eth_tx_burst(port.id, 0, frames.data(), static_cast<std::uint16_t>(replies));
  outcome.replies += replies;
  outcome.unsent += replies - sent;
  if (sent < replies) rte_pktmbuf_free_bulk(frames.data() + sent, replies - sent);
  return n;
}

// Sorts the latencies into disturbed and undisturbed ones. A lost core also delays the messages
// that have accumulated in the meantime, until this program has caught up with its rate.
void Generator::judge(std::uint64_t now_tsc, bool is_behind) {
  if (cores_.took_core(now_tsc) || is_behind) undisturbed_from_ = now_tsc;
  for (const Sample& sample : samples_)
    if (sample.sent_tsc > undisturbed_from_) sample.of->undisturbed_ns.add(sample.latency_ns);
  samples_.clear();
  // Checking many workers takes long enough to delay the messages that are in transit now.
  if (const std::uint64_t end_tsc = cpu::cycles(); cores_.resume(end_tsc))
    undisturbed_from_ = end_tsc;
}

DeviceLosses Generator::device_losses() const {
  const DeviceLosses in = losses_of(in_.id);
  const DeviceLosses out = losses_of(out_.id);
  if (!traffic_.replies) return {.missed = out.missed, .unsent = in.unsent};
  return {.missed = in.missed + out.missed, .unsent = in.unsent + out.unsent};
}

Outcome Generator::run(double rate, double seconds) {
  ++trial_;
  sequence_ = {};
  reply_sequence_ = {};
  sender_order_.clear();
  Outcome outcome;
  outcome.rate = rate;
  outcome.asked_seconds = seconds;
  outcome.wanted = std::max<std::uint64_t>(1, static_cast<std::uint64_t>(rate * seconds));
  const DeviceLosses before = device_losses();
  const WorkerTimes router_before = cores_.worker_times();
  const WorkerTimes own_before = own_times();
  const std::uint64_t begin = cpu::cycles();
  const auto since = [&](std::uint64_t tsc) {
    return static_cast<double>(cpu::cycles() - tsc) / tsc_hz_;
  };
  double now = 0;
  double held_up_s = 0;
  unsigned turn = 0;
  while (outcome.sent < outcome.wanted && now < seconds * (1 + kLateShare) + 0.002) {
    const std::uint64_t held_up = outcome.held_up;
    now = since(begin);
    const std::uint64_t now_tsc = cpu::cycles();
    cores_.turn(now_tsc);
    if (cores_.is_due(now_tsc))
      judge(now_tsc, now * rate > static_cast<double>(outcome.sent) + kBurst);
    const auto due = std::min(outcome.wanted, static_cast<std::uint64_t>(now * rate) + 1);
    if (due > outcome.sent)
      send(static_cast<unsigned>(std::min<std::uint64_t>(kBurst, due - outcome.sent)), outcome);
    receive(out_, outcome);
    if (traffic_.replies || ++turn % 64 == 0) receive(in_, outcome);
    if (outcome.held_up != held_up) held_up_s += since(now_tsc);
  }
  outcome.seconds = now;
  outcome.held_up_share = held_up_s / std::max(now, 1e-3);
  outcome.lost_core = lost_share(own_before, own_times(), now);
  outcome.router_lost_core = lost_share(router_before, cores_.worker_times(), now);
  wait_for_last(outcome);
  cores_.turn(cpu::cycles());
  judge(cpu::cycles(), false);
  const DeviceLosses after = device_losses();
  outcome.missed = after.missed - std::min(after.missed, before.missed);
  outcome.unsent += after.unsent - std::min(after.unsent, before.unsent);
  return outcome;
}

// Messages in a queue are not lost while its reader waits for a core. So the pause after which none
// is expected counts only if the router's workers ran in it, and ends with a look at the queues.
void Generator::wait_for_last(Outcome& outcome) {
  const auto since = [&](std::uint64_t tsc) {
    return static_cast<double>(cpu::cycles() - tsc) / tsc_hz_;
  };
  const std::uint64_t end = cpu::cycles();
  for (bool is_over = false; !is_over;) {
    const std::uint64_t begin = cpu::cycles();
    const std::uint64_t before = outcome.received;
    const WorkerTimes router = cores_.worker_times();
    bool is_quiet = false;
    while (!is_quiet && !is_over) {
      is_over = since(end) >= kLongestWaitS;
      is_quiet = since(begin) >= kQuietS &&
                 (outcome.received >= outcome.sent || have_run(router, cores_.worker_times()));
      cores_.turn(cpu::cycles());
      while (receive(out_, outcome) + receive(in_, outcome) != 0 && since(end) < 2 * kLongestWaitS)
        cores_.turn(cpu::cycles());
    }
    is_over |= outcome.received == before || outcome.received >= outcome.sent;
  }
  outcome.waited_seconds = since(end);
}

}  // namespace sluice::loadtest
