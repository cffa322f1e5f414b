#include "dataplane/table/image_table.hpp"

#include <cassert>

#include "sluice/cpu/vector.hpp"

namespace sluice::dataplane {

Result<std::unique_ptr<const ImageTable>> ImageTable::create(std::shared_ptr<LoadedImage> loaded,
                                                             std::span<const std::uint32_t> slots,
                                                             std::uint32_t number,
                                                             std::uint8_t sync_id, int numa_node) {
  assert(slots.size() == loaded->view.dictionary_size());
  auto changes = NodeArray<std::uint32_t>::create(slots.size() + 1, numa_node);
  if (!changes) return fail(std::move(changes.error()), "dictionary of a base segment");
  for (std::size_t i = 0; i < slots.size(); ++i) {
    const bool known = slots[i] != kNoIndex;
    const Action to(known ? ActionKind::kAdjacency : ActionKind::kUnreachable, known ? slots[i] : 0,
                    0, 0, 0);
    const Action stored(ActionKind::kAdjacency, static_cast<std::uint32_t>(i), 0, 0, 0);
    (*changes)[i + 1] = static_cast<std::uint32_t>(stored.bits() ^ to.bits());
  }
  std::unique_ptr<ImageTable> table(new ImageTable(std::move(loaded), std::move(*changes)));
  table->slots_.assign(slots.begin(), slots.end());
  table->number_ = number;
  table->sync_id_ = sync_id;
  return table;
}

// PhfView::pilot_index() for four keys at a time. What lies behind the last key gives
// some pilot, too.
void ImageTable::locate(const index::PhfView& phf, const Hashes& hashes, unsigned n,
                        Located& located) noexcept {
  using Four = cpu::Longs;
  const auto times = [](Four a, Four b) { return cpu::multiply_low_words(a, b); };
  const Four parts = Four{} + phf.geometry().parts;
  const Four buckets = Four{} + phf.geometry().buckets;
  for (std::size_t i = 0; i < n; i += 4) {
    const Four lo = __builtin_shufflevector(load<Four>(hashes.at + i),
                                            load<Four>(hashes.at + i + 2), 0, 2, 4, 6);
    const Four scaled = times(lo >> 32, parts);
    const Four x = scaled & UINT32_MAX;
    const Four cubic = times(times(x, x) >> 32, (x >> 1) + (1U << 31)) >> 32;
    const Four skewed = ((cubic << 8) - cubic + x) >> 8;
    store(&located.pilots[i], times(scaled >> 32, buckets) + (times(skewed, buckets) >> 32));
    asm("" : : : "memory");  // loading each index is cheaper than extracting it
    for (std::size_t k = i; k < i + 4; ++k)
      phf.prefetch_pilot(static_cast<std::uint32_t>(located.pilots[k]));
  }
}

void ImageTable::fetch(const Hashes& hashes, unsigned n, Located& located) const noexcept {
  const index::PhfView phf = function();  // in registers
  const std::uint8_t* records = view_.record(0);
#pragma GCC unroll 2
  for (std::size_t i = 0; i < n; ++i) {
    const std::size_t slot = phf.slot(hashes.at[i], static_cast<std::uint32_t>(located.pilots[i]));
    const std::uint8_t* record = records + slot * index::Record::kBytes;
    index::prefetch_record(record);
    located.records[i] = record;
  }
}

// Does not branch on whether a key was found, nor on the action: both depend on the traffic, so
// such branches would be unpredictable.
void ImageTable::read(const Hashes& hashes, unsigned n, const Located& located,
                      Action* out) const noexcept {
  const std::uint32_t* changes = &changes_[0];
#pragma GCC unroll 4
  for (std::size_t i = 0; i < n; ++i) {
    const std::uint8_t* record = located.records[i];
    const std::uint64_t mine = index::Record::matches(record, hashes.at[i]) ? 1 : 0;
    out[i] = translated(changes, index::Record::value(record) & -mine);
  }
}

}  // namespace sluice::dataplane
