// The delta and the route image as one published object. A worker loads one pointer per burst, and
// so sees a delta and an image that belong together. Entries that are the same in the image are
// removed from the delta, but only after every worker sees that image. Entries in the delta take
// precedence. Immutable; made by Tables, read by workers. The delta itself changes meanwhile, as
// described in route_table.hpp.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/table/delta_filter.hpp"
#include "dataplane/table/image_table.hpp"
#include "dataplane/table/route_table.hpp"

namespace sluice::dataplane {

class Routes {
 public:
  static constexpr unsigned kMaxBurst = RouteTable::kMaxBurst;
  static_assert(kMaxBurst <= index::kMaxPhfBurst);

  // `image` is null if there is none. `filter` contains all ids of the delta; null if there is no
  // filter (yet).
  Routes(const RouteTable& delta, const ImageTable* image, const DeltaFilter* filter) noexcept
      : delta_(&delta), image_(image), filter_(filter) {}

  // A look-up of a burst between begin() and finish().
  struct Lookup {
    ImageTable::Hashes hashes;  // only with an image
    ImageTable::Located in_image;
    // The ids that the delta may contain: their signatures and, with an image, their positions.
    std::array<std::uint32_t, kMaxBurst> signatures;
    std::array<std::uint8_t, kMaxBurst> recent;
    unsigned recent_count;
    HashReader::Located in_delta;
  };

  // For readers. out[i] has kind kNone or kDeleted if there is no route for ids[i]; n is 1 to
  // kMaxBurst.
  void lookup_burst(const Id* ids, unsigned n, Action* out) const noexcept {
    if (image_ == nullptr) return delta_->lookup_burst(ids, n, out);
    Lookup lookup;
    begin(ids, n, lookup);
    advance(n, lookup);
    finish(ids, n, lookup, out);
  }
  // The same in three steps, for the same ids. Do other work between them while the memory loads.
  void begin(const Id* ids, unsigned n, Lookup& lookup) const noexcept;
  void advance(unsigned n, Lookup& lookup) const noexcept;
  void finish(const Id* ids, unsigned n, const Lookup& lookup, Action* out) const noexcept;

  const IdHasher& hasher() const noexcept { return delta_->hasher(); }
  Action find(const Id& id) const noexcept {
    const Action recent = delta_->find(id);
    if (recent.kind() != ActionKind::kNone || image_ == nullptr) return recent;
    return image_->find(delta_->hasher()(id));
  }

  const DeltaFilter* filter() const noexcept { return filter_; }

 private:
  const RouteTable* delta_;
  const ImageTable* image_;
  const DeltaFilter* filter_;
};

}  // namespace sluice::dataplane
