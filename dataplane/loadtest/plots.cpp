#include "dataplane/loadtest/plots.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "dataplane/loadtest/html.hpp"
#include "dataplane/loadtest/overload.hpp"

namespace sluice::loadtest {
namespace {

// Of every plot.
constexpr double kPlotWidth = 860;
constexpr double kPlotHeight = 270;
constexpr double kLeft = 80;
constexpr double kRight = kPlotWidth - 20;
constexpr double kEnd = kRight - 100;  // instead of kRight, if the labels of lines follow
constexpr double kTop = 26;
constexpr double kBottom = kPlotHeight - 42;

std::string text_at(double x, double y, std::string_view text, std::string_view anchor = "middle",
                    std::string_view style = {}) {
  return fmt::format("<text x='{:.0f}' y='{:.0f}' text-anchor='{}' class='{}'>{}</text>", x, y,
                     anchor, style, escaped(text));
}

std::string line_at(double y, std::string_view style, double right = kRight) {
  return fmt::format("<line x1='{0}' x2='{1}' y1='{2:.1f}' y2='{2:.1f}' class='{3}'/>", kLeft,
                     right, y, style);
}

// The style and the meaning of each kind of mark in a plot.
using Legend = std::vector<std::pair<std::string, std::string>>;

std::string figure(const Legend& legend, std::string_view explained, std::string_view across,
                   const std::string& svg) {
  std::string keys;
  for (const auto& [style, meaning] : legend)
    keys += fmt::format("<span><i class='{}'></i>{}</span>", style, escaped(meaning));
  return fmt::format(
      "<figure><p class='legend'>{}</p><div><svg viewBox='0 0 {} {}' role='img' aria-label='{}'>"
      "{}{}</svg></div><figcaption class='note'>{}</figcaption></figure>",
      keys, kPlotWidth, kPlotHeight, escaped(explained), svg,
      text_at((kLeft + kRight) / 2, kPlotHeight - 4, across), escaped(explained));
}

// The vertical axis: rates with round steps, shares, or times with a step for each power of ten.
class Axis {
 public:
  static Axis of_rates(double low, double high) {
    const double span = std::max({high - low, high / 10, 1000.0});
    const double ten = std::pow(10, std::floor(std::log10(span / 4)));
    const double step = ten * (span / ten > 25 ? 10 : span / ten > 10 ? 5 : 2);
    return {std::max(0.0, std::ceil(low / step) - 1) * step, (std::floor(high / step) + 1) * step,
            step, Unit::kRate};
  }
  static Axis of_times(double low_ns, double high_ns) {
    const double low = std::ceil(std::log10(std::max(low_ns, 100.0))) - 1;
    return {low, std::max(low + 1, std::ceil(std::log10(std::max(high_ns, 100.0)))), 1,
            Unit::kTime};
  }
  static Axis of_shares() { return {0, 1, 0.25, Unit::kShare}; }

  bool has(double rate) const { return rate >= low_ && rate <= high_; }
  double y(double value) const {
    const double at = unit_ == Unit::kTime ? std::log10(std::max(value, 1.0)) : value;
    return kBottom - std::clamp((at - low_) / (high_ - low_), 0.0, 1.0) * (kBottom - kTop);
  }
  std::string svg(double right = kRight) const {
    std::string out;
    for (long i = 0; i <= std::lround((high_ - low_) / step_); ++i) {
      const double at = low_ + static_cast<double>(i) * step_;
      const double value = unit_ == Unit::kTime ? std::round(std::pow(10, at)) : at;
      out += line_at(y(value), "grid", right);
      out += text_at(kLeft - 8, y(value) + 4, label(value), "end");
    }
    return out;
  }

 private:
  enum class Unit : std::uint8_t { kRate, kTime, kShare };

  Axis(double low, double high, double step, Unit unit)
      : low_(low), high_(high), step_(step), unit_(unit) {}

  std::string label(double value) const {
    if (unit_ == Unit::kShare) return fmt::format("{:g} %", value * 100);
    return unit_ == Unit::kTime ? time_text(static_cast<std::uint64_t>(value)) : rate_text(value);
  }

