// Runs the store commands that take long: shows their progress on standard error, and prints the
// report at the end as text or JSON. One thread.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/progress.hpp"

namespace sluice::cli {

// With a large store these commands take hours, so --timeout does not apply to them.
inline constexpr std::chrono::hours kLong{24 * 7};

struct Doing {
  std::string_view what;        // "copying"
  std::string_view unit = {};   // such as "entry"; empty: bytes
  std::string_view units = {};  // "entries"; empty: the unit with an s
};

// Sends the request, shows the progress and returns the report. Every reply is also passed to
// `more`, for its other content. Fails if the stream ends without a report.
template <class Report, class Reply, class Request, class More>
Result<Report> report_of(Context& c, const Request& request, const Doing& doing, const More& more) {
  c.client.set_timeout(kLong);
  ProgressLine progress(c, doing.what, doing.unit, doing.units);
  std::optional<Report> report;
  Status going;
  const auto done = c.client.call(request, [&](const Reply& reply) {
    if (reply.has_progress()) progress.show(reply.progress().done(), reply.progress().total());
    if (reply.has_report()) report = reply.report();
    going = more(reply);
    return going.has_value();
  });
  progress.end();
  if (!going) return std::unexpected(going.error());
  if (!done) return std::unexpected(done.error());
  if (!report) {
    return fail(ErrorCode::kUnavailable,
                "the control plane closed the request without sending a result",
                ErrorSource::kRemote);
  }
  return *report;
}

template <class Reply, class Request, class Report>
Result<Report> follow(Context& c, const Request& request, const Doing& doing,
                      std::string (*render)(const Report&, const Paint&)) {
  auto report = report_of<Report, Reply>(c, request, doing, [](const Reply&) { return Status{}; });
  if (report) c.print(c.json ? JsonWriter().value(*report).take() : render(*report, c.paint));
  return report;
}

template <class Report>
Outcome outcome_of(const Result<Report>& report) {
  if (!report) return std::unexpected(report.error());
  return kDone;
}

}  // namespace sluice::cli
