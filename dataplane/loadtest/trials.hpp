// The trials of one capture, with any generator: the first messages, the search, the latencies and
// the overload. Shows each trial on standard error, and can write it to a log. Main thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "dataplane/loadtest/report.hpp"
#include "sluice/base/result.hpp"

namespace sluice::loadtest {

// Takes one JSON object with its line feed.
using TrialLog = std::function<void(std::string_view line)>;

class Trials {
 public:
  // Sends at a rate for a time, and waits for the last messages.
  using Run = std::function<Result<Outcome>(double rate, double seconds)>;

  // `log` and `router` may be empty. `method` and `series` must outlive this object.
  Trials(Run run, TrialLog log, const Method& method, Series& series, ReadRouter router = {});

  // Sends a few messages until they come back. Fails if none does.
  Status warm_up();
  // Fills the series. Fails if the generator does, or if messages no longer come back.
  Status measure();
  // Adds the trials above the NDR that measure() has found. Fails in the same cases.
  Status overload();

 private:
  Result<Outcome> logged(std::string_view name, double rate, double seconds);
  Result<Outcome> checked(std::string_view name, double rate, double seconds);
  Result<Outcome> repeated(std::string_view name, double rate, double seconds);
  Status search();
  void log_rate(const Rate& rate) const;

  Run run_;
  TrialLog log_;
  const Method& method_;
  Series& series_;
  ReadRouter router_;
};

}  // namespace sluice::loadtest
