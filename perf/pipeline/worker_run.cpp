#include "perf/pipeline/worker_run.hpp"

#include <rte_ethdev.h>
#include <rte_malloc.h>

#include <array>
#include <memory>
#include <stdexcept>

#include "dataplane/obs/malloc_watch.hpp"
#include "dataplane/pipeline/batch.hpp"
#include "sluice/cpu/cycle_rate.hpp"

namespace sluice::perf {
namespace {

using dataplane::kMaxBurst;
using dataplane::Worker;
using dataplane::WorkerContext;

std::uint16_t fill(std::uint16_t, std::uint16_t, rte_mbuf** frames, std::uint16_t n, std::uint16_t,
                   void* user) {
  auto& source = *static_cast<MessageSource*>(user);
  if (source.stretches != nullptr) source.stretches->before(n);
  for (std::uint16_t i = 0; i < n; ++i)
    source.maker.make(rte_pktmbuf_mtod(frames[i], std::uint8_t*));
  if (source.left > n) {
    source.left -= n;
  } else if (source.worker != nullptr) {
    source.left = 0;
    source.worker->request_stop();
  }
  return n;
}

WorkerContext context_for(BenchWorld& world, link::WorkerCounters& counters, unsigned burst) {
  WorkerContext context;
  context.burst = static_cast<std::uint16_t>(burst);
  context.tsc_hz = cpu::cycles_per_second();
  context.served = {{.port = 0, .rx_queue = 0, .dispatch = false}};
  context.egress[0].tx_queue = 0;
  context.ports = &world.ports();
  context.tables = &world.tables();
  context.mempool = world.pool();
  context.counters = &counters;
  return context;
}

}  // namespace

ReceiveCallback::ReceiveCallback(MessageSource& source)
    : handle_(rte_eth_add_rx_callback(0, 0, fill, &source)) {}
ReceiveCallback::~ReceiveCallback() {
  rte_eth_remove_rx_callback(0, 0, static_cast<const rte_eth_rxtx_callback*>(handle_));
  rte_free(const_cast<void*>(handle_));
}

Cycles run_worker(BenchWorld& world, const MessageMaker& maker, unsigned burst,
                  std::uint64_t messages) {
  auto counters = std::make_unique<link::WorkerCounters>();
  auto worker = Worker::create(context_for(world, *counters, burst));
  if (!worker) throw std::runtime_error("cannot create the worker");
  Stretches stretches(messages);
  MessageSource source{
      .maker = maker, .left = messages, .worker = worker->get(), .stretches = &stretches};
  const ReceiveCallback callback(source);
  const std::uint64_t allocated = dataplane::thread_allocations();
  (*worker)->run();
  const std::uint64_t allocations = dataplane::thread_allocations() - allocated;
  const link::PortCounters& port = counters->port[0];
  if (port.forwarded != port.frames || port.frames < messages)
    throw std::runtime_error("not every message was forwarded");
  return {stretches.median(), allocations};
}

double run_making(const MessageMaker& maker, unsigned burst, std::uint64_t messages) {
  MessageSource source{.maker = maker, .left = messages};
  std::array<rte_mbuf*, kMaxBurst> frames;
  const auto receive_all = [&] {
    Stretches stretches(messages);
    for (std::uint64_t received = 0; received < messages;) {
      stretches.before(burst);
      const unsigned n = rte_eth_rx_burst(0, 0, frames.data(), static_cast<std::uint16_t>(burst));
      rte_eth_tx_burst(0, 0, frames.data(), static_cast<std::uint16_t>(n));
      received += n;
    }
    return stretches.median();
  };
  double made = 0;
  {
    const ReceiveCallback callback(source);
    made = receive_all();
  }
  return made - receive_all();
}

}  // namespace sluice::perf
