// The rings between threads and processes deliver every element whole, and lose no wake-up.
#include <rte_ring.h>
#include <sys/eventfd.h>

#include <array>

#include "dataplane/worker/waker.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/capture_ring.hpp"
#include "sluice/link/ring.hpp"
#include "tests/ordering/checker.hpp"

namespace sluice::ordering {

using enum Operation;

constexpr std::uint32_t kSlots = 2;
constexpr const char* kLostWakeup = "the reader sleeps although the ring has an element";

// Passes enough numbers through a ring to reuse its slots.
template <class Ring>
class Delivery : public Protocol {
  static constexpr std::uint32_t kNumbers = 2 * kSlots;

  void writer() override {
    for (std::uint32_t number = 1; number <= kNumbers; ++number)
      while (!ring_.push(number))
        yield();
  }
  void reader() override {
    for (std::uint32_t number = 1; number <= kNumbers; ++number) {
      std::uint32_t got = 0;
      while (!ring_.pop(got))
        yield();
      require(got == number, "the reader gets a wrong element");
    }
  }

  Ring ring_;
};

// The reader prepares to sleep while the writer pushes an element.
template <class Ring>
class Wakeup : public Protocol {
  void writer() override { is_woken_ = ring_.push_and_wake(); }
  void reader() override { sleeps_ = ring_.may_sleep(); }
  void finish() override { require(is_woken_ || !sleeps_, kLostWakeup); }

  Ring ring_;
  bool is_woken_ = false;
  bool sleeps_ = false;
};

class LinkRing {
 public:
  bool push(std::uint32_t number) {
    bool ok = true;
    const bool is_pushed = producer_.push(&number, 1, ok) == 1;
    require(ok, "the producer finds the ring corrupt");
    return is_pushed;
  }
  bool pop(std::uint32_t& number) {
    bool ok = true;
    const bool is_popped = consumer_.pop(&number, 1, ok) == 1;
    require(ok, "the consumer finds the ring corrupt");
    return is_popped;
  }
  bool push_and_wake() { return push(1) && producer_.needs_wakeup(); }
  bool may_sleep() { return consumer_.prepare_wait(); }

