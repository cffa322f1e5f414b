#include "dataplane/table/routes.hpp"

#include <bit>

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
  image_->locate(hashes, n, lookup.records.data());
  std::uint64_t recent = 0;
  for (unsigned i = 0; i < n; ++i)
    recent |= std::uint64_t{filter_ == nullptr || filter_->may_have(hashes[i])} << i;
  unsigned count = 0;
  for (; recent != 0; recent &= recent - 1, ++count) {
    const int i = std::countr_zero(recent);
    lookup.recent[count] = static_cast<std::uint8_t>(i);
    lookup.signatures[count] = hashes[i].signature();
  }
  lookup.recent_count = count;
  if (count != 0) delta_->prefetch(lookup.signatures.data(), count, lookup.in_delta);
}

void Routes::advance(unsigned n, Lookup& lookup) const noexcept {
  if (image_ != nullptr) image_->fetch(lookup.hashes.at, n, lookup.records.data());
  const unsigned count = image_ == nullptr ? n : lookup.recent_count;
  if (count != 0) delta_->locate(lookup.signatures.data(), count, lookup.in_delta);
}

void Routes::finish(const Id* ids, unsigned n, const Lookup& lookup, Action* out) const noexcept {
  if (image_ == nullptr)
    return delta_->read(ids, lookup.signatures.data(), n, lookup.in_delta, out);
  for (unsigned i = 0; i < n; ++i)
    out[i] = image_->read(lookup.records[i], lookup.hashes.at[i]);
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
