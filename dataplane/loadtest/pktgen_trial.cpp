#include "dataplane/loadtest/pktgen_trial.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace sluice::loadtest {
namespace {

class PktgenTrial {
 public:
  PktgenTrial(Pktgen& pktgen, const PktgenSetup& setup) : pktgen_(pktgen), setup_(setup) {}

  Result<Outcome> run(double rate, double seconds) {
    outcome_.rate = rate;
    outcome_.asked_seconds = seconds;
    outcome_.wanted = std::max<std::uint64_t>(1, static_cast<std::uint64_t>(rate * seconds));
    send();
    const double end_s = pktgen_.now_s();
    const std::uint64_t at_end = classified();
    // Pktgen makes up for bursts that it has missed, also in the next trial. A slow pace ends that.
    ask(Order::kPace, kIdlePaceNs);
    wait_for_messages();
    wait_for_counters();
    if (!ok_) return std::unexpected(ok_.error());
    count(at_end);
    outcome_.waited_seconds = pktgen_.now_s() - end_s;
    return std::move(outcome_);
  }

 private:
  using Order = Pktgen::Order;
  static constexpr std::uint64_t kIdlePaceNs = 1'000'000;
  static constexpr double kEndStepS = 0.002;
  static constexpr double kCatchUpStepS = 0.01;
  static constexpr double kWaitStepS = 0.02;

  // After a failure, all loops end and run() reports it.
  void ask(Order order, std::uint64_t number = 0) {
    if (!ok_) return;
    const auto counts = pktgen_.ask(order, number);
    if (counts) {
      counts_ = *counts;
    } else {
      ok_ = std::unexpected(counts.error());
    }
  }
  void look_after(double seconds) {
    pktgen_.pass_time(seconds);
    ask(Order::kLook);
  }

  // Leaves out ARP, and the short frames of IPv6 with which the router looks for neighbours.
  std::uint64_t classified() const {
    const std::uint64_t large_ipv4 =
        setup_.has_both_families ? 0 : std::min(counts_.ipv4, counts_.large);
    return counts_.ipv4 + std::min(counts_.ipv6, counts_.large - large_ipv4);
  }
  // Lossy counters are still exact for rare frames, so those can be taken from the device's total.
  std::uint64_t messages() const {
    if (!setup_.has_lossy_counters) return classified();
    std::uint64_t others = counts_.arp;
    if (!setup_.has_both_families)
      others = counts_.ipv4 >= counts_.ipv6 ? counts_.arp + counts_.ipv6 : counts_.small;
    return std::max(classified(), counts_.received - std::min(counts_.received, others));
  }
  bool is_countable() const { return outcome_.wanted <= UINT32_MAX; }

  void set_pace(double pace_s) {
    ask(Order::kPace, static_cast<std::uint64_t>(std::max(1.0, std::floor(pace_s * 1e9))));
  }

  // Returns how much faster Pktgen must send to make up for skipped bursts. Only arrivals are known
  // during a trial, so the factor depends on the time without a core: loss alone never raises it.
  double catch_up_factor(const WorkerTimes& at_start, double took_s) const {
    constexpr double kMostWaited = 0.75;
    const WorkerTimes now = pktgen_.own_times();
    if (now.empty() || static_cast<double>(classified()) >= outcome_.rate * took_s) return 1;
    std::uint64_t waited_ns = 0;
    for (std::size_t i = 0; i < std::min(now.size(), setup_.timers); ++i)
      waited_ns = std::max(waited_ns, now[i].waited_ns - at_start[i].waited_ns);
    const double waited = std::min(static_cast<double>(waited_ns) / 1e9 / took_s, kMostWaited);
    // The surplus is small, because large bursts would overflow the receiver's queue.
    return (1 + waited / 4) / (1 - waited);
  }

