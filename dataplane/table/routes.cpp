#include "dataplane/table/routes.hpp"

#include "sluice/base/scratch.hpp"

namespace sluice::dataplane {

// With an image, the pilots load while the filter is asked. Ids that are in the delta are looked up
// in the image, too: the delta is small, and a branch on its content could not be predicted.
void Routes::begin(const Id* ids, unsigned n, Lookup& lookup) const noexcept {
  if (image_ == nullptr) {
    hasher().burst32(ids, lookup.signatures.data(), n);
    return delta_->prefetch(lookup.signatures.data(), n, lookup.in_delta);
  }
  const Hash128* hashes = lookup.hashes.at;
  hasher().burst(ids, lookup.hashes.at, n);
  ImageTable::locate(image_->function(), lookup.hashes, n, lookup.in_image);
  const DeltaFilter::View filter = filter_ == nullptr ? DeltaFilter::View{} : filter_->view();
  std::size_t recent = 0;
#pragma GCC unroll 4
  for (std::size_t i = 0; i < n; ++i) {
    lookup.recent[recent] = static_cast<std::uint8_t>(i);
    recent += filter.may_have(hashes[i]) ? 1 : 0;
  }
  for (std::size_t k = 0; k < recent; ++k)
    lookup.signatures[k] = hashes[lookup.recent[k]].signature();
  const auto count = static_cast<unsigned>(recent);
  lookup.recent_count = count;
  if (count != 0) delta_->prefetch(lookup.signatures.data(), count, lookup.in_delta);
}

void Routes::advance(unsigned n, Lookup& lookup) const noexcept {
  if (image_ != nullptr) image_->fetch(lookup.hashes, n, lookup.in_image);
  const unsigned count = image_ == nullptr ? n : lookup.recent_count;
  if (count != 0) delta_->locate(lookup.signatures.data(), count, lookup.in_delta);
}

void Routes::finish(const Id* ids, unsigned n, const Lookup& lookup, Action* out) const noexcept {
  if (image_ == nullptr)
    return delta_->read(ids, lookup.signatures.data(), n, lookup.in_delta, out);
  image_->read(lookup.hashes, n, lookup.in_image, out);
  const unsigned count = lookup.recent_count;
  if (count == 0) return;
  Scratch<Id, kMaxBurst> some;
  Scratch<Action, kMaxBurst> found;
  for (unsigned k = 0; k < count; ++k)
    some.at[k] = ids[lookup.recent[k]];
  delta_->read(some.at, lookup.signatures.data(), count, lookup.in_delta, found.at);
  for (unsigned k = 0; k < count; ++k) {
    Action& action = out[lookup.recent[k]];
    action = found.at[k].bits() != 0 ? found.at[k] : action;
  }
}

}  // namespace sluice::dataplane
