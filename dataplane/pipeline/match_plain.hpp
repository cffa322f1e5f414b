// Recognises valid messages, eight at a time, in any layout and to any of the port's addresses.
// Those of type data without the trace flag are plain. parse() handles notices and every other
// frame, and gives the same verdict for these (a fuzzer compares them). Pure; any thread.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/layout.hpp"
#include "dataplane/pipeline/parse.hpp"
#include "dataplane/table/forwarding_state.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

// What the headers of plain frames on a port have in common, as words in the order of memory.
// Created when the forwarding state changes.
struct PlainPattern {
  PlainPattern() = default;  // no frame matches
  // `reception` has at most kMaxAcceptedAddresses addresses.
  explicit PlainPattern(const Reception& reception) noexcept
      : station(reception.mac, reception.vlan),
        message_port(std::uint32_t{Big16(reception.message_port).raw()} << 16) {
    for (const IpAddress& own : reception.local) {
      if (own.is_v4()) {
        ipv4[ipv4_count++] = own.v4_part().raw();
      } else {
        store(&ipv6[ipv6_count++], own.bytes);
      }
    }
  }

  Station station;
  std::uint32_t message_port = 0;  // in the last two bytes
  std::uint32_t ipv4_count = 0;
  std::uint32_t ipv6_count = 0;
  std::array<std::uint32_t, kMaxAcceptedAddresses> ipv4{};
  std::array<std::array<std::uint32_t, 4>, kMaxAcceptedAddresses> ipv6{};
};

// The headers of eight plain frames, as far as later stages need them, in one form for both
// families. Pass C writes from this copy, so whatever changes a plain message must update it.
struct Origins {
  // Reads the beginnings of the envelopes; match_plain() fills in the rest.
  [[gnu::always_inline]] void read(const std::uint8_t* const* envelopes) noexcept {
    static_assert(offsetof(Envelope, tenant) == 2 * sizeof(std::uint32_t));
    const Columns columns = load_columns(envelopes, 0);
    first = columns.at[0];
    second = columns.at[1];
    tenant = columns.at[2] << 16;
  }
  // Returns a bit for each envelope that has the flag.
  template <std::uint8_t kFlag>
  unsigned flagged() const noexcept {
    return rows_of(first << std::countl_zero(word_of(0, 0, kFlag, 0)));
  }

  Words first;   // of the envelope: version and length, type, flags, class and lifetime
  Words second;  // hop limit, reason, payload length
  Words tenant;  // in the last two bytes
  Words ports;   // of UDP
  Words length_and_checksum;
  Words padding;      // bytes of the frame behind its datagram
  Words address_sum;  // add_halves() of both addresses
  Words service;      // type of service or traffic class, in the second byte
  Columns source;     // as in an adjacency; of an IPv4 address, only the first word is set
};

struct PlainFrames {
  unsigned valid;  // bit per frame that is a message
  unsigned plain;  // bit per frame that is plain
};

// Returns a word for each row, which is 0 if `matches` finds one of `addresses` in it. Rows in
// which `ignored` has all bits set do not prolong the search.
template <class Address, class Matches>
[[gnu::always_inline]] inline Words not_among(std::span<const Address> addresses, Words ignored,
                                              const Matches& matches) noexcept {
  Words found = ignored;
  for (const Address& address : addresses) {
    found |= matches(address);
    if (rows_of(found) == kAllRows) break;
  }
  return ~found;
}

// The next two functions check the IP headers of one family. They return a word for each row, which
// is not 0 if a header of that family is wrong or for somebody else.
[[gnu::always_inline]] inline Words match_ipv4(const std::uint8_t* const* envelopes, Words six,
                                               Words source, Words destination, Words udp_bytes,
                                               const PlainPattern& port,
                                               Origins& origins) noexcept {
  const Columns ip = load_columns(envelopes, kIpv4At);
  const Words address_sum = add_halves(source) + add_halves(destination);
  const Words service = ip.at[0] & word_of(0, 0xff, 0, 0);
  origins.source.at[0] = source;
  origins.address_sum = address_sum;
  origins.service = service;

  Words wrong = (ip.at[0] ^ 0x45) & 0xff;  // options, too
  wrong |= big16<2>(ip.at[0]) ^ (udp_bytes + std::uint32_t{sizeof(Ipv4Header)});
  wrong |= ip.at[1] & word_of(0, 0, 0x3f, 0xff);  // fragments
  const Words sum = add_halves(ip.at[0]) + add_halves(ip.at[1]) + add_halves(ip.at[2]);
  wrong |= (join_halves(ip.at[2], fold_to_last(sum + address_sum)) ^
            word_of(0, kIpProtocolUdp, 0xff, 0xff)) &
           word_of(0, 0xff, 0xff, 0xff);
  return (wrong & ~six) | not_among(std::span(port.ipv4.data(), port.ipv4_count), six,
                                    [&](std::uint32_t own) { return equal(destination, own); });
}

