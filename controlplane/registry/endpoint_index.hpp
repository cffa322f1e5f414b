// Finds the leases of the agents that have registered from an endpoint: a hash table whose chains
// are linked in both directions, so that a lease leaves it at once even if a million agents share
// a socket. The table never grows, so no change takes long. One thread. 8 bytes per lease, and up
// to 4 MiB or 4 bytes for each lease that is expected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>

#include "controlplane/registry/chunked_array.hpp"
#include "controlplane/registry/id_index.hpp"
#include "sluice/route/limits.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::controlplane {

class EndpointIndex {
 public:
  // Agents choose their ports, so the hash must be keyed.
  explicit EndpointIndex(const SipKey& key);

  // Makes the table fit this many leases, so that chains are short. Does nothing once it has had a
  // lease.
  void expect(std::size_t leases);
  void prefetch(const Endpoint& endpoint) const noexcept;

  // Puts the lease first in the chain of this endpoint. It must be in no chain.
  void insert(std::uint32_t lease, const Endpoint& endpoint);
  // Does nothing if the lease is in no chain.
  void erase(std::uint32_t lease) noexcept;
  // Returns the next lease in the chain, or kNoIndex. It may belong to another endpoint.
  std::uint32_t next(std::uint32_t lease) const noexcept { return links_[lease].next; }
  std::size_t memory_bytes() const noexcept { return links_.memory_bytes(); }

 private:
  static constexpr std::uint32_t kLeastChains = 1U << 20;
  static constexpr std::uint32_t kMostChains = 1U << 24;
  static constexpr std::uint32_t kFirst = 1U << 31;

  struct Link {
    std::uint32_t next = kNoIndex;
    std::uint32_t before = kNoIndex;  // a lease, or kFirst and the chain; kNoIndex: in no chain
  };
  struct Free {
    void operator()(std::uint32_t* memory) const noexcept { std::free(memory); }
  };

  std::uint32_t chain_of(const Endpoint& endpoint) const noexcept;

  AesIdHash hash_;
  std::uint32_t chains_ = 0;  // a power of two
  // The first lease of each chain plus 1, so that untouched memory means kNoIndex.
  std::unique_ptr<std::uint32_t[], Free> first_;
  ChunkedArray<Link> links_;  // by lease
};

}  // namespace sluice::controlplane
