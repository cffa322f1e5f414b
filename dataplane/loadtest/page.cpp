// The page of a load test: one file without scripts, which loads nothing. All text passes through
// escaped().
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>

#include "dataplane/loadtest/report.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::loadtest {
namespace {

// Of every plot.
constexpr double kPlotWidth = 860;
constexpr double kPlotHeight = 270;
constexpr double kLeft = 80;
constexpr double kRight = kPlotWidth - 20;
constexpr double kTop = 26;
constexpr double kBottom = kPlotHeight - 42;

constexpr std::string_view kStyle =
    "body{font:15px/1.5 system-ui,sans-serif;color:#1c2430;background:#fff;max-width:880px;"
    "margin:2em auto;padding:0 1em}h1,td{overflow-wrap:anywhere}h2{margin-top:1.8em;"
    "border-bottom:1px solid #ccd}h3{margin-bottom:.2em}svg{width:100%}"
    ".verdict{padding:.2em 1.2em;border-left:6px solid #187a55;background:#eef8f3}"
    ".other{border-color:#b85c00;background:#fff5e8}.verdict p{font-size:1.2em;font-weight:600}"
    ".table{overflow-x:auto}table{border-collapse:collapse;margin:.6em 0;font-size:14px}"
    "td,th{padding:.2em .6em;text-align:left;vertical-align:top;border-bottom:1px solid #e4e6ea}"
    "th,.n{white-space:nowrap}.n{text-align:right;font-variant-numeric:tabular-nums}"
    ".note{color:#566;font-size:14px;margin:.2em 0}text{font-size:12px;fill:#445}"
    ".grid{stroke:#e4e6ea}.way{fill:none;stroke:#aab}.ndr,.pdr{stroke-width:1.5}"
    ".ndr{stroke:#187a55}.pdr{stroke:#35c;stroke-dasharray:6 4}.mark{font-weight:600}"
    ".passed{fill:#187a55}.lost{fill:#c22}.slow{fill:#fff;stroke:#b85c00;stroke-width:2}"
    ".b0{fill:#187a55}.b1{fill:#9cd4bd}svg,tr{break-inside:avoid}"
    ".table td{overflow-wrap:normal}.trials td:last-child{min-width:18em}"
    ".latencies td{white-space:nowrap}"
    // On a phone, the limit of a rate has a line of its own.
    "@media(max-width:560px){.rates table{width:100%;font-size:13px}.rates tr{display:grid;"
    "grid-template-columns:10fr 5fr 7fr 16fr 7fr;border-bottom:1px solid #e4e6ea}"
    ".rates td,.rates th{border:0;padding:.2em;min-width:0;white-space:normal}"
    ".rates th:last-child{display:none}.rates td:last-child{grid-column:1/-1;color:#566}"
    ".rates td:last-child:before{content:'Limit: '}}";

std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : without_controls(text)) {
    if (std::string_view("&<>\"'").contains(c)) {
      out += fmt::format("&#{};", int{c});
    } else {
      out += c;
    }
  }
  return out;
}

std::string element(std::string_view name, std::string_view text) {
  return fmt::format("<{0}>{1}</{0}>", name, escaped(text));
}

std::string html_of(const Table& table, std::string_view style) {
  std::string html = fmt::format("<div class='table {}'><table><tr>", style);
  const auto cell = [&](std::string_view name, std::size_t column, std::string_view text) {
    html += fmt::format("<{0}{1}>{2}</{0}>", name,
                        table.headings[column].starts_with('>') ? " class='n'" : "", escaped(text));
  };
  for (std::size_t i = 0; i < table.headings.size(); ++i) {
    const std::string_view heading = table.headings[i];
    cell("th", i, heading.substr(heading.starts_with('>') ? 1 : 0));
  }
  for (const auto& row : table.rows) {
    html += "</tr><tr>";
    for (std::size_t i = 0; i < row.size(); ++i)
      cell("td", i, row[i]);
  }
  return html + "</tr></table></div>";
}

std::string html_of(const Facts& facts) {
  std::string html = "<table>";
  for (const auto& [label, text] : facts)
    html += fmt::format("<tr>{}{}</tr>", element("th", label), element("td", text));
  return html + "</table>";
}

