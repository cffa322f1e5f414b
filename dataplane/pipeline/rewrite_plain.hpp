// Rewrites the headers of eight plain messages at once, from any layout to any other. The envelope
// stays where it is, and the frame begins earlier or later. The result is the same as that of
// rewrite() in rewrite.hpp, byte for byte; a fuzzer checks this. Pure; any thread.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/layout.hpp"
#include "dataplane/pipeline/match_plain.hpp"
#include "dataplane/pipeline/rewrite.hpp"
#include "sluice/base/cacheline.hpp"

namespace sluice::dataplane {

// The vector stages write to all eight rows. A row that must stay as it is points here instead.
class NoFrame {
 public:
  std::uint8_t* envelope() noexcept { return bytes_.data() + kBefore; }

 private:
  static constexpr std::size_t kBefore = 96;  // more than any headers
  alignas(kCacheLineBytes) std::array<std::uint8_t, 2 * kCacheLineBytes> bytes_{};
};

// How eight messages leave.
struct Departures {
  const Adjacency* const* adjacencies;
  const Adjacency* const* ways;  // have the Ethernet headers; may be the same
  Layouts layouts;
  Words address_sum;  // of the adjacencies
  Words ports;        // both UDP ports, in the order of memory
};

// Returns the UDP lengths with the new checksums (RFC 1624), for messages whose hop limit is
// lowered by one. A checksum of 0, which means that there is none, remains 0.
[[gnu::always_inline]] inline Words with_updated_checksums(const Origins& from,
                                                           const Departures& to) noexcept {
  constexpr std::uint32_t kZero = 32 * 0xffff;  // in one's complement; above each sum of new words
  const Words checksum = from.length_and_checksum >> 16;
  // The sum is above 0, so the result is never 0.
  const Words updated = fold_to_last(checksum + from.address_sum + add_halves(from.ports) +
                                     (kZero + 1) - to.address_sum - add_halves(to.ports));
  return join_halves(from.length_and_checksum, updated & ~equal(checksum, 0));
}

// The new IP headers of eight messages. Identification becomes 0, with the flag "don't fragment".
class Ipv4Headers {
 public:
  [[gnu::always_inline]] Ipv4Headers(const Origins& from, const Departures& to) noexcept
      : starts_(columns(from, to)) {}

  [[gnu::always_inline]] void write(unsigned row, std::uint8_t* envelope,
                                    const Adjacency& line) const noexcept {
    const cpu::Block addresses =
        cpu::zip_low32(load<cpu::Block>(&line.source), load<cpu::Block>(&line.destination));
    starts_.write(row, envelope + kIpv4At);
    store(envelope + kIpv4At + offsetof(Ipv4Header, source), load<std::uint64_t>(&addresses));
  }

 private:
  [[gnu::always_inline]] static Columns columns(const Origins& from,
                                                const Departures& to) noexcept {
    constexpr std::uint32_t kFragment = std::uint32_t{Big16(kDontFragment).raw()} << 16;
    constexpr std::uint32_t kTtlAndProtocol = kTimeToLive | kIpProtocolUdp << 8;
    const Words total = big16<0>(from.length_and_checksum) + std::uint32_t{sizeof(Ipv4Header)};
    const Words first = to_last_big16(total) | from.service | 0x45;
    const Words sum = to.address_sum + add_halves(first) + ((kFragment >> 16) + kTtlAndProtocol);
    const Words third = join_halves(Words{} + kTtlAndProtocol, ~fold_to_last(sum));
    return {{first, Words{} + kFragment, third, third}};  // the last is overwritten by an address
  }

  RowBytes starts_;
};

// The flow label becomes 0.
class Ipv6Headers {
 public:
  [[gnu::always_inline]] explicit Ipv6Headers(const Origins& from) noexcept
      : starts_(columns(from)) {}

