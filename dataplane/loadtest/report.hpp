// The result of a load test, and what limited it: as text for people, as JSON, and as a page that
// can be handed on. Text and page have the same sentences and tables. Plain values; any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "dataplane/loadtest/generator.hpp"
#include "sluice/loadtest/worker_shares.hpp"

namespace sluice::loadtest {

// Why a trial failed, or a search ended.
enum class Limit : std::uint8_t {
  kNone,
  kRouter,
  kGenerator,
  kLink,
  kCore,     // other programs used a core of generator or router
  kCeiling,  // the highest rate of the search
  kWayIn,    // the network from the generator to the router
  kWayOut,
  kWayInOrQueue,     // the router's port does not count the overflows of its receive queue
  kWayOutOrQueue,    // the same for the generator's device
  kRouterOrNetwork,  // no counters distinguish them
};

struct Verdict {
  Limit limit = Limit::kNone;
  std::string why;
};

struct Rate {
  std::string name;      // "ndr", "pdr"
  double tolerated = 0;  // maximum loss at this rate
  double rate = 0;       // 0: none
  double above = 0;      // the lowest rate that failed; 0: none did
};

struct OverloadTrial {
  double factor = 0;  // the wanted rate, as a multiple of the NDR
  Outcome outcome;
};

// The test of one capture.
struct Series {
  std::size_t least_bytes = 0;  // of its frames
  std::size_t frame_bytes = 0;  // of the largest one
  double mean_bytes = 0;
  std::size_t messages = 0;  // number of different messages in the capture
  std::string traffic;       // who sends to whom
  std::vector<Rate> rates;
  std::vector<Outcome> trials;     // of the search, in order
  std::vector<Outcome> latencies;  // at shares of the highest rate without loss, or the only trial
  std::vector<OverloadTrial> overloads;  // by rising factor
  WorkerShares workers;  // over all trials; empty if the router's counters were not available
  // These include the warm-up, repeated trials and replies, as the router's counters do.
  GeneratorCounts totals;
};

struct Method {
  static constexpr double kShortShare = 0.2;  // of `seconds`, for the first trials of a search
  static constexpr double kWidth = 0.02;      // rates that differ by less count as the same

  double rate = 0;  // 0: search
  double most = 0;  // 0: see first_rate()
  double seconds = 1;
  double short_seconds = 0;   // 0: by kShortShare
  double width = kWidth;      // of the bounds at which a search ends
  double loss_percent = 0.5;  // at the PDR
  unsigned tries = 3;         // of a trial that fails while other programs use a core
  bool replies = false;
  bool watches_router = false;   // its workers' cores
  bool is_virtual = false;       // the link, on which a full queue holds the generator up
  double link_bits_per_s = 0;    // 0: not known
  bool is_pktgen = false;        // the generator, which then measures no latency
  std::string label = "router";  // of the rates in the log
  // The generator receives through a queue in the kernel, whose overflows it cannot count.
  bool hides_overflows = false;
  // Cables or switches can lie between the generator and the router.
  bool crosses_network = false;
  bool overload = false;  // trials above the NDR follow the search

  double short_trial() const {
    return short_seconds == 0 ? seconds * kShortShare : std::min(short_seconds, seconds);
  }
};

using Facts = std::vector<std::pair<std::string, std::string>>;  // label, text

struct Report {
  std::string title = "Sluice load test";
  Facts about;  // what was tested
  Method method;
  std::vector<Series> series;  // at least one
};

// Returns the rate at which a search begins: Method::most, or else the line rate if it is known.
double first_rate(const Series& series, const Method& method);
// Returns why a trial has failed; Limit::kNone if it kept its rate and lost at most `tolerated`.
Verdict verdict_of(const Outcome& trial, double tolerated, const Series& series,
                   const Method& method);
// Returns what kept a search from finding a higher rate.
Verdict verdict_of(const Rate& rate, const Series& series, const Method& method);
// As in JSON.
std::string_view name_of(Limit limit);
// Whether the router is only one of two possible causes. JSON names such a limit "router", and adds
// "limit_is_uncertain".
bool is_uncertain(Limit limit);
// One line about a trial that has just ended.
std::string trial_line(const Outcome& trial, const Series& series, const Method& method);

std::string to_text(const Report& report);
std::string to_json(const Report& report);
std::string to_page(const Report& report);  // page.cpp

// ---- The parts of text and page, all as plain text.

// A heading that begins with '>' has numbers below it.
struct Table {
  std::vector<std::string> headings;
  std::vector<std::vector<std::string>> rows;
};

struct Summary {
  bool is_of_router = true;  // nothing else was a limit
  std::string headline;
  std::vector<std::string> findings;
};

Summary summary_of(const Report& report);
Table rate_table(const Report& report);                         // no rows without a search
Table trial_table(const Series& series, const Method& method);  // of the search, or the only one
Table latency_table(const Series& series);
Table worker_table(const Report& report);  // no rows unless several workers have shares
// Leaves out the warnings, which are part of the summary.
Facts facts_of(const Report& report);
Facts method_of(const Method& method);
std::string_view cause_text(Limit limit);
std::string size_text(const Series& series);
std::string rate_text(double rate);
std::string time_text(std::uint64_t ns);
std::string upper(std::string_view name);
std::string_view kind_text(std::size_t kind);

}  // namespace sluice::loadtest