  void send() {
    const double pace_s = static_cast<double>(kPktgenBurst * setup_.timers) / outcome_.rate;
    ask(Order::kClear);
    set_pace(pace_s);
    const WorkerTimes own = pktgen_.own_times();
    const WorkerTimes router = pktgen_.router_times();
    const double begin_s = pktgen_.now_s();
    const auto took_s = [&] { return pktgen_.now_s() - begin_s; };
    ask(Order::kStart, is_countable() ? outcome_.wanted : 0);
    // Pktgen begins with its next burst, and notices the end with the one after the last.
    const double allowed_s = outcome_.asked_seconds * (1 + kLateShare) + 2 * pace_s + kPktgenLateS;
    const double last_look_s = is_countable() ? allowed_s - kEndStepS : outcome_.asked_seconds;
    const double step_s = setup_.skips_missed_bursts ? kCatchUpStepS : 1.0;
    while (ok_ && counts_.is_sending && took_s() < last_look_s) {
      look_after(std::clamp(outcome_.asked_seconds - took_s(), kEndStepS, step_s));
      if (setup_.skips_missed_bursts) set_pace(pace_s / catch_up_factor(own, took_s()));
    }
    const bool was_stopped = counts_.is_sending;
    if (was_stopped) ask(Order::kStop);
    outcome_.seconds = std::max(took_s(), outcome_.asked_seconds);
    outcome_.is_late = is_countable() && (was_stopped || outcome_.seconds > allowed_s);
    // If this thread looked too late, nobody knows when Pktgen ended.
    outcome_.lost_core = std::max(lost_share(own, pktgen_.own_times(), outcome_.seconds),
                                  1 - allowed_s / outcome_.seconds);
    outcome_.router_lost_core = lost_share(router, pktgen_.router_times(), outcome_.seconds);
  }

  // Messages in a queue are not lost while its reader waits for a core.
  void wait_for_messages() {
    const double begin_s = pktgen_.now_s();
    while (ok_ && messages() < outcome_.wanted && pktgen_.now_s() - begin_s < kPktgenLongestWaitS) {
      const std::uint64_t before = messages();
      const WorkerTimes router = pktgen_.router_times();
      const auto step = [&](const auto& has_run) {
        do {
          look_after(kPktgenQuietS / 2);
        } while (ok_ && !has_run() && pktgen_.now_s() - begin_s < kPktgenLongestWaitS);
      };
      step([&] { return have_run(router, pktgen_.router_times()); });
      const WorkerTimes own = pktgen_.own_times();
      step([&] { return have_run(own, pktgen_.own_times()); });
      if (messages() == before) return;
    }
  }

  // Waits until Pktgen has read its devices again. Unless nothing was sent, that changes a counter.
  void wait_for_counters() {
    const double begin_s = pktgen_.now_s();
    const PktgenCounts before = counts_;
    while (ok_ && messages() < outcome_.wanted && !counts_.is_current &&
           counts_.sent == before.sent && counts_.sent_last_second == before.sent_last_second &&
           pktgen_.now_s() - begin_s < kPktgenLongestWaitS) {
      look_after(kWaitStepS);
    }
  }

  void count(std::uint64_t received_at_end) {
    const std::uint64_t most = is_countable() ? outcome_.wanted : UINT64_MAX;
    const std::uint64_t answers = std::min(counts_.sent, counts_.arp_at_sender);
    const bool has_ended = is_countable() && !outcome_.is_late;
    const std::uint64_t sent = has_ended ? counts_.sent : counts_.sent - answers;
    outcome_.received = std::min(most, messages());
    outcome_.sent = std::clamp(sent, outcome_.received, most);
    outcome_.missed = counts_.missed;
    outcome_.includes_other_frames = setup_.counts_only_totals;
    const double due = outcome_.rate * outcome_.seconds * (1 - kLateShare);
    if (!is_countable() && static_cast<double>(outcome_.sent) >= due)
      outcome_.wanted = outcome_.sent;
    // Pktgen waits for a full queue without counting that. Its content arrives after the end.
    const std::uint64_t queued = classified() - std::min(classified(), received_at_end);
    if (outcome_.kept_rate() || 2 * queued < setup_.queue_frames) return;
    outcome_.held_up = 1;
    outcome_.held_up_share = 1;
  }

  Pktgen& pktgen_;
  const PktgenSetup& setup_;
  Outcome outcome_;
  PktgenCounts counts_;
  Status ok_;
};

}  // namespace

Result<Outcome> run_trial(Pktgen& pktgen, const PktgenSetup& setup, double rate, double seconds) {
  return PktgenTrial(pktgen, setup).run(rate, seconds);
}

}  // namespace sluice::loadtest