  [[gnu::always_inline]] void write(unsigned row, std::uint8_t* envelope,
                                    const Adjacency& line) const noexcept {
    static_assert(offsetof(Adjacency, destination) == offsetof(Adjacency, source) + 16);
    const auto addresses =
        load<Words>(reinterpret_cast<const std::uint8_t*>(&line) + offsetof(Adjacency, source));
    starts_.write(row, envelope + kIpv6At);
    store(envelope + kIpv6At + offsetof(Ipv6Header, source), addresses);
  }

 private:
  [[gnu::always_inline]] static Columns columns(const Origins& from) noexcept {
    const Words first = from.service >> 12 | (from.service & 0x0f00) << 4 | 0x60;
    const Words second =
        join_halves(from.length_and_checksum, Words{} + word_of(0, 0, kIpProtocolUdp, kTimeToLive));
    return {{first, second, first, second}};  // half of this is overwritten by the addresses
  }

  RowBytes starts_;
};

// Gives the messages in `rows` a checksum, which IPv6 requires. This reads their payloads.
inline void add_checksums(std::uint8_t* const* envelopes, unsigned rows,
                          Words address_sum) noexcept {
  for (; rows != 0; rows &= rows - 1) {
    const int row = std::countr_zero(rows);
    std::uint8_t* udp = envelopes[row] + kUdpAt;
    store(udp + offsetof(UdpHeader, checksum),
          udp_checksum(load<UdpHeader>(udp), envelopes[row], address_sum[row]));
  }
}

// Rewrites the messages that have a bit in `ready`; their buffers must have room for the new
// headers. Goes row by row, so that each pointer is loaded once.
[[gnu::always_inline]] inline void rewrite_plain(std::uint8_t* const* all, unsigned ready,
                                                 const Origins& from, const Departures& to,
                                                 NoFrame& nowhere) noexcept {
  Rows some;
  if (ready != kAllRows) [[unlikely]]
    some = only_rows(all, ready, nowhere.envelope());
  std::uint8_t* const* envelopes = ready == kAllRows ? all : some.data();
  const auto starts =
      in_memory<std::int32_t>(-(to.layouts.bytes + std::uint32_t{sizeof(UdpHeader)}));
  const RowBytes udp(
      Columns{{to.ports, with_updated_checksums(from, to), from.first, from.second - 1}});
  const auto write_all = [&](const auto& write_ip) __attribute__((always_inline)) {
#pragma GCC unroll 8
    for (unsigned row = 0; row < kRows; ++row) {
      std::uint8_t* envelope = envelopes[row];
      const Adjacency* line = to.adjacencies[row];
      // 32 bytes, whatever the length of the Ethernet header; the IP header overwrites the excess.
      store(envelope + starts[row], load<Words>(to.ways[row]));
      write_ip(row, envelope, *line);
      udp.write(row, envelope + kUdpAt);
    }
  };
  const auto of_family = [](const auto& headers) {
    return [&](unsigned row, std::uint8_t* envelope, const Adjacency& line) {
      headers.write(row, envelope, line);
    };
  };
  const unsigned six = ready & to.layouts.six_rows;
  if (six == 0) return write_all(of_family(Ipv4Headers(from, to)));
  const Ipv6Headers ipv6(from);
  if (six == ready) {
    write_all(of_family(ipv6));
  } else {
    const Ipv4Headers ipv4(from, to);
    const Rows fours = only_rows(all, ready & ~six, nowhere.envelope());
    const Rows sixes = only_rows(all, six, nowhere.envelope());
    write_all([&](unsigned row, std::uint8_t*, const Adjacency& line) {
      ipv4.write(row, fours[row], line);
      ipv6.write(row, sixes[row], line);
    });
  }
  const unsigned without = rows_of_zeros(from.length_and_checksum >> 16) & six;
  if (without != 0) [[unlikely]]
    add_checksums(all, without, to.address_sum);
}

}  // namespace sluice::dataplane
