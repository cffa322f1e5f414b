#include "dataplane/loadtest/trials.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <utility>

#include "sluice/base/json_writer.hpp"
#include "sluice/loadtest/search.hpp"

namespace sluice::loadtest {

Trials::Trials(Run run, TrialLog log, const Method& method, Series& series)
    : run_(std::move(run)), log_(std::move(log)), method_(method), series_(series) {}

// Sends messages until the router has resolved the addresses of the hosts. A capture can contain
// deliberate faults, so a loss that stays the same is accepted. It must last, because one family
// can be seconds ahead: after its link comes up, the router first probes its own IPv6 addresses.
Status Trials::warm_up() {
  constexpr double kPatienceS = 15;
  constexpr double kTryS = 0.25;
  constexpr double kSettledS = 3;
  // Pktgen's links are up for seconds before it answers ARP. The router gives up on the hosts a
  // second after its last question, and uses their old addresses until then.
  const double least_s = method_.is_pktgen ? 1.5 : 0;
  const auto enough = static_cast<double>(std::min<std::size_t>(series_.messages, 2000));
  std::uint64_t sent = 0;
  std::uint64_t before = 0;
  double same_s = 0;
  double passed_s = 0;
  while (passed_s < kPatienceS) {
    const auto outcome = logged("warm-up", enough / kTryS, kTryS);
    if (!outcome) return std::unexpected(outcome.error());
    const double took_s = kTryS + outcome->waited_seconds;
    passed_s += took_s;
    same_s = outcome->received == before ? same_s + took_s : 0;
    sent += outcome->sent;
    before = outcome->received;
    if (before != 0 && passed_s >= least_s && (outcome->loss() == 0 || same_s >= kSettledS)) break;
  }
  if (before != 0) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("no message of {} came back; {} were sent. On the router, 'sluice port "
                          "list' shows whether its ports are up, and 'sluice drops' why messages "
                          "were not forwarded{}",
                          size_text(series_), sent,
                          method_.is_pktgen
                              ? ". With IPv6 or a VLAN, Pktgen does not answer ARP or neighbour "
                                "discovery for the simulated hosts: see 'sluice loadtest neighbors'"
                              : ""));
}

Status Trials::measure() {
  if (method_.rate != 0) {
    auto outcome = checked("fixed", method_.rate, method_.seconds);
    if (!outcome) return std::unexpected(outcome.error());
    return series_.latencies.emplace_back(*std::move(outcome)).received == 0 ? warm_up() : Status();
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

// Every message that is sent passes here, so the sums of the log are those of the router.
Result<Outcome> Trials::logged(std::string_view name, double rate, double seconds) {
  auto outcome = run_(rate, seconds);
  if (!outcome || !log_) return outcome;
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
    if (auto ok = outcome->received == 0 ? warm_up() : Status(); !ok)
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
  log_(json.end_object().take());
}

}  // namespace sluice::loadtest