// ---- Plots.

std::string text_at(double x, double y, std::string_view text, std::string_view anchor = "middle",
                    std::string_view style = {}) {
  return fmt::format("<text x='{:.0f}' y='{:.0f}' text-anchor='{}' class='{}'>{}</text>", x, y,
                     anchor, style, escaped(text));
}

std::string line_at(double y, std::string_view style, double right = kRight) {
  return fmt::format("<line x1='{0}' x2='{1}' y1='{2:.1f}' y2='{2:.1f}' class='{3}'/>", kLeft,
                     right, y, style);
}

std::string figure(std::string_view explained, std::string_view across, const std::string& svg) {
  return fmt::format(
      "<svg viewBox='0 0 {} {}' role='img' aria-label='{}'>{}{}</svg>"
      "<p class='note'>{}</p>",
      kPlotWidth, kPlotHeight, escaped(explained), svg,
      text_at((kLeft + kRight) / 2, kPlotHeight - 4, across), escaped(explained));
}

// The vertical axis: rates with round steps, or times with one for each power of ten.
class Axis {
 public:
  static Axis of_rates(double low, double high) {
    const double span = std::max({high - low, high / 10, 1000.0});
    const double ten = std::pow(10, std::floor(std::log10(span / 4)));
    const double step = ten * (span / ten > 25 ? 10 : span / ten > 10 ? 5 : 2);
    return {std::max(0.0, std::ceil(low / step) - 1) * step, (std::floor(high / step) + 1) * step,
            step, false};
  }
  static Axis of_times(double low_ns, double high_ns) {
    const double low = std::ceil(std::log10(std::max(low_ns, 100.0))) - 1;
    return {low, std::max(low + 1, std::ceil(std::log10(std::max(high_ns, 100.0)))), 1, true};
  }

  bool has(double rate) const { return rate >= low_ && rate <= high_; }
  double y(double value) const {
    const double at = is_log_ ? std::log10(std::max(value, 1.0)) : value;
    return kBottom - std::clamp((at - low_) / (high_ - low_), 0.0, 1.0) * (kBottom - kTop);
  }
  std::string svg(double right = kRight) const {
    std::string out;
    for (long i = 0; i <= std::lround((high_ - low_) / step_); ++i) {
      const double at = low_ + static_cast<double>(i) * step_;
      const double value = is_log_ ? std::round(std::pow(10, at)) : at;
      out += line_at(y(value), "grid", right);
      out +=
          text_at(kLeft - 8, y(value) + 4,
                  is_log_ ? time_text(static_cast<std::uint64_t>(value)) : rate_text(value), "end");
    }
    return out;
  }

 private:
  Axis(double low, double high, double step, bool is_log)
      : low_(low), high_(high), step_(step), is_log_(is_log) {}

  double low_;
  double high_;
  double step_;
  bool is_log_;
};

// Two bars side by side; one with the value 0 is left out.
struct Pair {
  std::string name;
  std::array<double, 2> values;
};

// `label` returns the text for a value.
template <class Label>
std::string bars(const std::vector<Pair>& pairs, const Axis& axis, const Label& label) {
  std::string svg = axis.svg();
  const double room = (kRight - kLeft) / static_cast<double>(pairs.size());
  const double width = std::min(room * 0.42, 70.0);
  for (std::size_t i = 0; i < pairs.size(); ++i) {
    const double middle = kLeft + room * (static_cast<double>(i) + 0.5);
    svg += text_at(middle, kBottom + 16, pairs[i].name);
    for (std::size_t bar = 0; bar < 2; ++bar) {
      const double value = pairs[i].values[bar];
      if (value == 0) continue;
      const double left = bar == 0 ? middle - width - 1 : middle + 1;
      svg += fmt::format("<rect x='{:.1f}' y='{:.1f}' width='{:.1f}' height='{:.1f}' class='b{}'/>",
                         left, axis.y(value), width, kBottom - axis.y(value), bar);
      if (width >= 45) svg += text_at(left + width / 2, axis.y(value) - 5, label(value));
    }
  }
  return svg;
}