// Keeps the origins of IPv4 frames.
[[gnu::always_inline]] inline Words match_ipv6(const std::uint8_t* const* envelopes, Words six,
                                               Words udp_length_and_checksum,
                                               const PlainPattern& port,
                                               Origins& origins) noexcept {
  constexpr std::ptrdiff_t kSource = kIpv6At + std::ptrdiff_t{offsetof(Ipv6Header, source)};
  constexpr std::ptrdiff_t kDestination =
      kIpv6At + std::ptrdiff_t{offsetof(Ipv6Header, destination)};
  const Columns ip = load_columns(envelopes, kIpv6At);
  Words wrong = (ip.at[0] ^ 0x60) & 0xf0;
  wrong |= (ip.at[1] ^ ((udp_length_and_checksum & 0xffff) | word_of(0, 0, kIpProtocolUdp, 0))) &
           word_of(0xff, 0xff, 0xff, 0);
  wrong |= equal(udp_length_and_checksum >> 16, 0);
  const Words service = (ip.at[0] & 0x000f) << 12 | (ip.at[0] & 0xf000) >> 4;
  origins.service = choose(six, service, origins.service);

  const Columns from = load_columns(envelopes, kSource);
  wrong |= equal(from.at[0] | from.at[1] | (from.at[2] ^ word_of(0, 0, 0xff, 0xff)), 0);  // IPv4
  origins.source = {
      {choose(six, from.at[0], origins.source.at[0]), from.at[1], from.at[2], from.at[3]}};
  const Columns to = load_columns(envelopes, kDestination);
  origins.address_sum = choose(six, add_halves(from) + add_halves(to), origins.address_sum);
  return (wrong & six) |
         not_among(std::span(port.ipv6.data(), port.ipv6_count), ~six, [&](const auto& own) {
           return equal((to.at[0] ^ own[0]) | (to.at[1] ^ own[1]) | (to.at[2] ^ own[2]) |
                            (to.at[3] ^ own[3]),
                        0);
         });
}

// Returns a word for each envelope, which is not 0 if the lifetime of its message has ended.
[[gnu::noinline]] inline Words expired_rows(const std::uint8_t* const* envelopes, Words lifetime,
                                            std::uint64_t now_ns) noexcept {
  Words ended{};
  for (unsigned row = 0; row < kRows; ++row) {
    const auto code = static_cast<std::uint8_t>(lifetime[row]);
    const auto timestamp = load<Big64>(envelopes[row] + offsetof(Envelope, timestamp_ns)).get();
    ended[row] = static_cast<std::uint32_t>(expired(code, timestamp, now_ns));
  }
  return ended;
}

// Checks everything behind the Ethernet headers of eight frames, which locate() and Origins::read()
// have looked at. `bytes` are the lengths of the frames. For each frame, collects all bits that
// must be zero in one word.
[[gnu::always_inline]] inline PlainFrames match_plain(const std::uint8_t* const* envelopes,
                                                      const Layouts& layouts, Words bytes,
                                                      const PlainPattern& port,
                                                      std::uint64_t now_ns,
                                                      Origins& origins) noexcept {
  const Words first = origins.first;
  const Words second = origins.second;
  const Words lifetime = first >> 24 & 31;
  Words wrong{};
  if (rows_of_zeros(lifetime) != kAllRows) wrong = expired_rows(envelopes, lifetime, now_ns);
  // With the addresses, if they are those of IPv4.
  const Columns udp = load_columns(envelopes, kUdpAt - std::ptrdiff_t{2 * sizeof(Big32)});
  origins.ports = udp.at[2];
  origins.length_and_checksum = udp.at[3];

  constexpr std::uint32_t kFixed = word_of(0xf0, 0, message_flag::kReserved, 0);
  wrong |= (first ^ kEnvelopeVersion << 4) & kFixed;
  wrong |= join_halves(second & word_of(0, 0xff, 0, 0), udp.at[2] ^ port.message_port);

  const Words udp_bytes = big16<0>(udp.at[3]);
  const Words header = (first & 15) * std::uint32_t{kHeaderUnitBytes};
  const Words options = header - std::uint32_t{kEnvelopeBytes};
  const Words padding = bytes - layouts.bytes - udp_bytes;
  const Words unused = udp_bytes - std::uint32_t{sizeof(UdpHeader)} - header - big16<2>(second);
  const Words hops_left = (second & 0xff) - 1;
  wrong |= (options | padding | unused | hops_left) >> 31;  // none of them may be negative
  origins.padding = padding;

  if (layouts.has_ipv4())
    wrong |= match_ipv4(envelopes, layouts.six, udp.at[0], udp.at[1], udp_bytes, port, origins);
  if (layouts.has_ipv6()) wrong |= match_ipv6(envelopes, layouts.six, udp.at[3], port, origins);
  // A message with the trace flag is not plain, because it may leave a record.
  static_assert(std::to_underlying(MessageType::kData) == 0);
  const unsigned plain = rows_of_zeros(wrong | (first & word_of(0, 0xff, message_flag::kTrace, 0)));
  if (plain == kAllRows) return {.valid = plain, .plain = plain};
  return {.valid = rows_of_zeros(wrong | (kMaxMessageType - byte_at<1>(first)) >> 31),
          .plain = plain};
}

}  // namespace sluice::dataplane
