// Loading a segment from a file: everything that can be wrong with it, and its memory.
#include "dataplane/table/image_load.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <functional>
#include <random>
#include <vector>

#include "dataplane/table/image_table.hpp"
#include "tests/support/image_file.hpp"
#include "tests/unit/dataplane/table/ids.hpp"

namespace sluice::dataplane::image_load_test {
namespace {

using link::ObjectRefusal;
using testing::id_of;
using testing::ImageEntry;
using testing::ImageFile;

constexpr HashKey kKey{{9, 8, 7}};
constexpr std::uint32_t kHosts = 5;

Action action_of(std::uint64_t number) {
  return {ActionKind::kAdjacency, static_cast<std::uint32_t>(number % kHosts),
          static_cast<std::uint16_t>(7000 + number % 1000), static_cast<std::uint16_t>(number % 7),
          0};
}

ImageFile file_of(std::uint64_t routes) {
  std::vector<ImageEntry> all;
  for (std::uint64_t i = 0; i < routes; ++i)
    all.push_back({id_of(i), action_of(i)});
  return ImageFile(kKey, all, kHosts, 1);
}

std::expected<LoadedImage, LoadFailure> load_from(const ImageFile& file,
                                                  const link::ObjectId& expected) {
  const std::atomic<bool> cancel{false};
  const int descriptor = file.open();
  auto loaded = load_image(descriptor, expected, -1, cancel);
  ::close(descriptor);
  return loaded;
}
std::expected<LoadedImage, LoadFailure> load_from(const ImageFile& file) {
  return load_from(file, file.id());
}

TEST(ImageLoad, SoundFilesOfAnySizeAreTaken) {
  for (const std::uint64_t routes : {0, 1, 2, 100, 20'000}) {
    const ImageFile file = file_of(routes);
    const auto loaded = load_from(file);
    ASSERT_TRUE(loaded) << routes << ": " << loaded.error().what;
    EXPECT_EQ(loaded->view.entries(), routes);
    EXPECT_EQ(loaded->id(), file.id());
    EXPECT_TRUE(loaded->matches_key(IdHasher::create(kKey)));
    EXPECT_FALSE(loaded->matches_key(IdHasher::create(HashKey{{9, 8, 6}})));
    const IdHasher hasher = IdHasher::create(kKey);
    for (std::uint64_t i = 0; i < routes; ++i)
      ASSERT_EQ(loaded->view.find(hasher(id_of(i))), action_of(i).bits()) << i;
    for (std::uint64_t i = routes; i < routes + 5000; ++i)
      ASSERT_EQ(loaded->view.find(hasher(id_of(i))), 0U) << i;
  }
}

struct Spoil {
  const char* what;
  std::function<void(ImageFile&)> change;
  ObjectRefusal reason;
};

TEST(ImageLoad, WrongFilesAreRefusedWithTheReason) {
  const ImageFile good = file_of(1000);
  const auto record = [](ImageFile& file, std::uint64_t action) {
    const IdHasher hasher = IdHasher::create(kKey);
    const auto view = *index::RouteImageView::validate(file.bytes);
    const Hash128 hash = hasher(id_of(3));
    index::Record::put(const_cast<std::uint8_t*>(view.record(view.function().slot(hash))), hash,
                       action);
    file.seal();
  };
  const std::vector<Spoil> rows = {
      {"empty", [](ImageFile& f) { f.bytes.clear(); }, ObjectRefusal::kForeign},
      {"header cut", [](ImageFile& f) { f.bytes.resize(1000); }, ObjectRefusal::kTruncated},
      {"cut by a byte", [](ImageFile& f) { f.bytes.pop_back(); }, ObjectRefusal::kTruncated},
      {"cut in the records", [](ImageFile& f) { f.bytes.resize(f.header().records_offset + 100); },
       ObjectRefusal::kTruncated},
      {"longer", [](ImageFile& f) { f.bytes.push_back(0); }, ObjectRefusal::kDamaged},
      {"magic", [](ImageFile& f) { f.bytes[0] ^= 1; }, ObjectRefusal::kForeign},
      {"version",
       [](ImageFile& f) {
         auto header = f.header();
         header.version = 2;
         f.set_header(header);
         f.seal();
       },
       ObjectRefusal::kForeign},
      {"header bit", [](ImageFile& f) { f.bytes[300] ^= 4; }, ObjectRefusal::kDamaged},
      {"pilot bit", [](ImageFile& f) { f.bytes[f.header().pilots_offset] ^= 4; },
       ObjectRefusal::kDamaged},
      {"record bit", [](ImageFile& f) { f.bytes[f.header().records_offset + 9] ^= 1; },
       ObjectRefusal::kDamaged},
      {"checksum bit", [](ImageFile& f) { f.bytes[f.header().checksums_offset] ^= 1; },
       ObjectRefusal::kDamaged},
      {"geometry",
       [](ImageFile& f) {
         auto header = f.header();
         header.slots = 0;
         f.set_header(header);
         f.seal();
       },
       ObjectRefusal::kDamaged},
      {"offset",
       [](ImageFile& f) {
         auto header = f.header();
         header.records_offset += 4096;
         f.set_header(header);
         f.seal();
       },
       ObjectRefusal::kDamaged},
      {"group in a record",
       [&](ImageFile& f) { record(f, Action(ActionKind::kGroup, 0, 0, 0, 0).bits()); },
       ObjectRefusal::kDamaged},
      {"deletion mark in a record",
       [&](ImageFile& f) { record(f, Action(ActionKind::kDeleted, 0, 0, 0, 0).bits()); },
       ObjectRefusal::kDamaged},
      {"index beyond the dictionary",
       [&](ImageFile& f) { record(f, Action(ActionKind::kAdjacency, kHosts, 1, 0, 0).bits()); },
       ObjectRefusal::kDamaged},
      {"one entry less", [&](ImageFile& f) { record(f, 0); }, ObjectRefusal::kDamaged},
  };
  for (const Spoil& row : rows) {
    ImageFile file = good;
    row.change(file);
    const auto loaded = load_from(file, good.id());
    ASSERT_FALSE(loaded) << row.what;
    EXPECT_EQ(loaded.error().reason, row.reason) << row.what << ": " << loaded.error().what;
    EXPECT_FALSE(loaded.error().what.empty()) << row.what;
  }
}

// A file with any single bit flipped is refused.
TEST(ImageLoad, NoFlippedBitIsEverTaken) {
  const ImageFile good = file_of(300);
  std::mt19937 random(4711);
  for (int i = 0; i < 400; ++i) {
    ImageFile file = good;
    const std::size_t byte = random() % file.bytes.size();
    file.bytes[byte] ^= static_cast<std::uint8_t>(1U << random() % 8);
    ASSERT_FALSE(load_from(file, good.id())) << "byte " << byte;
  }
}

TEST(ImageLoad, AnotherSegmentThanOfferedIsRefused) {
  const ImageFile file = file_of(10);
  link::ObjectId other = file.id();
  other[3] ^= 1;
  const auto loaded = load_from(file, other);
  ASSERT_FALSE(loaded);
  EXPECT_EQ(loaded.error().reason, ObjectRefusal::kOtherSegment);
}

TEST(ImageLoad, WhatIsNoFileIsRefused) {
  const std::atomic<bool> cancel{false};
  int ends[2];
  ASSERT_EQ(::pipe2(ends, O_CLOEXEC), 0);
  const auto loaded = load_image(ends[0], {}, -1, cancel);
  ASSERT_FALSE(loaded);
  EXPECT_EQ(loaded.error().reason, ObjectRefusal::kUnreadable);
  ::close(ends[0]);
  ::close(ends[1]);
  const int unreadable = ::open("/dev/null", O_WRONLY | O_CLOEXEC);
  EXPECT_EQ(load_image(unreadable, {}, -1, cancel).error().reason, ObjectRefusal::kUnreadable);
  ::close(unreadable);
}

// A sparse file can have any length; no memory is allocated for it.
TEST(ImageLoad, AHugeEmptyFileCostsNothing) {
  const ImageFile good = file_of(10);
  const std::atomic<bool> cancel{false};
  const int file = good.open();
  ASSERT_EQ(::ftruncate(file, std::int64_t{1} << 40), 0);
  EXPECT_EQ(load_image(file, good.id(), -1, cancel).error().reason, ObjectRefusal::kDamaged);
  ::close(file);
}

TEST(ImageLoad, GivesUpWhenToldTo) {
  const std::atomic<bool> cancel{true};
  const ImageFile file = file_of(1000);
  const int descriptor = file.open();
  EXPECT_EQ(load_image(descriptor, file.id(), -1, cancel).error().reason,
            ObjectRefusal::kSuperseded);
  ::close(descriptor);
}

TEST(ImageMemory, IsZeroAndGoesBackInSteps) {
  auto memory = ImageMemory::create(20'000'001, -1);
  ASSERT_TRUE(memory) << memory.error().message();
  EXPECT_EQ(memory->bytes().size(), 20'000'001U);
  EXPECT_GE(memory->mapped_bytes(), 20'000'001U);
  for (const std::size_t at : {std::size_t{0}, std::size_t{20'000'000}}) {
    EXPECT_EQ(memory->bytes()[at], 0);
    memory->bytes()[at] = 1;
  }
  int steps = 1;
  while (!memory->release_some())
    ++steps;
  EXPECT_EQ(steps, 3);
  EXPECT_EQ(memory->mapped_bytes(), 0U);
  EXPECT_TRUE(memory->release_some()) << "nothing is left";
}

TEST(ImageMemory, MoreThanThereIsIsRefused) {
  const auto memory = ImageMemory::create(std::size_t{1} << 44, -1);
  ASSERT_FALSE(memory);
  EXPECT_EQ(memory.error().code(), ErrorCode::kExhausted);
}

class ImageTableTest : public ::testing::Test {
 protected:
  std::unique_ptr<const ImageTable> table(const ImageFile& file, std::vector<std::uint32_t> slots) {
    auto loaded = std::make_shared<LoadedImage>(std::move(*load_from(file)));
    return std::move(*ImageTable::create(std::move(loaded), slots, 1, 1, -1));
  }
  IdHasher hasher_ = IdHasher::create(kKey);
};

TEST_F(ImageTableTest, TranslatesPositionsToSlots) {
  const auto image = table(file_of(1000), {10, 11, kNoIndex, 13, 0xfffff});
  for (std::uint64_t i = 0; i < 1000; ++i) {
    const Action said = image->find(hasher_(id_of(i)));
    const Action stored = action_of(i);
    const std::uint32_t slot = image->slots()[i % kHosts];
    EXPECT_EQ(said.kind(), slot == kNoIndex ? ActionKind::kUnreachable : ActionKind::kAdjacency);
    EXPECT_EQ(said.index(), slot == kNoIndex ? 0 : slot);
    EXPECT_EQ(said.udp_port(), stored.udp_port());
    EXPECT_EQ(said.tenant(), stored.tenant());
    EXPECT_EQ(said.sync_id(), 0);
  }
  EXPECT_EQ(image->find(hasher_(id_of(1000))).kind(), ActionKind::kNone);
}

// Routes to nowhere or to this router need no dictionary.
TEST_F(ImageTableTest, OtherKindsAreNotTranslated) {
  const std::vector<ImageEntry> routes = {{id_of(1), Action(ActionKind::kUnreachable, 0, 0, 3, 0)},
                                          {id_of(2), Action(ActionKind::kLocal, 0, 0, 4, 0)}};
  const auto image = table(ImageFile(kKey, routes, 0, 1), {});
  EXPECT_EQ(image->find(hasher_(id_of(1))), routes[0].action);
  EXPECT_EQ(image->find(hasher_(id_of(2))), routes[1].action);
}

TEST_F(ImageTableTest, BurstsSayWhatSingleLookUpsSay) {
  const auto image = table(file_of(3000), {1, 2, 3, 4, 5});
  for (unsigned n = 1; n <= index::kMaxPhfBurst; ++n) {
    ImageTable::Hashes hashes;
    for (unsigned i = 0; i < n; ++i)
      hashes.at[i] = hasher_(id_of(n * 97 + i * 31));
    ImageTable::Located located;
    std::vector<Action> found(n);
    ImageTable::locate(image->function(), hashes, n, located);
    image->fetch(hashes, n, located);
    image->read(hashes, n, located, found.data());
    for (unsigned i = 0; i < n; ++i)
      ASSERT_EQ(found[i], image->find(hashes.at[i])) << n << " " << i;
  }
}

TEST_F(ImageTableTest, BurstsFindThePilotsOfImagesOfAnySize) {
  std::mt19937_64 random(1);
  const auto up_to = [&](std::uint32_t most) {
    return static_cast<std::uint32_t>(random() % most + 1);
  };
  const std::uint8_t never_read = 0;
  for (int round = 0; round < 1000; ++round) {
    const std::uint32_t buckets = up_to(index::kMaxPhfSlotsPerPart);
    const index::PhfView phf({up_to(index::kMaxPhfParts), buckets, buckets}, &never_read,
                             &never_read);
    ImageTable::Hashes hashes;
    for (Hash128& hash : hashes.at)
      hash = {random(), random()};
    hashes.at[0].lo = UINT64_MAX;
    ImageTable::Located located;
    ImageTable::locate(phf, hashes, index::kMaxPhfBurst, located);
    for (unsigned i = 0; i < index::kMaxPhfBurst; ++i)
      ASSERT_EQ(located.pilots[i], phf.pilot_index(hashes.at[i])) << round << " " << i;
  }
}

}  // namespace
}  // namespace sluice::dataplane::image_load_test
