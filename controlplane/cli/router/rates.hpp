// Rates from two samples of the router's counters, measured by the router's own clock. If the
// counters were reset between the samples (another dataplane, or cleared), there is no rate for
// them. One thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sluice.pb.h"

namespace sluice::cli {

class Rates {
 public:
  // Takes the next sample. Returns false if there is no earlier sample to compare it with.
  bool next(const api::StatsReply& now);
  bool restarted() const noexcept { return restarted_; }
  double seconds() const noexcept { return seconds_; }
  // Returns how much all known counters grew in the interval.
  const api::StatsReply& growth() const noexcept { return growth_; }
  // Returns how much the port's counters grew in the interval; null if unknown.
  const api::PortStats* port(std::string_view name) const;
  // Returns how much the worker's counters grew in the interval; null if unknown.
  const api::WorkerStats* worker(std::uint32_t index) const;
  // Returns the share of the interval in which a worker was busy, 0 to 1.
  std::optional<double> busy(std::uint32_t index) const;
  double per_second(std::uint64_t growth) const noexcept {
    return static_cast<double>(growth) / seconds_;
  }

 private:
  std::optional<api::StatsReply> before_;
  api::StatsReply growth_;  // of ports and workers that both samples have
  bool restarted_ = false;
  double seconds_ = 0;
};

// A total if `rates` is null, else growth in the interval, per second.
std::string count_text(std::uint64_t count, const Rates* rates);

// Returns now - before for every number; nullopt if a number decreased.
std::optional<api::PortCounters> counters_growth(const api::PortCounters& before,
                                                 const api::PortCounters& now);

// The cost of a message, computed from a worker's counters. nullopt: not known, because nothing was
// received or the dataplane is older.
struct WorkerCost {
  std::optional<double> cycles_per_message;  // without the time in which others had the core
  std::optional<double> messages_per_burst;
  std::optional<double> lost_core;  // share of the time, 0 to 1
};
WorkerCost cost_of(const api::WorkerStats& worker);

}  // namespace sluice::cli
