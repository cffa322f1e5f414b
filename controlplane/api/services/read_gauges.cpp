// Asks the dataplane for many values, in rounds that leave room in the ring for other commands.
#include <algorithm>
#include <chrono>
#include <future>
#include <memory>

#include "controlplane/api/services/services.hpp"
#include "controlplane/routing/link/link.hpp"

namespace sluice::controlplane {
namespace {

constexpr std::size_t kGaugesPerRound = 64 * link::kGaugesAtOnce;
constexpr std::chrono::seconds kGaugesTake{2};

using GaugeAnswers = std::vector<std::future<Result<link::Gauges>>>;

// Control thread. Asks a stalled dataplane nothing, because the questions would fill its ring.
GaugeAnswers ask_gauges(Link& to, link::Gauge gauge, std::span<const std::uint32_t> of) {
  GaugeAnswers answers;
  if (to.info().stalled) return answers;
  for (std::size_t first = 0; first < of.size(); first += link::kGaugesAtOnce) {
    link::ReadGauges question{.token = 0, .gauge = gauge, .reserved = {}, .of = {}};
    question.of.fill(kNoIndex);
    std::ranges::copy(of.subspan(first, std::min(link::kGaugesAtOnce, of.size() - first)),
                      question.of.begin());
    const auto answered = std::make_shared<std::promise<Result<link::Gauges>>>();
    answers.push_back(answered->get_future());
    to.read_gauges(question,
                   [answered](const Result<link::Gauges>& result) { answered->set_value(result); });
  }
  return answers;
}

}  // namespace

std::vector<std::optional<std::uint64_t>> read_gauges(ControlThread& control,
                                                      const Subsystems& subsystems,
                                                      link::Gauge gauge,
                                                      std::span<const std::uint32_t> of) {
  std::vector<std::optional<std::uint64_t>> values(of.size());
  const auto deadline = std::chrono::steady_clock::now() + kGaugesTake;
  for (std::size_t first = 0; first < of.size(); first += kGaugesPerRound) {
    const auto round = of.subspan(first, std::min(kGaugesPerRound, of.size() - first));
    std::size_t at = first;
    for (auto& answer : control.run([&] { return ask_gauges(subsystems.link, gauge, round); })) {
      if (answer.wait_until(deadline) != std::future_status::ready) return values;
      const auto gauges = answer.get();
      if (!gauges) return values;
      for (const std::uint64_t value : gauges->value) {
        if (at < values.size() && value != link::kNoValue) values[at] = value;
        ++at;
      }
    }
  }
  return values;
}

}  // namespace sluice::controlplane
