// Two workers that forward messages do not write to the same cache line: neither by sharing an
// object, nor because two of their own objects are neighbours in memory. Compares all memory of the
// process before and after each worker's turn. Sanitizers have memory of their own, which is in the
// way.
#ifndef SLUICE_SANITIZED

#include <fcntl.h>
#include <gtest/gtest.h>
#include <rte_lcore.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <fstream>
#include <iterator>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "sluice/base/cacheline.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"
#include "tests/golden/row.hpp"

namespace sluice::golden {
namespace {

constexpr std::size_t kPage = 4096;
constexpr unsigned kBursts = 50;
constexpr unsigned kBurst = 32;

// A copy of all writable pages that have memory, except those of the stack. Between the constructor
// and the end of changed(), only the caller changes any of them.
class MemoryCopy {
 public:
  MemoryCopy() {
    lines_.reserve(1 << 20);  // not touched yet, and so not copied
    find_pages();
    const std::size_t bytes = pages_.size() * kPage;
    copies_ = static_cast<char*>(
        ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
    for (std::size_t i = 0; i < pages_.size(); ++i)
      std::memcpy(copies_ + i * kPage, pages_[i], kPage);
  }
  ~MemoryCopy() { ::munmap(copies_, pages_.size() * kPage); }
  MemoryCopy(const MemoryCopy&) = delete;
  MemoryCopy& operator=(const MemoryCopy&) = delete;

  std::vector<const char*> changed() {
    for (std::size_t i = 0; i < pages_.size(); ++i) {
      for (std::size_t at = 0; at < kPage; at += kCacheLineBytes) {
        const char* line = pages_[i] + at;
        if (std::memcmp(line, copies_ + i * kPage + at, kCacheLineBytes) != 0)
          lines_.push_back(line);
      }
    }
    return std::move(lines_);
  }

 private:
  void find_pages() {
    std::ifstream maps("/proc/self/maps");
    std::stringstream text;
    text << maps.rdbuf();
    pages_.reserve(1 << 20);
    const int present = ::open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
    for (std::string line; std::getline(text, line);) {
      std::istringstream words(line);
      std::uintptr_t begin = 0;
      std::uintptr_t end = 0;
      char dash = 0;
      std::string access;
      words >> std::hex >> begin >> dash >> end >> access;
      if (!access.starts_with("rw") || line.find("[stack]") != std::string::npos) continue;
      for (std::uintptr_t page = begin; page < end; page += kPage) {
        std::uint64_t entry = 0;
        const auto offset = static_cast<off_t>(page / kPage * sizeof entry);
        if (::pread(present, &entry, sizeof entry, offset) == sizeof entry && entry >> 63 != 0)
          pages_.push_back(reinterpret_cast<const char*>(page));
      }
    }
    ::close(present);
  }

  std::vector<const char*> pages_;
  std::vector<const char*> lines_;
  char* copies_ = nullptr;
};

// A worker's pipeline. All its messages go to one agent, on a port that no other worker sends to:
// in a router, each worker has transmit queues of its own.
class OneWorker {
 public:
  OneWorker(World& world, std::uint16_t number, link::WorkerCounters& counters, const Host& to)
      : lcore_(number + 1U), to_(to) {
    dataplane::PipelineConfig config{.worker = number,
                                     .workers = 2,
                                     .tsc_hz = cpu::cycles_per_second(),
                                     .ports = &World::ports(),
                                     .tables = &world.tables(),
                                     .mempool = World::pool(),
                                     .counters = &counters};
    config.egress[to.port].tx_queue = 0;
    pipeline_ = std::move(*dataplane::Pipeline::create(config));
    pipeline_->set_clock(cpu::cycles(), kNowNs);
  }
  ~OneWorker() { pipeline_->stop(); }

  // Forwards some bursts, and returns the lines that this has changed.
  std::vector<const char*> forward(World& world) {
    const unsigned before = RTE_PER_LCORE(_lcore_id);
    RTE_PER_LCORE(_lcore_id) = lcore_;  // for the buffers' cache
    std::array<rte_mbuf*, kBurst> frames;
    const Bytes message = build(World::message(kSender, World::agent_id(to_)));
    std::vector<const char*> lines;
    for (unsigned i = 0; i < kBursts; ++i) {
      for (rte_mbuf*& frame : frames)
        frame = world.make(0, message);
      if (i + 1 < kBursts) {
        pipeline_->receive(0, frames.data(), kBurst, cpu::cycles());
      } else {
        MemoryCopy before_it;
        pipeline_->receive(0, frames.data(), kBurst, cpu::cycles());
        lines = before_it.changed();
      }
      world.outputs();
    }
    RTE_PER_LCORE(_lcore_id) = before;
    return lines;
  }

 private:
  unsigned lcore_;
  Host to_;
  std::unique_ptr<dataplane::Pipeline> pipeline_;
};

TEST(SharedLines, TwoWorkersWriteToNone) {
  constexpr Host kOther{2, Family::kIpv4, 1};
  World world;
  for (const Host& host : {kSender, kReceiver, kOther})
    world.add_agent(host);
  const auto counters = std::make_unique<std::array<link::WorkerCounters, 2>>();
  OneWorker first(world, 0, (*counters)[0], kReceiver);
  OneWorker second(world, 1, (*counters)[1], kOther);
  const auto by_first = first.forward(world);
  const auto by_second = second.forward(world);
  // At least the messages themselves and the counters.
  EXPECT_GT(by_first.size(), kBurst);
  EXPECT_GT(by_second.size(), kBurst);
  std::vector<const char*> by_both;
  std::ranges::set_intersection(by_first, by_second, std::back_inserter(by_both));
  EXPECT_TRUE(by_both.empty()) << by_both.size() << " lines, such as "
                               << static_cast<const void*>(by_both.front());
}

}  // namespace
}  // namespace sluice::golden

#endif
