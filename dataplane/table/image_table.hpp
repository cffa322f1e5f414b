// The route image as workers see it: the loaded image, and the slot of the adjacency table for each
// position of its dictionary. Immutable; to change the slots, the manager thread makes a new
// object. Needs no EAL.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/table/image_load.hpp"
#include "dataplane/table/node_array.hpp"
#include "sluice/base/scratch.hpp"
#include "sluice/route/action.hpp"

namespace sluice::dataplane {

class ImageTable {
 public:
  // `slots` has one element per position of the dictionary; kNoIndex: the destination cannot be
  // reached. `number` and `sync_id` are chosen by the control plane. Fails with kExhausted.
  static Result<std::unique_ptr<const ImageTable>> create(std::shared_ptr<LoadedImage> loaded,
                                                          std::span<const std::uint32_t> slots,
                                                          std::uint32_t number,
                                                          std::uint8_t sync_id, int numa_node);

  // For readers. Returns the action in the image, with the index of the adjacency table and without
  // a sync id; the kind is kNone if the image does not have the key. A key that is not in the image
  // is mistaken for another one with probability 2^-40.
  Action find(const Hash128& hash) const noexcept {
    return translated(&changes_[0], view_.find(hash));
  }
  bool contains(const Hash128& hash) const noexcept { return view_.find(hash) != 0; }

  // What the passes of a burst's look-up pass on to the next.
  struct Located {
    std::array<std::uint64_t, index::kMaxPhfBurst> pilots;  // their indexes
    std::array<const std::uint8_t*, index::kMaxPhfBurst> records;
  };
  using Hashes = Scratch<Hash128, index::kMaxPhfBurst>;
  // Looks up n keys in three passes: locate() prefetches the pilots of function(), fetch()
  // prefetches the records, and read() reads them. Do other work between the passes while the
  // memory loads.
  static void locate(const index::PhfView& phf, const Hashes& hashes, unsigned n,
                     Located& located) noexcept;
  void fetch(const Hashes& hashes, unsigned n, Located& located) const noexcept;
  void read(const Hashes& hashes, unsigned n, const Located& located, Action* out) const noexcept;
  const index::PhfView& function() const noexcept { return view_.function(); }

  // The functions below are for the manager thread.
  const std::shared_ptr<LoadedImage>& loaded() const noexcept { return loaded_; }
  std::span<const std::uint32_t> slots() const noexcept { return slots_; }
  std::uint32_t number() const noexcept { return number_; }
  std::uint8_t sync_id() const noexcept { return sync_id_; }

 private:
  ImageTable(std::shared_ptr<LoadedImage> loaded, NodeArray<std::uint32_t> changes)
      : view_(loaded->view), changes_(std::move(changes)), loaded_(std::move(loaded)) {}

  // Replaces the position in the dictionary by the slot of the adjacency, without a branch. The
  // loader has checked that the index of an adjacency is in the dictionary, that any other index is
  // 0, and that no other kind has the bit of kAdjacency; this bit carries into the index.
  static Action translated(const std::uint32_t* changes, std::uint64_t action) noexcept {
    constexpr std::uint64_t kKind = std::to_underlying(ActionKind::kAdjacency);
    constexpr std::uint64_t kOne = Action(ActionKind::kNone, 1, 0, 0, 0).bits();
    constexpr std::uint64_t kMask = (kMaxAdjacencies - 1) * kOne | kKind;
    return Action::from_bits(action ^ changes[((action & kMask) + kOne - kKind) / kOne]);
  }

  index::RouteImageView view_;
  // The bits of kind and index that change: none, then those for each position of the dictionary.
  NodeArray<std::uint32_t> changes_;
  // The members below are used only by the manager thread.
  std::shared_ptr<LoadedImage> loaded_;
  std::vector<std::uint32_t> slots_;
  std::uint32_t number_ = 0;
  std::uint8_t sync_id_ = 0;
};

}  // namespace sluice::dataplane
