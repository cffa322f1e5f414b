// The route image as workers see it: the loaded image, and the slot of the adjacency table for each
// position of its dictionary. Immutable; to change the slots, the manager thread makes a new
// object. Needs no EAL.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/table/image_load.hpp"
#include "dataplane/table/node_array.hpp"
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
  Action find(const Hash128& hash) const noexcept { return translated(view_.find(hash)); }
  bool contains(const Hash128& hash) const noexcept { return view_.find(hash) != 0; }

  // Looks up a burst of at most index::kMaxPhfBurst keys in three passes: locate() prefetches the
  // pilots, fetch() prefetches the records, and read() reads them one by one. Do other work between
  // the passes while the memory loads.
  void locate(const Hash128* hashes, unsigned n, std::uint32_t* at) const noexcept {
    view_.function().locate(hashes, n, at);
  }
  void fetch(const Hash128* hashes, unsigned n, std::uint32_t* at) const noexcept {
    view_.function().slots(hashes, at, n, [&](unsigned i, std::uint32_t slot) {
      at[i] = slot;
      view_.prefetch(slot);
    });
  }
  // Does not branch on whether the key was found, nor on the action: both depend on the traffic, so
  // such branches would be unpredictable.
  Action read(std::uint32_t at, const Hash128& hash) const noexcept {
    const std::uint8_t* record = view_.record(at);
    const std::uint64_t mine = -static_cast<std::uint64_t>(index::Record::matches(record, hash));
    return translated(index::Record::value(record) & mine);
  }

  // The functions below are for the manager thread.
  const std::shared_ptr<LoadedImage>& loaded() const noexcept { return loaded_; }
  std::span<const std::uint32_t> slots() const noexcept { return slots_; }
  std::uint32_t number() const noexcept { return number_; }
  std::uint8_t sync_id() const noexcept { return sync_id_; }

 private:
  ImageTable(std::shared_ptr<LoadedImage> loaded, NodeArray<std::uint32_t> low_bits)
      : view_(loaded->view), low_bits_(std::move(low_bits)), loaded_(std::move(loaded)) {}

  // Replaces the position in the dictionary by the slot of the adjacency. Kind and index are the
  // low 24 bits of an action. The loader has checked that the index of an adjacency is in the
  // dictionary, and that any other index is 0, which is always in the array.
  Action translated(std::uint64_t action) const noexcept {
    const Action stored = Action::from_bits(action);
    const std::uint64_t adjacency =
        -static_cast<std::uint64_t>(stored.kind() == ActionKind::kAdjacency) & kLowBits;
    return Action::from_bits((action & ~adjacency) | (low_bits_[stored.index()] & adjacency));
  }
  static constexpr std::uint64_t kLowBits = 0xffffff;

  index::RouteImageView view_;
  NodeArray<std::uint32_t> low_bits_;  // kind and slot by dictionary position; never empty
  // The members below are used only by the manager thread.
  std::shared_ptr<LoadedImage> loaded_;
  std::vector<std::uint32_t> slots_;
  std::uint32_t number_ = 0;
  std::uint8_t sync_id_ = 0;
};

}  // namespace sluice::dataplane
