// Checks the properties of the frame fuzz target (tests/fuzz/frame_fuzz.cpp) with its seeds, every
// truncation of them, and many random changes, so that they are tested in every build, not only in
// those with libFuzzer.
#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <random>
#include <vector>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

#include "tests/support/rounds.hpp"
#include "tests/support/source_tree.hpp"

namespace {

using Bytes = std::vector<std::uint8_t>;

std::vector<Bytes> seeds() {
  std::vector<Bytes> all;
  const auto folder = sluice::test::source_path("tests/fuzz/corpus/frame");
  for (const auto& entry : std::filesystem::directory_iterator(folder)) {
    std::ifstream file(entry.path(), std::ios::binary);
    all.emplace_back(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
  }
  return all;
}

void run(const Bytes& input) {
  LLVMFuzzerTestOneInput(input.data(), input.size());
}

TEST(FrameProperties, SeedsAndTheirTruncations) {
  const auto all = seeds();
  ASSERT_GE(all.size(), 10u);
  for (const Bytes& seed : all) {
    for (std::size_t n = 0; n <= seed.size(); ++n)
      run(Bytes(seed.begin(), seed.begin() + static_cast<std::ptrdiff_t>(n)));
  }
}

TEST(FrameProperties, EveryByteChanged) {
  for (const Bytes& seed : seeds()) {
    for (std::size_t at = 0; at < seed.size(); ++at) {
      Bytes changed = seed;
      for (unsigned value = 0; value < 256; value += sluice::test::kSanitized ? 5 : 1) {
        changed[at] = static_cast<std::uint8_t>(value);
        run(changed);
      }
    }
  }
}

TEST(FrameProperties, RandomChanges) {
  const auto all = seeds();
  std::mt19937_64 random(20240607);
  for (unsigned i = 0; i < sluice::test::rounds(200'000U); ++i) {
    Bytes changed = all[random() % all.size()];
    for (std::uint64_t n = random() % 6; n > 0; --n)
      changed[random() % changed.size()] = static_cast<std::uint8_t>(random());
    if (random() % 8 == 0) changed.resize(random() % 300);
    run(changed);
  }
}

}  // namespace
