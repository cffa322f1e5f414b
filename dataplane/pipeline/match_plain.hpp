// Recognises plain frames, eight at a time: data in untagged IPv4 without options, sent to the
// port's MAC and first address. parse() handles every other frame, and gives the same verdict for
// these (a fuzzer compares them). Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <utility>

#include "dataplane/pipeline/columns.hpp"
#include "dataplane/pipeline/parse.hpp"
#include "dataplane/pipeline/rewrite_plain.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

// What the headers of plain frames on a port have in common, as words in the order of memory.
// Created when the forwarding state changes.
struct PlainPattern {
  PlainPattern() = default;  // no frame matches
  PlainPattern(std::span<const IpAddress> local, const MacAddress& mac,
               std::uint16_t wanted_message_port, std::uint16_t vlan) noexcept;

  bool usable() const noexcept { return mismatch == 0; }

  std::uint32_t mismatch = 1;  // 0 if the port is untagged and has an IPv4 address
  std::uint32_t mac_start = 0;
  std::uint32_t mac_end = 0;
  std::uint32_t address = 0;
  std::uint32_t message_port = 0;  // in the last two bytes
};

struct PlainFrames {
  unsigned rows;    // bit per frame that is plain
  unsigned padded;  // bit per plain frame with more bytes than its datagram
  Words udp_bytes;
};

inline PlainPattern::PlainPattern(std::span<const IpAddress> local, const MacAddress& mac,
                                  std::uint16_t wanted_message_port, std::uint16_t vlan) noexcept
    : mac_start(load<std::uint32_t>(mac.data())),
      mac_end(load<std::uint16_t>(mac.data() + 4)),
      message_port(std::uint32_t{Big16(wanted_message_port).raw()} << 16) {
  for (const IpAddress& own : local) {
    if (!own.is_v4() || vlan != 0) continue;
    mismatch = 0;
    address = load<std::uint32_t>(own.bytes.data() + 12);
    break;
  }
}

// Returns a word for each frame, which is not zero if the lifetime of its message has ended.
inline Words expired_rows(const std::uint8_t* const* frames, Words lifetime,
                          std::uint64_t now_ns) noexcept {
  constexpr std::size_t kTimestamp = plain::kEnvelope + offsetof(Envelope, timestamp_ns);
  Words ended{};
  for (unsigned row = 0; row < kRows; ++row) {
    const auto code = static_cast<std::uint8_t>(lifetime[row]);
    const auto timestamp = load<Big64>(frames[row] + kTimestamp).get();
    ended[row] = static_cast<std::uint32_t>(expired(code, timestamp, now_ns));
  }
  return ended;
}

// Finds the plain frames among eight. `bytes` are the lengths of the frames. May read
// kMinPlainBytes of each frame, even if it is shorter. For each frame, collects all bits that must
// be zero in one word.
[[gnu::always_inline]] inline PlainFrames match_plain(const std::uint8_t* const* frames,
                                                      Words bytes, const PlainPattern& port,
                                                      std::uint64_t now_ns) noexcept {
  const Columns ethernet = load_columns(frames, 0);
  const Columns ip = load_columns(frames, plain::kIp);
  const Columns udp = load_columns(frames, plain::kDestination);
  const Words rest = load_columns(frames, plain::kHopLimit).at[0];  // and reason, payload length

  constexpr auto kEthernetIpv4 = word_of(kEtherTypeIpv4 >> 8, kEtherTypeIpv4 & 0xff, 0x45, 0);
  constexpr auto kData = word_of(kVersionAndLength, std::to_underlying(MessageType::kData), 0, 0);
  // A message with the trace flag is not plain, because it may leave a record.
  constexpr std::uint8_t kNoFlags = message_flag::kReserved | message_flag::kTrace;
  Words wrong = (ethernet.at[0] ^ port.mac_start) | port.mismatch;
  wrong |= (ethernet.at[1] ^ port.mac_end) & word_of(0xff, 0xff, 0, 0);
  wrong |= (ethernet.at[3] ^ kEthernetIpv4) & word_of(0xff, 0xff, 0xff, 0);
  wrong |= ip.at[1] & word_of(0, 0, 0x3f, 0xff);  // fragments
  wrong |= (ip.at[2] ^ word_of(0, kIpProtocolUdp, 0, 0)) & word_of(0, 0xff, 0, 0);
  wrong |= udp.at[0] ^ port.address;
  wrong |= (udp.at[1] ^ port.message_port) & word_of(0, 0, 0xff, 0xff);
  wrong |= (udp.at[3] ^ kData) & word_of(0xff, 0xff, kNoFlags, 0);
  wrong |= rest & word_of(0, 0xff, 0, 0);

  constexpr std::uint32_t kBefore = sizeof(EthernetHeader);
  constexpr std::uint32_t kIpBytes = sizeof(Ipv4Header);
  constexpr std::uint32_t kAround = sizeof(UdpHeader) + kEnvelopeBytes;
  const Words total = big16<2>(ip.at[0]);
  const Words udp_bytes = big16<0>(udp.at[2]);
  const Words padding = bytes - kBefore - total;
  const Words unused = udp_bytes - kAround - big16<2>(rest);
  const Words hops_left = (rest & 0xff) - 1;
  wrong |= (udp_bytes + kIpBytes) ^ total;
  wrong |= (padding | unused | hops_left) >> 31;  // none of them may be negative

  const Words ip_sum = add_halves(ip.at[0]) + add_halves(ip.at[1]) + add_halves(ip.at[2]) +
                       add_halves(ip.at[3]) + add_halves(udp.at[0]);
  wrong |= fold(ip_sum) ^ 0xffff;

  const Words lifetime = udp.at[3] >> 24 & 31;
  if (rows_of_zeros(lifetime) != kAllRows) wrong |= expired_rows(frames, lifetime, now_ns);
  const unsigned rows = rows_of_zeros(wrong);
  return {rows, rows & ~rows_of_zeros(padding), udp_bytes};
}

}  // namespace sluice::dataplane