 private:
  link::Ring<std::uint32_t, kSlots> ring_{};
  link::RingProducer<std::uint32_t, kSlots> producer_{ring_};
  link::RingConsumer<std::uint32_t, kSlots> consumer_{ring_};
};

TEST(LinkRingOrder, DeliversEveryElement) {
  using Checked = Delivery<LinkRing>;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("::commit", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("::available", kLoad, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("::release", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("::free_slots", kLoad, kRace));
}

TEST(LinkRingOrder, LosesNoWakeup) {
  using Checked = Wakeup<LinkRing>;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("::needs_wakeup", kFullFence, kLostWakeup));
  EXPECT_TRUE(fails_if_relaxed<Checked>("::prepare_wait", kFullFence, kLostWakeup));
}

class ProgramRing {
 public:
  bool push(std::uint32_t number) {
    if (!add(number)) return false;
    writer_.hand_over();
    return true;
  }
  bool pop(std::uint32_t& number) {
    const auto frame = reader_.next();
    require(!reader_.is_broken(), "the reader finds the ring broken");
    if (!frame) return false;
    number = load<std::uint32_t>(frame->data());
    reader_.release();
    return true;
  }
  bool push_and_wake() { return add(1) && writer_.hand_over(); }
  bool may_sleep() {
    reader_.set_signals(true);
    return !reader_.has_input();
  }

 private:
  using Place = agent::LocalRingPlace;
  static constexpr std::uint32_t kSlotBytes = Place::slot_bytes_for(sizeof(std::uint32_t));

  bool add(std::uint32_t number) {
    std::byte* frame = writer_.next();
    if (frame == nullptr) return false;
    store(frame, number);
    writer_.add(sizeof number);
    return true;
  }

  alignas(agent::LocalRing) std::array<std::byte, Place::bytes(kSlots, kSlotBytes)> memory_{};
  Place place_{memory_.data(), kSlots, kSlotBytes};
  agent::LocalWriter writer_{place_};
  agent::LocalReader reader_{place_};
};

TEST(LocalRingOrder, DeliversEveryFrame) {
  using Checked = Delivery<ProgramRing>;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("LocalWriter::hand_over", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("LocalReader::next", kLoad, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("LocalReader::release", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("LocalWriter::next", kLoad, kRace));
}

TEST(LocalRingOrder, LosesNoWakeup) {
  using Checked = Wakeup<ProgramRing>;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("LocalWriter::hand_over", kFullFence, kLostWakeup));
  EXPECT_TRUE(fails_if_relaxed<Checked>("LocalReader::set_signals", kFullFence, kLostWakeup));
}

// An rte_ring with the waker of its consumer, as between the dataplane's threads.
class WorkerRing {
 public:
  WorkerRing() { ::rte_ring_init(ring(), "checked", kSlots, RING_F_SP_ENQ | RING_F_SC_DEQ); }

  bool push(std::uint32_t number) {
    return ::rte_ring_sp_enqueue_elem(ring(), &number, sizeof number) == 0;
  }
  bool pop(std::uint32_t& number) {
    return ::rte_ring_sc_dequeue_elem(ring(), &number, sizeof number) == 0;
  }
  bool push_and_wake() {
    push(1);
    waker_.wake();
    eventfd_t count = 0;
    return ::eventfd_read(event_.get(), &count) == 0;
  }
  bool may_sleep() {
    waker_.prepare();
    std::uint32_t number = 0;
    return !pop(number);
  }

 private:
  rte_ring* ring() { return reinterpret_cast<rte_ring*>(memory_.data()); }

  alignas(rte_ring) std::array<std::byte, sizeof(rte_ring) + RTE_CACHE_LINE_SIZE> memory_{};
  UniqueFd event_{::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  dataplane::Waker waker_{event_.get()};
};

TEST(WorkerRingOrder, DeliversEveryElement) {
  using Checked = Delivery<WorkerRing>;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("WorkerRing::push", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("WorkerRing::pop", kLoad, kRace));
}

TEST(WorkerRingOrder, LosesNoWakeup) {
  using Checked = Wakeup<WorkerRing>;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("Waker::wake", kFullFence, kLostWakeup));
  EXPECT_TRUE(fails_if_relaxed<Checked>("Waker::prepare", kFullFence, kLostWakeup));
}

// The ring is full at the start, so the writer's record replaces the first one.
class FullCapture : public Protocol {
 public:
  FullCapture() {
    std::memset(memory(), 0, sizeof(link::CaptureRingHeader));
    static const std::array<char, link::kMaxSnapBytes> kFrame{};
    writer_.push(kSmall, kFrame.data());
    for (std::size_t left = kCapacity - kSmall.ring_bytes(); left != 0; ++records_) {
      const std::size_t bytes = std::min<std::size_t>(left, 1 << 16);
      writer_.push({.captured_bytes = static_cast<std::uint16_t>(bytes - sizeof kSmall)},
                   kFrame.data());
      left -= bytes;
    }
    writer_.publish();
  }

 private:
  static constexpr std::size_t kCapacity = link::kCaptureBufferBytes / kMaxWorkers;
  static constexpr link::CaptureRecord kSmall{.captured_bytes = 4};

  static char* memory() {
    alignas(link::CaptureRingHeader) static std::array<char, kCapacity + link::kCaptureRingOverhead>
        bytes;
    return bytes.data();
  }

  void writer() override {
    for (std::uint64_t dropped = 0;; ++dropped) {
      writer_.push(kSmall, "last");
      if (writer_.dropped() == dropped) break;
      yield();
    }
    writer_.publish();
  }
  void reader() override {
    reader_.refresh();
    for (unsigned i = 0; i < records_; ++i)
      reader_.pop();
    for (; reader_.empty(); reader_.refresh())
      yield();
    const std::string_view bytes = reader_.front_bytes();
    require(bytes.size() == 4 && bytes[0] == 'l', "the reader gets a wrong record");
  }

  link::CaptureRing writer_{memory(), 0, kMaxWorkers};
  link::CaptureRing reader_{memory(), 0, kMaxWorkers};
  unsigned records_ = 1;
};

TEST(CaptureRingOrder, DeliversEveryRecord) {
  EXPECT_EQ(fault_of<FullCapture>(), "");
  EXPECT_TRUE(fails_if_relaxed<FullCapture>("CaptureRing::publish", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<FullCapture>("CaptureRing::refresh", kLoad, kRace));
  EXPECT_TRUE(fails_if_relaxed<FullCapture>("CaptureRing::pop", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<FullCapture>("CaptureRing::push", kLoad, kRace));
}

}  // namespace sluice::ordering