std::string size_plot(const Report& report) {
  std::vector<Pair> pairs;
  double most = 0;
  for (const Series& series : report.series) {
    pairs.push_back({size_text(series), {series.rates.back().rate, series.rates.front().rate}});
    most = std::max({most, pairs.back().values[0], pairs.back().values[1]});
  }
  return figure("Messages per second. Dark: NDR; light: PDR.", "size of the frames",
                bars(pairs, Axis::of_rates(0, most), rate_text));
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

std::string search_plot(const Series& series) {
  constexpr double kEnd = kRight - 100;  // the labels of the lines follow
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
  return figure(
      "The rate of each trial; those beyond the axis are at its edge. Green: passed. Red: messages "
      "were lost. Orange ring: none was lost, but the rate was not reached.",
      "trial", fmt::format("{}<polyline points='{}' class='way'/>{}", svg, way, points));
}

// Shows the lowest class of this kind; returns nothing if no such message came back.
std::string latency_plot(const Series& series, std::size_t kind) {
  std::vector<Pair> pairs;
  double low = HUGE_VAL;
  double high = 0;
  for (const Outcome& trial : series.latencies) {
    const auto found = std::ranges::find_if(
        trial.of_kind[kind], [](const auto& one) { return one && one->order.received() != 0; });
    if (found == trial.of_kind[kind].end()) continue;
    for (const double percent : {50.0, 99.0}) {
      const Pair& pair = pairs.emplace_back(
          Pair{fmt::format(
                   "p{:g} at {}", percent,
                   rate_text(trial.kept_rate() ? trial.rate
                                               : static_cast<double>(trial.sent) / trial.seconds)),
               {static_cast<double>((*found)->latency_ns.percentile(percent)),
                static_cast<double>((*found)->undisturbed_ns.percentile(percent))}});
      for (const double ns : pair.values) {
        if (ns != 0) low = std::min(low, ns);
        high = std::max(high, ns);
      }
    }
  }
  if (high == 0) return {};
  const auto label = [](double ns) { return time_text(static_cast<std::uint64_t>(ns)); };
  return element("h3", fmt::format("Latency {}", kind_text(kind))) +
         figure(
             "On a logarithmic axis. Dark: all messages of the lowest class; light: the "
             "undisturbed ones.",
             "percentile and rate", bars(pairs, Axis::of_times(low, high), label));
}

std::string section_of(const Series& series, const Method& method) {
  std::string html = element("h2", "Frames of " + size_text(series));
  if (!series.trials.empty()) {
    html += element("h3", "Search");
    html += search_plot(series);
  }
  if (!series.trials.empty() || method.is_pktgen)
    html += html_of(trial_table(series, method), "trials");
  if (method.is_pktgen) return html;
  for (std::size_t kind = 0; kind < kKinds; ++kind)
    html += latency_plot(series, kind);
  return series.latencies.empty() ? html : html + html_of(latency_table(series), "latencies");
}

}  // namespace

std::string to_page(const Report& report) {
  const Summary summary = summary_of(report);
  std::string page = fmt::format(
      "<!doctype html><html lang='en'><meta charset='utf-8'>"
      "<meta name='viewport' content='width=device-width'>"
      "<meta http-equiv='Content-Security-Policy' "
      "content=\"default-src 'none'; style-src 'unsafe-inline'\">"
      "{}<style>{}</style>{}<div class='verdict{}'>{}<ul>",
      element("title", report.title), kStyle, element("h1", report.title),
      summary.is_of_router ? "" : " other", element("p", summary.headline));
  for (const std::string& finding : summary.findings)
    page += element("li", finding);
  page += "</ul></div>";
  if (const Table rates = rate_table(report); !rates.rows.empty()) {
    page += element("h2", "Highest rates");
    page += html_of(rates, "rates");
    if (report.series.size() > 1) page += size_plot(report);
  }
  if (const Table workers = worker_table(report); !workers.rows.empty()) {
    page += element("h2", "Share of each worker");
    page += html_of(workers, "workers");
  }
  page += element("h2", "What was tested");
  page += html_of(facts_of(report));
  page += element("h2", "How");
  page += html_of(method_of(report.method));
  for (const Series& series : report.series)
    page += section_of(series, report.method);
  return page + "</html>\n";
}

}  // namespace sluice::loadtest
