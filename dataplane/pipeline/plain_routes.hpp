// The routes and next hops of eight messages side by side (columns.hpp), as the vector path
// compares them with the messages' headers. Worker only.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/layout.hpp"
#include "dataplane/table/way_sets.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/route/action.hpp"
#include "sluice/route/adjacency.hpp"

namespace sluice::dataplane {

// Eight actions.
struct ActionWords {
  [[gnu::always_inline]] explicit ActionWords(const Action* actions) noexcept {
    constexpr cpu::Block kOrder = {word_of(0, 1, 2, 3), word_of(8, 9, 10, 11), word_of(4, 3, 6, 5),
                                   word_of(12, 11, 14, 13)};
    const auto four = [&](unsigned row) {
      return cpu::shuffle_bytes(
          cpu::join(load<cpu::Block>(actions + row), load<cpu::Block>(actions + row + 4)),
          cpu::join(kOrder, kOrder));
    };
    low = cpu::zip_low64(four(0), four(2));
    agent = cpu::zip_high64(four(0), four(2));
  }

  // Returns 0 for each action that leads to an adjacency.
  Words not_adjacency() const noexcept {
    return (low ^ static_cast<std::uint32_t>(ActionKind::kAdjacency)) & 15;
  }

  Words low;    // bits 0 to 31
  Words agent;  // UDP port and tenant, both in network byte order
};

// What determines whether eight adjacencies can be used, and for which messages.
class AdjacencyWords {
 public:
  static constexpr std::size_t kAt = 16;

  // As in AdjacencyTable::state() and port(), the content is loaded after the state, and the ways
  // are loaded after the port. The fences pair with the release stores of these two fields.
  [[gnu::always_inline]] explicit AdjacencyWords(const Adjacency* const* lines) noexcept
      : columns_(load_columns(lines, kAt)) {
    if constexpr (!cpu::kLoadsBlocksAtOnce) {
      // The words behind the state may have been read before it, so they are read again.
      const Words states = columns_.at[0];
      std::atomic_thread_fence(std::memory_order_acquire);
      columns_ = load_columns(lines, kAt);
      columns_.at[0] = states;
    }
    std::atomic_thread_fence(std::memory_order_acquire);
  }

  // Returns 0 for each adjacency that is up.
  Words not_up() const noexcept {
    return columns_.at[0] >> 24 ^ static_cast<std::uint32_t>(AdjacencyState::kUp);
  }
  static Words ipv4_on(std::uint32_t port) noexcept { return Words{} + (kIpv4 | port << 8); }
  // Returns 0 for each adjacency that is in use, in any state, on the port that was given to
  // ipv4_on(), and of the family that the mask `six` names.
  Words not_on(Words ipv4_on_port, Words six) const noexcept {
    const Words wanted = (six & (kIpv4 ^ kIpv6)) ^ ipv4_on_port;
    return equal(columns_.at[0] >> 24, 0) | ((columns_.at[1] ^ wanted) & 0xffff);
  }
  // The same where adjacencies may have several ways; `behind` is WaySets::behind() of the port.
  Words not_on(const WaySets::Numbers& behind, Words six) const noexcept {
    const auto* words = reinterpret_cast<const std::atomic<std::uint32_t>*>(behind.data());
    const Words bits = cpu::shuffle_words(cpu::load_relaxed<Words>(words), port() >> 5);
    return equal(columns_.at[0] >> 24, 0) | (~shift_right(bits, port() & 31) & 1) |
           ((columns_.at[1] ^ (six & (kIpv4 ^ kIpv6)) ^ kIpv4) & 0xff);
  }
  // Takes the ports, and the lengths of the Ethernet headers, from the columns of eight ways.
  void leave_by(const Columns& ways) noexcept {
    columns_.at[0] = choose(Words{} + 0x00ff0000U, ways.at[0], columns_.at[0]);
    columns_.at[1] = choose(Words{} + 0x0000ff00U, ways.at[1], columns_.at[1]);
  }
  // The Ethernet header is shorter than 32 bytes even for an adjacency that is being changed.
  Layouts layouts() const noexcept {
    return {columns_.at[0] >> 16 & 31, equal(columns_.at[1] & 0xff, kIpv6)};
  }
  Words port() const noexcept { return byte_at<1>(columns_.at[1]); }
  Words router_port() const noexcept { return columns_.at[1] >> 16; }
  Words mtu() const noexcept { return columns_.at[2] & 0xffff; }
  Words address_sum() const noexcept { return columns_.at[2] >> 16; }

 private:
  static constexpr auto kIpv4 = static_cast<std::uint32_t>(Family::kIpv4);
  static constexpr auto kIpv6 = static_cast<std::uint32_t>(Family::kIpv6);
  static_assert(offsetof(Adjacency, l2_bytes) == kAt + 2 && offsetof(Adjacency, state) == kAt + 3 &&
                offsetof(Adjacency, family) == kAt + 4 && offsetof(Adjacency, port) == kAt + 5 &&
                offsetof(Adjacency, router_port) == kAt + 6 &&
                offsetof(Adjacency, mtu) == kAt + 8 &&
                offsetof(Adjacency, address_sum) == kAt + 10);

  Columns columns_;
};

}  // namespace sluice::dataplane
