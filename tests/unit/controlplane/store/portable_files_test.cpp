// The same input gives the same bytes on every architecture, so that routers of different kinds can
// read each other's stores, backups and route images. The checksums were taken on x86-64.
#include <algorithm>
#include <fstream>
#include <iterator>
#include <vector>

#include "controlplane/routing/image/image_builder.hpp"
#include "controlplane/store/key_hash.hpp"
#include "sluice/hash/crc32c.hpp"
#include "sluice/hash/siphash.hpp"
#include "tests/unit/controlplane/store/real_directory.hpp"

namespace sluice::controlplane::store {
namespace {

class PortableFiles : public RealDirectory {
 protected:
  static constexpr HashKey kKey = {{0xf1, 2, 3, 4, 5, 6, 7, 0x88, 9, 10, 11, 12, 13, 14, 15, 0xff}};
  static constexpr std::uint32_t kEntries = 5000;

  // Has bytes above 127, which would show a dependency on the sign of char.
  static std::string name(std::uint32_t number) { return fmt::format("grüße/{}", number); }
  static Id id(std::uint32_t number) {
    Id made{};
    sluice::store(made.bytes.data(), number * 0x9e3779b97f4a7c15U);
    return made;
  }
  // Not CRC-32C, which cannot see the content of a part that ends with its own checksum.
  static std::uint64_t digest(const std::filesystem::path& file) {
    std::ifstream in(file, std::ios::binary);
    const std::string content(std::istreambuf_iterator<char>(in), {});
    return siphash24(SipKey{1, 2}, bytes_of(content));
  }
};

TEST_F(PortableFiles, HashesOfKeysAreTheSame) {
  const KeyHasher hasher(kKey, IdPasses::kOne);
  EXPECT_EQ(hasher(0, 0, id(1).bytes).lo, 0x21743ad8d7ae6f6aU);
  EXPECT_EQ(hasher(3, 0x8102, id(1).bytes).lo, 0x126158b47879807bU);
  EXPECT_EQ(hasher(3, 0x8102, bytes_of(name(1))).lo, 0x1ad6389525f2f2f5U);
  EXPECT_EQ(crc32c(bytes_of(std::string(10'001, '\xe9'))), 0x50b13cdaU);
}

TEST_F(PortableFiles, SegmentsOfABackupAreTheSame) {
  auto opened = Index::open(*fs_, {.directory = directory_ + "/store",
                                   .tables = {{1, Kind::kNumber, "numbers"},
                                              {2, Kind::kRecord, "records"},
                                              {3, Kind::kSet, "sets"}},
                                   .key = kKey,
                                   .lanes = 2});
  ASSERT_TRUE(opened) << opened.error().message();
  index_ = *std::move(opened);
  WriteBatch batch;
  for (std::uint32_t i = 0; i < kEntries; ++i) {
    batch.put(1, 0, id(i).bytes, i);
    batch.put(2, 0x8102, bytes_of(name(i)), id(i).bytes);
    batch.set_add(3, 1, bytes_of(name(i % 50)), id(i).bytes);
  }
  ASSERT_TRUE(index_->write(batch));
  ASSERT_TRUE(index_->maintenance().compact({}));
  ASSERT_TRUE(index_->maintenance().backup(directory_ + "/backup", {}));
  // The manifest and the log contain the store's random id.
  std::vector<std::uint64_t> segments;
  for (const auto& file : std::filesystem::directory_iterator(directory_ + "/backup"))
    if (file.path().filename().string().starts_with("seg-")) segments.push_back(digest(file));
  std::ranges::sort(segments);
  EXPECT_EQ(segments, (std::vector<std::uint64_t>{0x32f281c412a92e20U, 0x4fca0622a5d265aeU,
                                                  0x50655537986b8e2dU, 0x68d6e47f1d02f9a7U}));
  for (std::uint32_t i = 0; i < kEntries; i += 97)
    EXPECT_EQ(index_->number(1, 0, id(i).bytes).value(), i);
}

TEST_F(PortableFiles, RouteImagesAreTheSame) {
  ImageBuilder builder({.key = kKey, .id = {1}});
  const std::uint32_t position = builder.position({.port = 1, .family = 4}).value();
  for (std::uint32_t i = 0; i < kEntries; ++i)
    ASSERT_TRUE(builder.add(id(i), Action(ActionKind::kAdjacency, position, 7, 0x8102, 0)));
  Pace pace;
  ASSERT_TRUE(builder.finish(*fs_, directory_ + "/image", pace));
  EXPECT_EQ(digest(directory_ + "/image"), 0x11bb1b6259bd3ff4U);
}

}  // namespace
}  // namespace sluice::controlplane::store
