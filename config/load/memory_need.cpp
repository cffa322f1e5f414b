#include "config/load/memory_need.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "config/buffer_room.hpp"
#include "config/os/device.hpp"
#include "config/port_devices.hpp"
#include "config/ring_sizes.hpp"
#include "sluice/cpu/memory.hpp"

namespace sluice::config {
namespace {

constexpr std::uint64_t kMebibyte = 1 << 20;
constexpr std::uint32_t kHeadroom = 128;  // RTE_PKTMBUF_HEADROOM
// struct rte_mbuf, the mempool's object header, and the buffer's share of the mempool's ring.
constexpr std::uint64_t kMbufOverheadBytes = 128 + 2 * cpu::kDpdkLineBytes;
// DPDK's own structures, and the small rings that ring_bytes() omits (92 KiB for each worker).
constexpr std::uint64_t kDpdkBytes = 32 * kMebibyte;

constexpr std::uint64_t next_multiple(std::uint64_t value, std::uint64_t step) noexcept {
  return (value + step - 1) / step * step;
}

std::uint64_t bytes_per_mbuf(const Config& config) {
  return mbuf_data_room(config) + kMbufOverheadBytes;
}

std::uint64_t descriptor_count(const Port& port, const std::string& text, std::uint64_t workers) {
  std::uint64_t queues = port.queue_count() + workers;
  std::uint64_t per_queue = port.descriptors;
  if (const auto device = parse_device(text); device && !device->is_pci()) {
    const SoftwareDriver& driver = *device->driver;
    if (driver.is_local || (driver.name == "net_af_packet" && !device->argument("qpairs")))
      queues = 2;
    if (const std::uint64_t limit = driver.max_descriptors; limit != 0)
      per_queue = std::min(per_queue, limit);
  }
  return queues * per_queue;
}

std::uint64_t ring_bytes(const Config& config) {
  const std::uint64_t workers = config.dataplane.workers.size();
  const std::uint64_t per_worker =
      (kToHostRing + kToHoldRing + kToControlRing + kReleaseRing + kTransmitRing) * sizeof(void*) +
      kTraceRing * 576ULL + beats_ring(config) * 64ULL;
  return workers * per_worker + workers * workers * 2 * kWorkerRing * sizeof(void*);
}

}  // namespace

std::uint64_t padded_bytes(std::uint64_t mbuf_bytes, std::uint64_t page_bytes) noexcept {
  // Without huge pages, DPDK may assume 4 KiB whatever the kernel's page size is.
  const std::uint64_t in_4_kib = next_multiple(mbuf_bytes, 4096);
  const std::uint64_t pages = next_multiple(mbuf_bytes, page_bytes);
  const std::uint64_t buffers = pages / mbuf_bytes;
  return std::max(in_4_kib, (pages + buffers - 1) / buffers);
}

std::uint32_t mbuf_data_room(const Config& config) {
  std::uint32_t mtu = 0;
  for (const Port& port : config.ports)
    mtu = std::max(mtu, port.mtu);
  return buffer_room(mtu) + kHeadroom;
}

MemoryNeed memory_need(const Config& config) {
  // rte_hash takes 45 to 58 bytes with lines of 64 bytes. Each bucket of eight routes is a line.
  constexpr std::uint64_t kBytesPerRoute = 56 + cpu::kDpdkLineBytes / 4;
  constexpr std::uint64_t kBytesPerAdjacency = 64 + 16;
  constexpr std::uint64_t kBytesPerGroup = 16;
  // The bonding driver gives each member a small buffer for each transmit descriptor.
  constexpr std::uint64_t kLacpBufferBytes = 256 + kMbufOverheadBytes;
  constexpr std::uint64_t kPoolRingBytes = 16;  // per buffer; the ring's size is a power of two
  const Dataplane& dataplane = config.dataplane;
  const std::uint64_t workers = dataplane.workers.size();
  const std::uint64_t mbuf = bytes_per_mbuf(config);
  MemoryNeed need;
  need.queued_mbufs = (workers + 1) * kMempoolCache * 3 / 2 + workers * kToHostRing;
  need.mbuf_bytes = dataplane.mbufs * mbuf;
  need.padding_bytes =
      dataplane.mbufs * (padded_bytes(mbuf, cpu::page_bytes()) + kPoolRingBytes - mbuf);
  need.table_bytes = dataplane.routes * kBytesPerRoute +
                     dataplane.adjacencies * kBytesPerAdjacency + dataplane.groups * kBytesPerGroup;
  need.other_bytes = ring_bytes(config) + kDpdkBytes;
  for (const Port& port : config.ports) {
    for (const std::string& device : devices_of(port))
      need.queued_mbufs += descriptor_count(port, device, workers);
    need.other_bytes += port.members.size() * port.descriptors * workers * kLacpBufferBytes;
  }
  return need;
}

void resolve_sizes(Config& config) {
  constexpr std::uint64_t kMemoryStepBytes = 256 * kMebibyte;
  const Dataplane base;
  Dataplane& dataplane = config.dataplane;
  const MemoryNeed need = memory_need(config);
  const std::uint64_t mbuf = bytes_per_mbuf(config);
  const std::uint64_t fixed = need.table_bytes + need.other_bytes;
  // A second route table exists while the hash key changes, and added ports need queues.
  const std::uint64_t with_margin = fixed + need.table_bytes + kDpdkBytes;

  std::uint64_t least = dataplane.mbufs;
  std::uint64_t wanted = least;
  if (dataplane.automatic.mbufs) {
    const std::uint64_t held = config.hold.total;
    const std::uint64_t in_use = need.queued_mbufs + held;
    // The spare buffers serve added ports, and the rings of workers that lack their own queues.
    const std::uint64_t spare =
        std::max<std::uint64_t>(need.queued_mbufs, dataplane.workers.size() * 2 * kWorkerRing);
    least = std::clamp<std::uint64_t>(std::max(in_use, 2 * held), base.mbufs, kMaxMbufs);
    wanted = std::clamp<std::uint64_t>(next_multiple(in_use + spare, base.mbufs), least, kMaxMbufs);
  }
  if (dataplane.automatic.memory_mb) {
    // Up to release 0.4, the base sizes were fixed defaults. A configuration that started with them
    // must not need more huge pages now.
    const std::uint64_t base_bytes = base.memory_mb * kMebibyte;
    const bool fits_base =
        (!dataplane.automatic.mbufs || least == base.mbufs) && fixed + least * mbuf <= base_bytes;
    const std::uint64_t bytes = next_multiple(with_margin + wanted * mbuf, kMemoryStepBytes);
    dataplane.memory_mb = static_cast<std::uint32_t>(
        (fits_base ? base_bytes : std::max(base_bytes, bytes)) / kMebibyte);
  }
  const std::uint64_t memory = dataplane.memory_mb * kMebibyte;
  const std::uint64_t room = (memory - std::min(memory, with_margin)) / mbuf;
  dataplane.mbufs = static_cast<std::uint32_t>(std::clamp(room, least, wanted));
}

std::string size_advice(const Config& config) {
  const Dataplane& dataplane = config.dataplane;
  const MemoryNeed need = memory_need(config);
  std::uint64_t mbufs = dataplane.mbufs;
  const bool lacks_mbufs = need.queued_mbufs + config.hold.total > mbufs;
  if (lacks_mbufs) {
    // By default, hold.total grows to a quarter of the new number of buffers.
    const auto held = std::min<std::uint64_t>(need.queued_mbufs / 3 + 1, kMaxDefaultHold);
    mbufs =
        next_multiple(need.queued_mbufs + std::max<std::uint64_t>(held, config.hold.total), 1024);
  }
  if (mbufs > kMaxMbufs) return "lower ports[].descriptors or ports[].rx-queues";
  const std::uint64_t memory = dataplane.memory_mb * kMebibyte;
  const std::uint64_t bytes = need.table_bytes + need.other_bytes + mbufs * bytes_per_mbuf(config);
  if (bytes <= memory || dataplane.automatic.memory_mb)
    return lacks_mbufs ? fmt::format("set dataplane.mbufs to {}, or to auto", mbufs) : "";
  // By default, the route table of a large fleet takes a seventh of any added memory.
  const auto memory_mb = next_multiple(bytes + (bytes - memory) / 5, 64 * kMebibyte) / kMebibyte;
  if (!lacks_mbufs) return fmt::format("set dataplane.memory-mb to {}, or to auto", memory_mb);
  return fmt::format("set dataplane.mbufs to {} and dataplane.memory-mb to {}, or both to auto",
                     mbufs, memory_mb);
}

}  // namespace sluice::config
