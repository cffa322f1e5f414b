// Measures what a workload costs for each record. Two variables select the figures:
//
//   CABLE      the client's interface, whose transmitted bytes are counted
//   CPU_PIDS   the process id of the router's dataplane or the broker, and then those of the
//              subscribers. Their CPU time is counted, and that of the client
#pragma once

#include <sys/types.h>

#include <ctime>
#include <fstream>

#include "perf/agent/peer.hpp"

namespace sluice::perf {

// The totals at one moment.
struct Costs {
  double bytes = 0;
  double publisher_us = 0;
  double router_us = 0;
  double subscribers_us = 0;
};

// Process id 0 means this process.
inline double cpu_time_us(pid_t pid) {
  clockid_t clock{};
  timespec time{};
  if (::clock_getcpuclockid(pid, &clock) != 0 || ::clock_gettime(clock, &time) != 0)
    throw std::runtime_error("cannot read the CPU time of process " + std::to_string(pid));
  return static_cast<double>(time.tv_sec) * 1e6 + static_cast<double>(time.tv_nsec) / 1e3;
}

inline Costs read_costs() {
  Costs costs;
  if (const std::string cable = variable("CABLE"); !cable.empty()) {
    if (!(std::ifstream("/sys/class/net/" + cable + "/statistics/tx_bytes") >> costs.bytes))
      throw std::runtime_error("cannot read the statistics of " + cable);
  }
  std::istringstream pids(variable("CPU_PIDS"));
  if (pid_t pid = 0; pids >> pid) {
    costs.publisher_us = cpu_time_us(0);
    costs.router_us = cpu_time_us(pid);
    while (pids >> pid)
      costs.subscribers_us += cpu_time_us(pid);
  }
  return costs;
}

inline void print_costs(const Costs& before, const Costs& after, double records) {
  const auto each = [&](double Costs::* cost) { return (after.*cost - before.*cost) / records; };
  if (!variable("CABLE").empty()) print_figure("sent", each(&Costs::bytes), "bytes/record");
  if (variable("CPU_PIDS").empty()) return;
  const double publisher_us = each(&Costs::publisher_us);
  const double router_us = each(&Costs::router_us);
  const double subscribers_us = each(&Costs::subscribers_us);
  print_figure("cpu_publisher", publisher_us, "us/record");
  print_figure("cpu_router", router_us, "us/record");
  print_figure("cpu_subscribers", subscribers_us, "us/record");
  print_figure("cpu_total", publisher_us + router_us + subscribers_us, "us/record");
}

// As ask() for the kind `records`, with the costs in addition.
template <class Client>
void measure_records(const Workload& workload) {
  Client client(workload.where);
  const std::string payload(workload.bytes, 'x');
  const auto length = std::chrono::duration_cast<Clock::duration>(workload.time);
  (void)client.records(payload, Clock::now() + length);
  const Costs before = read_costs();
  const auto begin = Clock::now();
  std::uint64_t arrived = 0;
  while (arrived == 0)  // On a busy machine, the time can be over before the first record.
    arrived = client.records(payload, Clock::now() + length);
  const auto records = static_cast<double>(arrived);
  std::printf("%.6g\n", records / Seconds(Clock::now() - begin).count());
  print_costs(before, read_costs(), records);
}

}  // namespace sluice::perf
