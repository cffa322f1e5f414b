#include "dataplane/loadtest/trials.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <utility>

#include "dataplane/loadtest/link_wait.hpp"
#include "dataplane/loadtest/overload.hpp"
#include "sluice/base/json_writer.hpp"
#include "sluice/loadtest/search.hpp"

namespace sluice::loadtest {
namespace {

// If nothing distinguishes messages from other frames, a few arrivals prove nothing.
bool has_come_back(const Outcome& trial) {
  const bool is_certain = !trial.includes_other_frames || trial.lost;
  return trial.received != 0 && (is_certain || 2 * trial.received >= trial.sent);
}

// Says where to look after a trial in which no message came back.
std::string advice_after(const Outcome& trial, const Method& method) {
  const LossAccount lost = trial.lost.value_or(LossAccount());
  if (lost.is_router_link_down) return "A port of the router has no link: see 'sluice port list'";
  if (2 * lost.generator > trial.sent) return "The generator's devices lost them";
  if (2 * lost.way_in > trial.sent)
    return "They were lost on the way in: check that --in is connected to the router's port, and "
           "that the network accepts their VLAN, size and source MAC address";
  if (2 * lost.way_out > trial.sent)
    return "The router forwarded them, but they were lost on the way out: check that --out is "
           "connected to the router's port, and that it receives the MAC addresses in 'sluice "
           "neighbor list'";
  std::string advice =
      "On the router, 'sluice port list' shows whether its ports are up, and 'sluice drops' why "
      "messages were not forwarded";
  if (method.is_pktgen)
    advice +=
        ". With IPv6 or a VLAN, Pktgen does not answer ARP or neighbour discovery for the "
        "simulated hosts: see 'sluice loadtest neighbors'";
  if (!method.is_virtual)
    advice +=
        ". With IPv6 on an untrusted virtual function, set 'neighbors' of the router's ports to "
        "the generator's MAC addresses";
  return advice;
}

}  // namespace

Trials::Trials(Run run, TrialLog log, const Method& method, Series& series, ReadRouter router)
    : run_(std::move(run)),
      log_(std::move(log)),
      method_(method),
      series_(series),
      router_(std::move(router)) {}

// Sends messages until the router has resolved the addresses of the hosts. A capture can contain
// deliberate faults, so a loss that stays the same is accepted. It must last, because one family
// can be seconds ahead: after its link comes up, the router first probes its own IPv6 addresses.
// If the router is known to reject messages, the warm-up goes on. The usual reason is a host that
// has missed a round of ARP requests, and the router repeats those only after several seconds.
Status Trials::warm_up() {
  constexpr double kPatienceS = 15;
  constexpr double kTryS = 0.25;
  constexpr double kSettledS = 3;
  // Pktgen's links are up for seconds before it answers ARP. The router gives up on the hosts a
  // second after its last question, and uses their old addresses until then.
  const double least_s = method_.is_pktgen ? 1.5 : 0;
  const auto enough = static_cast<double>(std::min<std::size_t>(series_.messages, 2000));
  std::uint64_t sent = 0;
  // The router's link can come up after the generator's, and a switch can block a new link for
  // half a minute.
  const double silent_patience_s = method_.is_virtual ? kPatienceS : kLinkPatienceS;
  Outcome last;
  double same_s = 0;
  double silent_s = 0;
  double flowing_s = 0;
  while (silent_s < silent_patience_s && flowing_s < kPatienceS) {
    auto outcome = logged("warm-up", enough / kTryS, kTryS);
    if (!outcome) return std::unexpected(outcome.error());
    const double took_s = kTryS + outcome->waited_seconds;
    const bool is_rejected = outcome->lost && outcome->lost->rejected != 0;
    same_s = outcome->received == last.received && !is_rejected ? same_s + took_s : 0;
    sent += outcome->sent;
    last = *std::move(outcome);
    if (!has_come_back(last)) {
      if (silent_s < kSettledS && silent_s + took_s >= kSettledS)
        fmt::print(stderr, "no message has arrived yet; trying for {:g} s\n", silent_patience_s);
      silent_s += took_s;
      continue;
    }
    flowing_s += took_s;
    if (silent_s + flowing_s >= least_s && (last.loss() == 0 || same_s >= kSettledS)) break;
  }
  if (has_come_back(last)) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("{} of {} came back; {} were sent. {}",
                          last.received == 0 ? "no message" : "too few messages",
                          size_text(series_), sent, advice_after(last, method_)));
}

Status Trials::measure() {
  if (method_.rate != 0) {
    auto outcome = checked("fixed", method_.rate, method_.seconds);
    if (!outcome) return std::unexpected(outcome.error());
    return has_come_back(series_.latencies.emplace_back(*std::move(outcome))) ? Status()
                                                                              : warm_up();
  }
  if (auto ok = search(); !ok) return ok;
  for (const Rate& rate : series_.rates)
    log_rate(rate);
  const double ndr = series_.rates.back().rate;
  if (ndr == 0 || method_.is_pktgen) return {};
  for (const double share : {0.1, 0.5, 0.9}) {
    auto outcome = repeated("latency", ndr * share, method_.seconds);
    if (!outcome) return std::unexpected(outcome.error());
    series_.latencies.push_back(*std::move(outcome));
  }
  return {};
}

