#include "controlplane/registry/endpoint_index.hpp"

#include <algorithm>
#include <bit>
#include <new>
#include <utility>

#include "sluice/cpu/prefetch.hpp"

namespace sluice::controlplane {

EndpointIndex::EndpointIndex(const SipKey& key) : hash_(key) {
  expect(0);
}

void EndpointIndex::expect(std::size_t leases) {
  const auto chains = static_cast<std::uint32_t>(
      std::bit_floor(std::clamp<std::size_t>(leases, kLeastChains, kMostChains)));
  if (links_.size() != 0 || chains == chains_) return;
  first_.reset(static_cast<std::uint32_t*>(std::calloc(chains, sizeof(std::uint32_t))));
  // lint: allow throw: as a container does when there is no memory
  if (first_ == nullptr) throw std::bad_alloc();
  chains_ = chains;
  if (chains > kLeastChains) prefer_huge_pages(first_.get(), chains * sizeof(std::uint32_t));
}

// A CBC-MAC of two blocks: the address, then the port.
std::uint32_t EndpointIndex::chain_of(const Endpoint& endpoint) const noexcept {
  Hash128 block = hash_.hasher(Id{endpoint.address.bytes});
  block.lo ^= endpoint.port;
  return static_cast<std::uint32_t>(hash_(std::bit_cast<Id>(block))) & (chains_ - 1);
}

void EndpointIndex::prefetch(const Endpoint& endpoint) const noexcept {
  prefetch_far(&first_[chain_of(endpoint)]);
}

void EndpointIndex::insert(std::uint32_t lease, const Endpoint& endpoint) {
  const std::uint32_t chain = chain_of(endpoint);
  links_.grow_to(std::size_t{lease} + 1);
  const std::uint32_t next = std::exchange(first_[chain], lease + 1) - 1;
  links_[lease] = {.next = next, .before = kFirst | chain};
  if (next != kNoIndex) links_[next].before = lease;
}

void EndpointIndex::erase(std::uint32_t lease) noexcept {
  if (lease >= links_.size() || links_[lease].before == kNoIndex) return;
  const Link link = std::exchange(links_[lease], {});
  if (link.next != kNoIndex) links_[link.next].before = link.before;
  if ((link.before & kFirst) != 0) {
    first_[link.before & ~kFirst] = link.next + 1;
  } else {
    links_[link.before].next = link.next;
  }
}

}  // namespace sluice::controlplane
