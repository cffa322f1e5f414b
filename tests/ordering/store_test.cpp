// The store's readers take no lock. They see writes in order, and use no version that was freed.
#include <atomic>
#include <memory>

#include "controlplane/store/overlay/overlay.hpp"
#include "controlplane/store/read_generations.hpp"
#include "tests/ordering/checker.hpp"

namespace sluice::ordering {

using enum Operation;
namespace index = controlplane::store;

// Replaces an object as Versions::publish() does.
class ReplacedVersion : public Protocol {
  void writer() override {
    present_.store(&second_, std::memory_order_seq_cst);
    generations_.retire(std::move(first_));
    while (generations_.collect().empty())
      yield();
  }
  void reader() override {
    const auto guard = generations_.enter();
    require(*present_.load(std::memory_order_seq_cst) != 0, "a wrong version");
  }

  index::ReadGenerations generations_;
  std::shared_ptr<const int> first_ = std::make_unique<const int>(1);
  int second_ = 2;
  std::atomic<const int*> present_ = first_.get();
};

TEST(StoreOrder, AVersionOutlivesItsReaders) {
  EXPECT_EQ(fault_of<ReplacedVersion>(), "");
  EXPECT_TRUE(fails_if_relaxed<ReplacedVersion>("ReadGenerations::enter", kUpdate, kRace));
  EXPECT_TRUE(fails_if_relaxed<ReplacedVersion>("Guard::~Guard", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<ReplacedVersion>("ReadGenerations::collect", kLoad, kRace));
}

const index::KeyHasher& hasher() {
  static const index::KeyHasher kHasher({}, index::IdPasses::kTwo);
  return kHasher;
}

// The writer adds one number, and then changes another one.
class TwoNumbers : public Protocol {
 public:
  static constexpr const char* kReordered = "the reader sees the second write without the first";

  TwoNumbers() { put(kChanged, 1); }

 private:
  static constexpr Hash128 kAdded{1, 1};
  static constexpr Hash128 kChanged{UINT64_MAX / 2, UINT64_MAX / 2};

  void put(const Hash128& hash, std::uint64_t value) {
    overlay_.apply({.hash = hash, .sequence = ++sequence_, .inline_value = value}, hasher());
  }
  std::uint64_t get(const Hash128& hash) const {
    std::uint64_t value = 0;
    overlay_.find(hash, value);
    return value;
  }

  void writer() override {
    put(kAdded, 2);
    change();
  }
  void change() { put(kChanged, 2); }
  void reader() override {
    get(kAdded);
    if (get(kChanged) == 2) require(get(kAdded) == 2, kReordered);
  }

  index::Overlay overlay_{index::Form::kCompact, 0};
  std::uint64_t sequence_ = 0;
};

TEST(StoreOrder, ReadersSeeWritesInTheirOrder) {
  using Checked = TwoNumbers;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("Overlay::publish", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("Overlay::slot_of", kLoad, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("TwoNumbers::change", kStore, Checked::kReordered));
}

}  // namespace sluice::ordering