Status Trials::overload() {
  const double ndr = ndr_of(series_);
  if (ndr == 0) return {};
  for (const double factor : kOverloadFactors) {
    Result<Outcome> outcome;
    // These trials lose messages anyway, so only a pause shows that one was disturbed.
    for (unsigned tries = 1; tries <= method_.tries; ++tries) {
      outcome = checked("overload", ndr * factor, method_.seconds);
      if (!outcome) return std::unexpected(outcome.error());
      outcome->tries = tries;
      if (!is_disturbed(*outcome)) break;
    }
    series_.overloads.push_back({factor, *std::move(outcome)});
    const OverloadTrial& trial = series_.overloads.back();
    fmt::print(stderr, "{}\n", overload_sentence(trial, series_, method_));
    if (auto ok = has_come_back(trial.outcome) ? Status() : warm_up(); !ok)
      return fail(ok.error(), "after the overload");
  }
  return {};
}

// Every message that is sent passes here, so the sums of the log are those of the router.
Result<Outcome> Trials::logged(std::string_view name, double rate, double seconds) {
  const auto before = router_ ? router_(CountsRequest::kRouter) : std::nullopt;
  auto outcome = run_(rate, seconds);
  if (!outcome) return outcome;
  if (before) account_for(*outcome, before, router_);
  series_.totals += generator_counts(*outcome);
  if (!log_) return outcome;
  JsonWriter json(false);
  json.begin_object().member("trial", name).raw("mpps", fmt::format("{:.3f}", rate / 1e6));
  json.member("sent", outcome->sent).member("received", outcome->received);
  json.raw("loss", fmt::format("{:.6f}", outcome->sent == 0 ? 0 : outcome->loss()));
  json.raw("seconds", fmt::format("{:.2f}", outcome->seconds));
  log_(json.member("late", !outcome->kept_rate()).end_object().take());
  return outcome;
}

// Whether Pktgen was held up is known only for the last moment of a trial, when a short pause of
// the router is enough. A router that is slower than Pktgen holds it up every time.
Result<Outcome> Trials::checked(std::string_view name, double rate, double seconds) {
  constexpr int kChecks = 2;
  constexpr double kCheckS = 0.1;
  auto outcome = logged(name, rate, seconds);
  if (!outcome || !method_.is_pktgen) return outcome;
  for (int i = 0; i < kChecks && outcome->held_up != 0; ++i) {
    const auto check = logged("queue check", 2 * rate, kCheckS);
    if (!check) return std::unexpected(check.error());
    outcome->held_up = check->held_up;
    outcome->held_up_share = check->held_up_share;
  }
  return outcome;
}

// Repeats a trial that failed while other programs had a core.
Result<Outcome> Trials::repeated(std::string_view name, double rate, double seconds) {
  for (unsigned tries = 1;; ++tries) {
    auto outcome = checked(name, rate, seconds);
    if (!outcome) return outcome;
    outcome->tries = tries;
    if (tries < method_.tries && verdict_of(*outcome, 0, series_, method_).limit == Limit::kCore)
      continue;
    fmt::print(stderr, "{}{}\n", trial_line(*outcome, series_, method_),
               log_ ? fmt::format(" (\"{}\")", name) : "");
    // A router that is gone must not pass for a slow one.
    if (auto ok = has_come_back(*outcome) ? Status() : warm_up(); !ok)
      return fail(ok.error(), "during the test");
    return outcome;
  }
}

Status Trials::search() {
  Status done;
  std::string goal;
  const auto measure = [&](double rate, double seconds) {
    Trial trial{rate, seconds, 1, 0};
    if (!done) return trial;
    const std::string name = seconds > method_.short_trial() ? goal + " confirmation" : goal;
    auto outcome = repeated(series_.trials.empty() ? "first" : name, rate, seconds);
    if (!outcome) {
      done = std::unexpected(outcome.error());
      return trial;
    }
    if (outcome->kept_rate()) trial.loss = outcome->loss();
    trial.carried = static_cast<double>(outcome->received) / outcome->seconds;
    series_.trials.push_back(*std::move(outcome));
    return trial;
  };
  Search search({.most = first_rate(series_, method_),
                 .width = method_.width,
                 .seconds = {method_.short_trial(), method_.seconds}},
                measure);
  for (const auto& [name, tolerated] :
       {std::pair{"pdr", method_.loss_percent / 100}, std::pair{"ndr", 0.0}}) {
    goal = name;
    const Found found = search.find(tolerated);
    series_.rates.push_back({name, tolerated, found.rate, found.above});
  }
  return done;
}

void Trials::log_rate(const Rate& rate) const {
  if (!log_) return;
  double loss = 1;
  for (const Outcome& trial : series_.trials)
    if (trial.rate == rate.rate) loss = trial.loss();
  const Verdict verdict = verdict_of(rate, series_, method_);
  JsonWriter json(false);
  json.begin_object().member("result", rate.name).member("label", method_.label);
  json.member("frame", series_.frame_bytes).raw("mpps", fmt::format("{:.3f}", rate.rate / 1e6));
  json.raw("loss", fmt::format("{:.6f}", loss)).member("confirmed", rate.rate != 0);
  json.member("limit", name_of(verdict.limit)).member("why", verdict.why);
  if (is_uncertain(verdict.limit)) json.member("limit_is_uncertain", true);
  log_(json.end_object().take());
}

}  // namespace sluice::loadtest
