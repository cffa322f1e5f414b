#include "tests/golden/bounded_nic.hpp"

#include <algorithm>
#include <cmath>
#include <span>

#include "sluice/cpu/cycles.hpp"

namespace sluice::golden {
namespace {

// Drivers and clocks are plain functions, so they need a way to the object.
BoundedNic* the_nic = nullptr;  // NOLINT(*-avoid-non-const-global-variables)

struct rte_eth_fp_ops& driver_of(std::uint16_t port) {
  return rte_eth_fp_ops[World::ports().port[port].dpdk_port];
}

std::uint16_t flow_before(const std::uint8_t* end) {
  return load<std::uint16_t>(end - sizeof(std::uint16_t));
}

}  // namespace

BoundedNic::BoundedNic(World& world, std::uint32_t ring_frames, std::uint64_t discard_ticks)
    : world_(world), ring_frames_(ring_frames), discard_ticks_(discard_ticks), now_(cpu::cycles()) {
  the_nic = this;
  for (std::uint16_t port = 0; port < kPorts; ++port) {
    struct rte_eth_fp_ops& driver = driver_of(port);
    drivers_[port] = driver;
    queue_data_[port] = &rings_[port];
    driver.rxq.data = &queue_data_[port];
    driver.rx_pkt_burst = receive;
    driver.tx_pkt_burst = transmit;
  }
}

BoundedNic::~BoundedNic() {
  for (std::uint16_t port = 0; port < kPorts; ++port)
    driver_of(port) = drivers_[port];
  the_nic = nullptr;
}

std::uint64_t BoundedNic::now() noexcept {
  return the_nic->now_;
}

Flow& BoundedNic::add(Bytes frame, double load, std::uint16_t port) {
  const auto index = static_cast<std::uint16_t>(flows_.size());
  store(frame.data() + frame.size() - sizeof index, index);
  flows_.push_back({.frame = std::move(frame), .port = port, .load = load});
  if (load != 0) schedule(index, now_);
  return flows_.back();
}

void BoundedNic::schedule(std::uint16_t flow, std::uint64_t after) {
  std::exponential_distribution<double> gap(flows_[flow].load / kForwardTicks);
  arrivals_.emplace(after + static_cast<std::uint64_t>(std::llround(gap(random_))), flow);
}

void BoundedNic::arrive(std::uint16_t flow) {
  ++flows_[flow].offered;
  auto& ring = rings_[flows_[flow].port];
  if (ring.size() < ring_frames_) {
    ring.push_back(flow);
  } else {
    ++flows_[flow].missed;
  }
}

void BoundedNic::catch_up() {
  while (!arrivals_.empty() && arrivals_.top().first <= now_) {
    const auto [time, flow] = arrivals_.top();
    arrivals_.pop();
    arrive(flow);
    schedule(flow, time);
  }
}

void BoundedNic::inject(const Flow& flow, unsigned frames) {
  catch_up();
  for (unsigned i = 0; i < frames; ++i)
    arrive(flow_before(flow.frame.data() + flow.frame.size()));
}

void BoundedNic::stop_flows() {
  catch_up();
  arrivals_ = {};
}

bool BoundedNic::is_empty() const {
  return std::ranges::all_of(rings_, [](const auto& ring) { return ring.empty(); });
}

void BoundedNic::collect() {
  for (const Output& output : world_.outputs())
    ++flows_.at(flow_before(output.bytes.data() + output.bytes.size())).arrived;
}

std::uint16_t BoundedNic::receive(void* ring, rte_mbuf** frames, std::uint16_t most) {
  constexpr std::uint16_t kVectorBurst = 32;
  the_nic->catch_up();
  auto& waiting = *static_cast<std::deque<std::uint16_t>*>(ring);
  std::uint16_t n = 0;
  for (; n < std::min(most, kVectorBurst) && !waiting.empty(); waiting.pop_front()) {
    const Flow& flow = the_nic->flows_[waiting.front()];
    frames[n++] = the_nic->world_.make(flow.port, flow.frame);
  }
  the_nic->now_ += n * the_nic->discard_ticks_;
  return n;
}

std::uint16_t BoundedNic::transmit(void* /*ring*/, rte_mbuf** frames, std::uint16_t n) {
  for (const rte_mbuf* frame : std::span(frames, n)) {
    const auto* end = rte_pktmbuf_mtod(frame, const std::uint8_t*) + frame->data_len;
    // The router's own replies have no payload, and belong to no flow.
    const bool is_reply = frame->data_len == sizeof(EthernetHeader) + sizeof(Ipv4Header) +
                                                 sizeof(UdpHeader) + kEnvelopeBytes;
    if (!is_reply) ++the_nic->flows_.at(flow_before(end)).arrived;
  }
  rte_pktmbuf_free_bulk(frames, n);
  if (the_nic->cold_ticks_ != 0 && the_nic->world_.missing_buffers() > 256)
    the_nic->now_ += n * the_nic->cold_ticks_;
  the_nic->now_ += n * (kForwardTicks - the_nic->discard_ticks_);
  return n;
}

}  // namespace sluice::golden
