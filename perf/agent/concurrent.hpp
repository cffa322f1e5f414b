// The workloads `latency` and `incast`, which README.md describes. They call the client's request()
// from many threads at once, and are the same code for every system.
#pragma once

#include <sys/prctl.h>

#include <future>
#include <thread>

#include "perf/agent/background.hpp"
#include "perf/agent/costs.hpp"
#include "perf/agent/peer.hpp"

namespace sluice::perf {

// Sends `rate` requests per second, and returns their sorted latencies. A latency counts from the
// time at which the request was due, so a stall also counts for every request that it postpones.
template <class Client>
std::vector<Seconds> latencies(Client& client, const Workload& workload, std::uint64_t rate) {
  const Seconds interval(1 / static_cast<double>(rate));
  const std::string payload(workload.bytes, 'x');
  std::vector<Seconds> results(static_cast<std::size_t>(workload.time / interval) + 1);
  // The threads take turns. There are enough to keep the schedule while replies take 250 ms.
  std::vector<std::future<void>> threads(std::min(rate / 4 + 1, results.size()));
  // The schedule begins when all threads have had the time to start.
  const auto start = Clock::now() + std::chrono::milliseconds(threads.size());
  for (std::size_t first = 0; first < threads.size(); ++first) {
    threads[first] = std::async(std::launch::async, [&, first, step = threads.size()] {
      ::prctl(PR_SET_TIMERSLACK, 1UL);
      for (std::size_t i = first; i < results.size(); i += step) {
        const auto due = start + interval * static_cast<double>(i);
        std::this_thread::sleep_until(due);
        if (client.request(payload) != payload.size()) throw std::runtime_error("a wrong reply");
        results[i] = Clock::now() - due;
      }
    });
  }
  for (auto& thread : threads)
    thread.get();
  std::ranges::sort(results);
  return results;
}

inline void print_percentiles(const std::vector<Seconds>& sorted) {
  const auto percentile_ms = [&](std::size_t percent) {
    return sorted[(sorted.size() * percent + 99) / 100 - 1].count() * 1e3;
  };
  print_figure("p50", percentile_ms(50), "ms");
  if (sorted.size() >= 100) print_figure("p99", percentile_ms(99), "ms");
}

template <class Client>
void measure_latency(const Workload& workload) {
  Client client(workload.where);
  (void)client.request("?");
  // At a low rate, the warm-up alone would not complete the handshakes with all replicas.
  (void)client.at_once("?", Clock::now() + std::chrono::milliseconds(50));
  const auto run = [&] { return latencies(client, workload, number("RATE", 1000)); };
  const std::uint64_t bulk_bytes = number("BULK");
  if (bulk_bytes == 0) {
    (void)run();
    return print_percentiles(run());
  }
  Uploads<Client> bulk(workload.where, 1, bulk_bytes);
  const Meter meter(bulk);  // covers the whole transfer, because an upload can outlast a run
  (void)run();
  print_percentiles(run());
  if (bulk.finish() != 0) throw std::runtime_error("the bulk transfer has failed");
  print_figure("bulk", meter.mbit_per_s(), "Mbit/s");
}

template <class Client>
void measure_incast(const Workload& workload) {
  const std::uint64_t senders = std::max<std::uint64_t>(number("SENDERS"), 1);
  Uploads<Client> uploads(workload.where, senders, workload.bytes);
  const TcpFlow flow(variable("TCP_SINK"));
  std::this_thread::sleep_for(workload.time);
  const Meter upload_meter(uploads);
  const Meter flow_meter(flow);
  std::this_thread::sleep_for(4 * workload.time);  // Each sender must complete several uploads.
  const double uploaded = upload_meter.mbit_per_s();
  const double tcp = flow_meter.mbit_per_s();
  const double equal_share = (uploaded + tcp) / static_cast<double>(senders + 1);
  print_figure("throughput", uploaded, "Mbit/s");
  print_figure("tcp", tcp, "Mbit/s");
  print_figure("tcp_share", tcp > 0 ? tcp / equal_share : 0, "ratio");
  print_figure("failed", static_cast<double>(uploads.finish()), "calls");
}

// As ask(), with the kinds of this file and of costs.hpp in addition.
template <class Client>
void ask_concurrently(const Workload& workload) {
  if (workload.kind == "latency") return measure_latency<Client>(workload);
  if (workload.kind == "incast") return measure_incast<Client>(workload);
  if constexpr (requires { &Client::records; })
    if (workload.kind == "records") return measure_records<Client>(workload);
  ask<Client>(workload);
}

}  // namespace sluice::perf