  double low_;
  double high_;
  double step_;
  Unit unit_;
};

// Bars side by side, which have the styles of the legend in turn.
struct Group {
  std::string name;
  std::vector<std::optional<double>> values;
};

std::optional<double> unless_zero(double value) {
  return value == 0 ? std::nullopt : std::optional(value);
}

// `label` returns the text for a value.
template <class Label>
std::string bars(const std::vector<Group>& groups, const Legend& legend, const Axis& axis,
                 const Label& label, double right = kRight) {
  std::string svg;
  const double room = (right - kLeft) / static_cast<double>(groups.size());
  const auto count = static_cast<double>(legend.size());
  const double width = std::min(room * 0.84 / count, 70.0);
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const double middle = kLeft + room * (static_cast<double>(i) + 0.5);
    svg += text_at(middle, kBottom + 16, groups[i].name);
    for (std::size_t bar = 0; bar < legend.size(); ++bar) {
      const std::optional<double> value = groups[i].values[bar];
      if (!value) continue;
      const double left = middle + (static_cast<double>(bar) - count / 2) * (width + 2) + 1;
      const double top = axis.y(*value);
      svg += fmt::format("<rect x='{:.1f}' y='{:.1f}' width='{:.1f}' height='{:.1f}' class='{}'/>",
                         left, top, width, kBottom - top, legend[bar].first);
      if (width >= 45) svg += text_at(left + width / 2, top - 5, label(*value));
    }
  }
  return svg;
}

// Returns an axis for the trials near the result: the first ones can be many times as high.
Axis search_axis(const Series& series) {
  const auto near = [&](const Rate& rate) { return rate.rate != 0 ? rate.rate : rate.above; };
  const auto [least, most] = std::minmax({near(series.rates.front()), near(series.rates.back())});
  double low = least;
  double high = most;
  for (const Outcome& trial : series.trials) {
    if (trial.rate < least / 2 || trial.rate > most * 1.5) continue;
    low = std::min(low, trial.rate);
    high = std::max(high, trial.rate);
  }
  return Axis::of_rates(low, high);
}

}  // namespace

std::string size_plot(const Report& report) {
  std::vector<Group> groups;
  double most = 0;
  for (const Series& series : report.series) {
    const double pdr = series.rates.front().rate;
    groups.push_back({size_text(series), {unless_zero(ndr_of(series)), unless_zero(pdr)}});
    most = std::max({most, ndr_of(series), pdr});
  }
  const Legend legend = {{"main", "NDR (no loss)"}, {"pale", "PDR (tolerated loss)"}};
  const Axis axis = Axis::of_rates(0, most);
  return figure(legend, "The highest rates, in messages per second.", "size of the frames",
                axis.svg() + bars(groups, legend, axis, rate_text));
}

std::string search_plot(const Series& series) {
  const Axis axis = search_axis(series);
  std::string svg = axis.svg(kEnd);
  double label_y = 0;
  for (const Rate& rate : series.rates) {
    if (rate.rate == 0) continue;
    label_y = std::max(axis.y(rate.rate) + 4, label_y + 14);
    svg += line_at(axis.y(rate.rate), rate.name, kEnd);
    svg +=
        text_at(kEnd + 6, label_y, upper(rate.name) + " " + rate_text(rate.rate), "start", "mark");
  }
  const std::size_t count = series.trials.size();
  std::string way;
  std::string points;
  double free_x = 0;  // for the next label of a trial beyond the axis
  for (std::size_t i = 0; i < count; ++i) {
    const Outcome& trial = series.trials[i];
    const double x =
        kLeft + (kEnd - kLeft) * (static_cast<double>(i) + 0.5) / static_cast<double>(count);
    const double y = axis.y(trial.rate);
    way += fmt::format("{:.1f},{:.1f} ", x, y);
    const char* style = trial.loss() > 0 ? "lost" : trial.kept_rate() ? "passed" : "slow";
    points += fmt::format("<circle cx='{:.1f}' cy='{:.1f}' r='5' class='{}'/>", x, y, style);
    if (!axis.has(trial.rate) && x >= free_x) {
      points += text_at(x, y - 10, (y < kBottom ? "↑ " : "↓ ") + rate_text(trial.rate));
      free_x = x + 80;
    }
    if (i % (count / 30 + 1) == 0) points += text_at(x, kBottom + 16, std::to_string(i + 1));
  }
  return figure({{"dot passed", "passed"},
                 {"dot lost", "messages were lost"},
                 {"dot slow", "none was lost, but the rate was not reached"}},
                "The rate of each trial. Trials beyond the axis are drawn at its edge.", "trial",
                fmt::format("{}<polyline points='{}' class='way'/>{}", svg, way, points));
}

