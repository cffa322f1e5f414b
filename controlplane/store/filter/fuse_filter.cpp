#include "controlplane/store/filter/fuse_filter.hpp"

#include <algorithm>
#include <cmath>

namespace sluice::controlplane::store {

namespace {

constexpr unsigned kSeeds = 256;

}  // namespace

// Returns the sizes for three places per key from section 3.3 of arXiv 2201.01174. With them,
// peeling succeeds with the first or second seed.
FuseGeometry fuse_geometry(std::uint32_t parts, std::uint64_t largest_part) noexcept {
  const double keys = std::max(2.0, static_cast<double>(largest_part));
  const double log2_window = std::floor(std::log(keys) / std::log(3.33) + 2.25);
  const auto window =
      std::min(kMaxFuseWindowBytes, 1U << static_cast<unsigned>(std::min(log2_window, 18.0)));
  const double factor = std::max(1.125, 0.875 + 0.25 * std::log(1e6) / std::log(keys));
  const auto windows = static_cast<std::int64_t>(std::ceil(keys * factor / window)) - 2;
  return {.parts = parts,
          .window_bytes = window,
          .windows = static_cast<std::uint32_t>(std::max<std::int64_t>(windows, 1))};
}

FuseBuilder::FuseBuilder(const FuseGeometry& geometry)
    : geometry_(geometry), counts_(geometry.part_bytes()), xors_(geometry.part_bytes()) {}

Result<std::uint8_t> FuseBuilder::build(std::span<const Hash128> keys,
                                        std::span<std::uint8_t> out) {
  if (out.size() != geometry_.part_bytes() || keys.size() > UINT32_MAX) {
    return fail(ErrorCode::kInvalidArgument,
                "cannot build a store file's lookup filter: the output buffer has the wrong size, "
                "or there are too many keys",
                ErrorSource::kStore);
  }
  unsigned seed = 0;
  while (!peel(keys, static_cast<std::uint8_t>(seed))) {
    if (++seed == kSeeds) {
      return fail(ErrorCode::kInternal,
                  "cannot build a store file's lookup filter: no hash seed works for its keys",
                  ErrorSource::kStore);
    }
  }
  // Sets the bytes in the reverse order of peeling, so that the other two bytes of a key are final
  // when its own byte is set.
  std::ranges::fill(out, std::uint8_t{0});
  for (auto peeled = order_.rbegin(); peeled != order_.rend(); ++peeled) {
    const FusePlaces places =
        FuseFilterView::places_of(keys[peeled->key], static_cast<std::uint8_t>(seed), geometry_);
    std::uint8_t byte = places.fingerprint;
    for (const std::uint32_t at : places.at)
      byte ^= out[at];
    out[places.at[peeled->which]] ^= byte;
  }
  return static_cast<std::uint8_t>(seed);
}

// Repeatedly removes a key that is the only one in one of its places. Returns true if no key is
// left.
bool FuseBuilder::peel(std::span<const Hash128> keys, std::uint8_t seed) {
  std::ranges::fill(counts_, 0U);
  std::ranges::fill(xors_, 0U);
  order_.clear();
  alone_.clear();
  for (std::uint32_t key = 0; key < keys.size(); ++key) {
    for (const std::uint32_t at : FuseFilterView::places_of(keys[key], seed, geometry_).at) {
      ++counts_[at];
      xors_[at] ^= key;
    }
  }
  for (std::uint32_t at = 0; at < counts_.size(); ++at)
    if (counts_[at] == 1) alone_.push_back(at);
  while (!alone_.empty()) {
    const std::uint32_t at = alone_.back();
    alone_.pop_back();
    if (counts_[at] != 1) continue;  // its key was removed through another place
    const std::uint32_t key = xors_[at];
    const FusePlaces places = FuseFilterView::places_of(keys[key], seed, geometry_);
    Peeled peeled{key, 0};
    for (std::uint8_t which = 0; which < 3; ++which) {
      const std::uint32_t place = places.at[which];
      if (place == at) peeled.which = which;
      xors_[place] ^= key;
      if (--counts_[place] == 1) alone_.push_back(place);
    }
    order_.push_back(peeled);
  }
  return order_.size() == keys.size();
}

}  // namespace sluice::controlplane::store
