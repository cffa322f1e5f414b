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
    const __m256i order = _mm256_setr_epi8(0, 1, 2, 3, 8, 9, 10, 11, 4, 3, 6, 5, 12, 11, 14, 13,  //
                                           0, 1, 2, 3, 8, 9, 10, 11, 4, 3, 6, 5, 12, 11, 14, 13);
    const auto four = [&](unsigned row) {
      return _mm256_shuffle_epi8(
          _mm256_set_m128i(load<__m128i>(actions + row + 4), load<__m128i>(actions + row)), order);
    };
    low = as_words(_mm256_unpacklo_epi64(four(0), four(2)));
    agent = as_words(_mm256_unpackhi_epi64(four(0), four(2)));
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

  // `columns` are those of eight adjacencies at kAt.
  explicit AdjacencyWords(const Columns& columns) noexcept : columns_(columns) {
    // As in AdjacencyTable::state(): the content is loaded after the state. The processor keeps
    // this order, and loads 16 aligned bytes at once.
    std::atomic_signal_fence(std::memory_order_acquire);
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
    const Words bits = as_words(
        _mm256_permutevar8x32_epi32(as_vector(load<Words>(&behind)), as_vector(port() >> 5)));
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
