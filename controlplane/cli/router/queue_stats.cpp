#include "controlplane/cli/router/queue_stats.hpp"

#include <algorithm>
#include <cstdint>

namespace sluice::cli {
namespace {

// Returns null for the manager, which polls no queue.
const api::PortCounters* counters_at(const api::WorkerStats& worker, const std::string& port) {
  const auto found = std::ranges::find(worker.ports(), port, &api::PortStats::port);
  return worker.manager() || found == worker.ports().end() ? nullptr : &found->counters();
}

}  // namespace

std::string queue_tables(const api::StatsReply& totals, const Rates* rates, const Paint& paint) {
  const api::StatsReply& shown = rates == nullptr ? totals : rates->growth();
  Table queues({"PORT", ">RX QUEUE", ">WORKER", ">FRAMES", ">SHARE"});
  Table workers({"PORT", ">WORKER", ">CORE", ">FRAMES", ">MESSAGES", ">SHARE", ">FORWARDED",
                 ">DROPPED", ">SENT", ">QUEUED"});
  for (const auto& port : shown.ports()) {
    const std::string name = printable(port.port());
    std::uint64_t received = 0;
    for (const auto& queue : port.queues())
      received += queue.frames();
    for (const auto& queue : port.queues()) {
      queues.row({name, std::to_string(queue.queue()), std::to_string(queue.worker()),
                  count_text(queue.frames(), rates), percent_text(queue.frames(), received)});
    }
    for (const auto& worker : shown.workers()) {
      const api::PortCounters* own = counters_at(worker, port.port());
      if (own == nullptr) continue;
      const std::uint64_t all = std::max(own->messages(), port.counters().messages());
      workers.row({name, std::to_string(worker.index()), std::to_string(worker.core()),
                   count_text(own->frames(), rates), count_text(own->messages(), rates),
                   percent_text(own->messages(), all), count_text(own->forwarded(), rates),
                   count_text(own->dropped(), rates), count_text(own->egress_frames(), rates),
                   count_text(own->egress_queued(), rates)});
    }
  }
  return queues.text(paint) + '\n' + workers.text(paint);
}

void write_queue_rates(JsonWriter& json, const api::PortStats& port, const Rates& rates) {
  json.key("queues").begin_array();
  for (const auto& queue : port.queues()) {
    json.begin_object().member("queue", queue.queue()).member("worker", queue.worker());
    json.member("frames", rates.per_second(queue.frames())).end_object();
  }
  json.end_array().key("workers").begin_array();
  for (const auto& worker : rates.growth().workers()) {
    const api::PortCounters* own = counters_at(worker, port.port());
    if (own == nullptr) continue;
    json.begin_object().member("worker", worker.index());
    json.member("frames", rates.per_second(own->frames()));
    json.member("messages", rates.per_second(own->messages()));
    json.member("forwarded", rates.per_second(own->forwarded()));
    json.member("dropped", rates.per_second(own->dropped()));
    json.member("sent", rates.per_second(own->egress_frames()));
    json.member("queued", rates.per_second(own->egress_queued())).end_object();
  }
  json.end_array();
}

}  // namespace sluice::cli
