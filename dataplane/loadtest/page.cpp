// The page of a load test: one file without scripts, which loads nothing. The verdict and the
// charts come first, and the terms and the method follow.
#include <fmt/format.h>

#include <string>
#include <string_view>

#include "dataplane/loadtest/html.hpp"
#include "dataplane/loadtest/overload.hpp"
#include "dataplane/loadtest/plots.hpp"
#include "dataplane/loadtest/report.hpp"
#include "dataplane/loadtest/terms.hpp"

namespace sluice::loadtest {
namespace {

constexpr std::string_view kStyle =
    ":root{color-scheme:light dark;--ink:#1c2430;--soft:#4d5966;--paper:#fff;--rule:#e0e3e8;"
    "--green:#187a55;--pale:#9cd4bd;--grey:#b4bcc8;--blue:#35c;--red:#c22;--orange:#b85c00;"
    "--good:#eef8f3;--warn:#fff5e8}"
    "@media screen and (prefers-color-scheme:dark){:root{--ink:#e2e6ec;--soft:#a9b3c0;"
    "--paper:#14181e;--rule:#323a45;--green:#45c493;--pale:#2a6b53;--grey:#5b6675;--blue:#84a5ff;"
    "--red:#ff7070;--orange:#f0a04b;--good:#172a23;--warn:#2e2416}}"
    "body{font:15px/1.5 system-ui,sans-serif;color:var(--ink);background:var(--paper);"
    "max-width:880px;margin:2em auto;padding:0 1em}h1,td{overflow-wrap:anywhere}"
    "h2{margin-top:1.8em;border-bottom:1px solid var(--grey)}h3{margin-bottom:.2em}"
    "a{color:var(--blue)}summary{cursor:pointer}"
    ".verdict{padding:.2em 1.2em;border-left:6px solid var(--green);background:var(--good)}"
    ".other{border-color:var(--orange);background:var(--warn)}"
    ".verdict p{font-size:1.2em;font-weight:600}"
    ".table,figure div{overflow-x:auto}table{border-collapse:collapse;margin:.6em 0;font-size:14px}"
    "td,th{padding:.2em .6em;text-align:left;vertical-align:top;"
    "border-bottom:1px solid var(--rule)}"
    "th,.n{white-space:nowrap}.n{text-align:right;font-variant-numeric:tabular-nums}"
    ".terms th{white-space:normal;width:25%}"
    ".note,.legend{color:var(--soft);font-size:14px;margin:.2em 0}"
    "figure{margin:.4em 0 1em}svg{width:100%;min-width:600px}figure,tr{break-inside:avoid}"
    "text{font-size:12px;fill:var(--soft);stroke:var(--paper);stroke-width:4;paint-order:stroke}"
    ".mark{font-weight:600}"
    ".grid{stroke:var(--rule)}.way{fill:none;stroke:var(--grey)}.ndr,.pdr{stroke-width:1.5}"
    ".ndr{stroke:var(--green)}.pdr{stroke:var(--blue);stroke-dasharray:6 4}"
    // A mark and its key in the legend take their colour from the same class.
    "rect,circle{fill:currentColor}.legend span{display:inline-block;margin-right:1.4em}"
    ".legend i{display:inline-block;width:.8em;height:.8em;margin-right:.4em;box-sizing:border-box;"
    "background:currentColor}.legend .dot{border-radius:50%}"
    ".legend .slow{background:none;border:2px solid}"
    ".main,.passed{color:var(--green)}.pale{color:var(--pale)}.plain{color:var(--grey)}"
    ".lost{color:var(--red)}.slow{color:var(--orange);fill:var(--paper);stroke:currentColor;"
    "stroke-width:2}.c0{color:var(--red)}.c1{color:var(--orange)}.c2{color:#b9a11c}"
    ".c3{color:var(--grey)}.c4{color:var(--green)}.c5{color:#2aa5b8}.c6{color:#a468d8}"
    ".c7{color:var(--blue)}"
    ".table td{overflow-wrap:normal}.trials td:last-child{min-width:18em}"
    ".latencies td{white-space:nowrap}"
    // On a phone, the limit of a rate has a line of its own.
    "@media(max-width:560px){th{white-space:normal}.rates table{width:100%;font-size:13px}"
    ".rates tr{display:grid;grid-template-columns:10fr 5fr 7fr 16fr 7fr;"
    "border-bottom:1px solid var(--rule)}"
    ".rates td,.rates th{border:0;padding:.2em;min-width:0;white-space:normal}"
    ".rates th:last-child{display:none}.rates td:last-child{grid-column:1/-1;color:var(--soft)}"
    ".rates td:last-child:before{content:'Limit: '}}";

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

std::string verdict_box(const Report& report) {
  const Summary summary = summary_of(report);
  std::string html =
      fmt::format("<div class='verdict{}'>{}<ul>", summary.is_of_router ? "" : " other",
                  element("p", summary.headline));
  for (const auto& [label, text] : report.about)
    if (label == "ended early") html += element("li", "The test ended early: " + text);
  for (const std::string& finding : summary.findings)
    html += element("li", finding);
  return html +
         "</ul></div><p class='note'>All labels are explained under <a "
         "href='#terms'>Terms</a>.</p>";
}

std::string rates_section(const Report& report) {
  const Table rates = rate_table(report);
  if (rates.rows.empty()) return {};
  return element("h2", "Highest rates") +
         element("p",
                 "The no drop rate (NDR) is the highest rate without loss. The partial drop rate "
                 "(PDR) is the highest rate with a small, tolerated loss.") +
         (report.series.size() > 1 ? size_plot(report) : "") + html_of(rates, "rates");
}

std::string overload_section(const Report& report) {
  const Table table = overload_table(report);
  if (table.rows.empty()) return {};
  std::string html = element("h2", "Overload");
  html += element("p",
                  "These trials offer more than the NDR. The goodput is the rate of the messages "
                  "that still arrive.");
  html += html_of(table, "overload");
  for (const Series& series : report.series) {
    if (series.overloads.empty()) continue;
    html += element("h3", "Goodput, " + size_text(series));
    html += goodput_plot(series, report.method);
    if (const std::string plot = class_loss_plot(series, report.method); !plot.empty())
      html += element("h3", "Loss per class, " + size_text(series)) + plot;
  }
  return html;
}

std::string section_of(const Series& series, const Method& method) {
  std::string html = element("h2", "Frames of " + size_text(series));
  if (!series.trials.empty()) {
    html += fmt::format("{}{}<details>{}{}</details>", element("h3", "Search"), search_plot(series),
                        element("summary", "All trials of the search"),
                        html_of(trial_table(series, method), "trials"));
  } else if (method.is_pktgen) {
    html += html_of(trial_table(series, method), "trials");
  }
  if (method.is_pktgen) return html;
  for (std::size_t kind = 0; kind < kKinds; ++kind)
    html += latency_plot(series, kind);
  return series.latencies.empty() ? html : html + html_of(latency_table(series), "latencies");
}

}  // namespace

std::string to_page(const Report& report) {
  std::string results = verdict_box(report) + rates_section(report) + overload_section(report);
  for (const Series& series : report.series)
    results += section_of(series, report.method);
  if (const Table workers = worker_table(report); !workers.rows.empty())
    results += element("h2", "Share of each worker") + html_of(workers, "workers");
  const std::string method = element("h2", "What was tested") + html_of(facts_of(report)) +
                             element("h2", "How") + html_of(method_of(report.method));
  return fmt::format(
      "<!doctype html><html lang='en'><meta charset='utf-8'>"
      "<meta name='viewport' content='width=device-width'>"
      "<meta http-equiv='Content-Security-Policy' "
      "content=\"default-src 'none'; style-src 'unsafe-inline'\">"
      "{}<style>{}</style>{}{}<h2 id='terms'>Terms</h2><div class='terms'>{}</div>{}</html>\n",
      element("title", report.title), kStyle, element("h1", report.title), results,
      html_of(terms_in(results + method)), method);
}

}  // namespace sluice::loadtest