std::string latency_plot(const Series& series, std::size_t kind) {
  std::vector<Group> groups;
  double low = HUGE_VAL;
  double high = 0;
  for (const Outcome& trial : series.latencies) {
    const auto found = std::ranges::find_if(
        trial.of_kind[kind], [](const auto& one) { return one && one->order.received() != 0; });
    if (found == trial.of_kind[kind].end()) continue;
    for (const double percent : {50.0, 99.0}) {
      Group& group = groups.emplace_back();
      group.name = fmt::format("p{:g} at {}", percent,
                               rate_text(trial.kept_rate() ? trial.rate : trial.sent_rate()));
      for (const Histogram* times : {&(*found)->latency_ns, &(*found)->undisturbed_ns}) {
        const auto ns = static_cast<double>(times->percentile(percent));
        group.values.push_back(unless_zero(ns));
        if (ns != 0) low = std::min(low, ns);
        high = std::max(high, ns);
      }
    }
  }
  if (high == 0) return {};
  const auto label = [](double ns) { return time_text(static_cast<std::uint64_t>(ns)); };
  const Legend legend = {{"main", "all messages"}, {"pale", "undisturbed messages"}};
  const Axis axis = Axis::of_times(low, high);
  return element("h3", fmt::format("Latency {}", kind_text(kind))) +
         figure(legend,
                "Half of the messages took at most the time p50, and 99 % at most p99. The chart "
                "shows the lowest class, on a logarithmic axis.",
                "percentile and rate", axis.svg() + bars(groups, legend, axis, label));
}

std::string goodput_plot(const Series& series, const Method& method) {
  const double ndr = ndr_of(series);
  std::vector<Group> groups = {{"NDR", {ndr, ndr}}};
  double most = ndr;
  for (const auto& [factor, trial] : series.overloads) {
    groups.push_back({load_text(factor) + (trial.kept_rate() ? "" : " (not reached)"),
                      {trial.sent_rate(), goodput_of(trial, method)}});
    most = std::max(most, trial.sent_rate());
  }
  const Legend legend = {{"plain", "offered (sent)"}, {"main", "goodput (arrived)"}};
  const Axis axis = Axis::of_rates(0, most);
  return figure(
      legend,
      "Messages per second. If the router copes with overload, the goodput stays near the NDR.",
      "load",
      axis.svg(kEnd) + line_at(axis.y(ndr), "ndr", kEnd) +
          text_at(kEnd + 6, axis.y(ndr) + 4, "NDR " + rate_text(ndr), "start", "mark") +
          bars(groups, legend, axis, rate_text, kEnd));
}

std::string class_loss_plot(const Series& series, const Method& method) {
  const std::vector<std::size_t> classes = classes_of(series, method);
  if (classes.empty()) return {};
  Legend legend;
  for (const std::size_t i : classes)
    legend.emplace_back(fmt::format("c{}", i), fmt::format("class {}", i));
  std::vector<Group> groups;
  for (const auto& [factor, trial] : series.overloads) {
    Group& group = groups.emplace_back();
    group.name = load_text(factor) + (trial.kept_rate() ? "" : " (not reached)");
    const auto deliveries = deliveries_of(trial, method);
    for (const std::size_t i : classes) {
      group.values.push_back(deliveries[i].sent == 0 ? std::nullopt
                                                     : std::optional(deliveries[i].loss()));
    }
  }
  const Axis axis = Axis::of_shares();
  return figure(legend,
                "The share of each traffic class that was lost. A higher class has a higher "
                "priority, and should lose less.",
                "load", axis.svg() + bars(groups, legend, axis, loss_text));
}

}  // namespace sluice::loadtest
