// Frames from the wire. Parsing must not read outside the frame, the vector path must give the same
// verdict and the same bytes for every layout, and a correct UDP checksum must stay correct when a
// message is rewritten for any next hop.
//
// Input: one byte of choices, then the frame.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <vector>

#include "dataplane/pipeline/match_plain.hpp"
#include "dataplane/pipeline/next_hop.hpp"
#include "dataplane/pipeline/parse.hpp"
#include "dataplane/pipeline/rewrite.hpp"
#include "dataplane/pipeline/rewrite_plain.hpp"
#include "tests/fuzz/fuzz.hpp"

namespace sluice::dataplane {
namespace {

constexpr std::uint64_t kNowNs = 1'700'000'000'000'000'000;
constexpr std::size_t kHeadroom = 128;
const IpAddress kLocal4 = IpAddress::v4(Big32(0x0a000001U));
const IpAddress kOther4 = IpAddress::v4(Big32(0x0a000002U));
const IpAddress kOther6 = IpAddress::v6({0xfd, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 16});
const IpAddress kLocal6 = IpAddress::v6({0xfd, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15});

Adjacency next_hop(bool six, bool tagged, unsigned number = 0) {
  Adjacency line{};
  for (std::size_t i = 0; i < line.l2.size(); ++i)
    line.l2[i] = static_cast<std::uint8_t>(0x20 + i + number);
  line.l2_bytes = tagged ? 18 : 14;
  line.state = AdjacencyState::kUp;
  line.family = six ? Family::kIpv6 : Family::kIpv4;
  for (std::size_t i = 0; i < (six ? 16U : 4U); ++i) {
    line.source[i] = static_cast<std::uint8_t>(0x81 + i + 7 * number);
    line.destination[i] = static_cast<std::uint8_t>(0xa3 + 3 * i);
  }
  line.address_sum = checksum_fold(
      checksum_add(line.source.data(), 16, checksum_add(line.destination.data(), 16)));
  return line;
}

// Whether the datagram's checksum is correct; recomputed from all bytes.
bool checksum_right(const std::uint8_t* frame, std::size_t l2, std::size_t l3) {
  const std::uint8_t* ip = frame + l2;
  const std::uint8_t* udp = ip + l3;
  const auto header = load<UdpHeader>(udp);
  std::uint64_t sum = l3 == 20 ? checksum_add(ip + 12, 8) : checksum_add(ip + 8, 32);
  sum += Big16(std::uint16_t{17}).raw();
  sum += header.length.raw();
  return checksum_fold(checksum_add(udp, header.length.get(), sum)) == 0xffff;
}

void check_rewrite(const std::vector<std::uint8_t>& frame, const Parsed& parsed) {
  const auto old = load<UdpHeader>(frame.data() + parsed.udp_offset());
  const bool unchecked = old.checksum.raw() == 0;
  const bool right = !unchecked && checksum_right(frame.data(), parsed.l2_bytes, parsed.l3_bytes);
  for (const bool six : {false, true}) {
    for (const bool tagged : {false, true}) {
      const Adjacency to = next_hop(six, tagged);
      std::vector<std::uint8_t> buffer(kHeadroom);
      buffer.insert(buffer.end(), frame.begin(), frame.begin() + parsed.frame_bytes());
      std::uint8_t* start = rewrite(buffer.data() + kHeadroom, parsed, to, {7600, 4711});
      FUZZ_REQUIRE(start >= buffer.data());
      FUZZ_REQUIRE(start + header_bytes(to) + parsed.udp_bytes == buffer.data() + buffer.size());
      const auto udp = load<UdpHeader>(start + header_bytes(to));
      if (unchecked && !six) {
        FUZZ_REQUIRE(udp.checksum.raw() == 0);
      } else {
        FUZZ_REQUIRE(udp.checksum.raw() != 0);
        const bool now = checksum_right(start, to.l2_bytes, ip_bytes(to.family));
        FUZZ_REQUIRE(now == (right || unchecked));
      }
      if (!six) FUZZ_REQUIRE(checksum_fold(checksum_add(start + to.l2_bytes, 20)) == 0xffff);
    }
  }
}

// Eight frames, each with the room around it that the vector stages may read.
class EightFrames {
 public:
  // The frame stands in the rows `wanted`. The others have headers of all layouts, with nothing
  // valid behind them, and must not change the result.
  EightFrames(const std::vector<std::uint8_t>& frame, unsigned wanted,
              const PlainPattern& pattern) {
    Words bytes{};
    for (unsigned row = 0; row < kRows; ++row) {
      buffers_[row].assign(kHeadroom + std::max(frame.size(), kReadOfFrame), 0x11);
      std::uint8_t* start = starts_[row] = buffers_[row].data() + kHeadroom;
      if ((wanted >> row & 1) != 0) {
        std::ranges::copy(frame, start);
        bytes[row] = static_cast<std::uint32_t>(frame.size());
        continue;
      }
      const Big16 type((row & 1) != 0 ? kEtherTypeIpv6 : kEtherTypeIpv4);
      store(start + 12, (row & 2) != 0 ? Big16(kEtherTypeVlan) : type);
      store(start + 16, type);
      bytes[row] = kReadOfFrame;
    }
    const unsigned for_station =
        locate(starts_.data(), pattern.station, layouts_, envelopes_.data());
    origins_.read(envelopes_.data());
    found_ = match_plain(envelopes_.data(), layouts_, bytes, pattern, kNowNs, origins_);
    found_.valid &= for_station;
    found_.plain &= for_station;
  }

  const PlainFrames& found() const { return found_; }
  std::uint32_t padding(unsigned row) const { return origins_.padding[row]; }
  Parsed parsed(unsigned row) const { return layouts_.parsed(row, envelopes_[row]); }

  // Rewrites the plain frames, each for another next hop, and compares all bytes of all buffers
  // with what rewrite() makes of them. `kinds` has the layouts of the next hops, two bits for each.
  // With `spread`, the Ethernet headers come from ways, and not from the adjacencies.
  void check_rewrite(unsigned kinds, bool spread) {
    std::array<Adjacency, kRows> lines{};
    std::array<const Adjacency*, kRows> ways{};
    std::array<Adjacency, kRows> to{};
    std::array<const Adjacency*, kRows> adjacencies{};
    auto wanted = buffers_;
    Words l2_bytes{};
    Words six{};
    Words sums{};
    Words ports{};
    for (unsigned row = 0; row < kRows; ++row, kinds >>= 2) {
      to[row] = next_hop((kinds & 1) != 0, (kinds & 2) != 0, row);
      lines[row] = to[row];
      if (spread) lines[row].l2.fill(0);
      adjacencies[row] = &lines[row];
      ways[row] = &to[row];
      l2_bytes[row] = to[row].l2_bytes;
      six[row] = (kinds & 1) != 0 ? UINT32_MAX : 0;
      sums[row] = to[row].address_sum;
      const auto port = static_cast<std::uint16_t>(4711 * row);
      ports[row] = Big16(std::uint16_t{7600}).raw() | std::uint32_t{Big16(port).raw()} << 16;
      if ((found_.plain >> row & 1) != 0)
        rewrite(wanted[row].data() + kHeadroom, parsed(row), to[row], {7600, port});
    }
    NoFrame nowhere;
    const Words buckets = flow_buckets(envelopes_.data(), sums);
    for (unsigned row = 0; row < kRows; ++row)
      FUZZ_REQUIRE(buckets[row] == flow_bucket(envelopes_[row], sums[row]));
    rewrite_plain(envelopes_.data(), found_.plain, origins_,
                  {adjacencies.data(), ways.data(), {l2_bytes, six}, sums, ports}, nowhere);
    FUZZ_REQUIRE(buffers_ == wanted);
  }

 private:
  std::array<std::vector<std::uint8_t>, kRows> buffers_;
  Rows starts_{};
  Rows envelopes_{};
  Layouts layouts_{};
  Origins origins_{};
  PlainFrames found_{};
};

void check_vector_path(const std::vector<std::uint8_t>& frame, const Reception& port,
                       const Parsed& parsed) {
  const std::uint64_t random =
      (checksum_add(frame.data(), frame.size()) + frame.size()) * 0x9e3779b97f4a7c15;
  const auto row = static_cast<unsigned>(random >> 61);
  const unsigned wanted =
      (random >> 60 & 1) != 0 ? kAllRows : (random >> 52 & kAllRows) | 1U << row;
  EightFrames eight(frame, wanted, PlainPattern(port));
  bool is_plain = parsed.kind == FrameKind::kMessage;
  bool is_valid = false;
  if (is_plain) {
    // The general path relies on locate() for the layout of every message.
    FUZZ_REQUIRE(eight.parsed(row).l2_bytes == parsed.l2_bytes);
    FUZZ_REQUIRE(eight.parsed(row).l3_bytes == parsed.l3_bytes);
    FUZZ_REQUIRE(eight.parsed(row).udp_bytes == parsed.udp_bytes);
    const auto envelope = load<Envelope>(frame.data() + parsed.envelope_offset());
    is_valid = envelope.reason == 0;
    is_plain = envelope.type == 0 && (envelope.flags & message_flag::kTrace) == 0;
  }
  FUZZ_REQUIRE(eight.found().valid == (is_valid ? wanted : 0));
  FUZZ_REQUIRE(eight.found().plain == (is_plain ? wanted : 0));
  if (!is_plain) return;
  FUZZ_REQUIRE(eight.padding(row) == frame.size() - parsed.frame_bytes());
  const unsigned kinds = random >> 32 & 0xffff;
  eight.check_rewrite((random >> 48 & 1) != 0 ? kinds : kinds % 4 * 0x5555,
                      (random >> 49 & 1) != 0);
}

void check_frame(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return;
  const std::uint8_t choices = data[0];
  // A copy with the exact size, so that the address sanitizer detects every read beyond its end.
  const std::vector<std::uint8_t> frame(data + 1, data + size);
  const std::array local = {kOther6, kOther4, kLocal4, kLocal6};
  MacAddress mac = {2, 0, 0, 0, 0, 1};
  if ((choices & 16) == 0)
    std::copy_n(frame.begin(), std::min(frame.size(), mac.size()), mac.begin());
  mac[0] &= 0xfe;  // no port has a multicast address
  const Reception port{.local = local,
                       .mac = mac,
                       .message_port = 7600,
                       .vlan = (choices & 1) != 0 ? std::uint16_t{100} : std::uint16_t{0},
                       .now_ns = kNowNs};
  const FrameView view{frame.data(), static_cast<std::uint32_t>(frame.size()), (choices & 8) != 0};
  const Parsed parsed = parse(view, port);

  if (parsed.kind == FrameKind::kDrop) FUZZ_REQUIRE(parsed.reason < DropReason::kCount);
  if (parsed.has_envelope) {
    FUZZ_REQUIRE(parsed.frame_bytes() <= frame.size());
    FUZZ_REQUIRE(parsed.udp_bytes >= sizeof(UdpHeader) + kEnvelopeBytes);
    FUZZ_REQUIRE(!view.chained);
  }
  if (!view.chained) check_vector_path(frame, port, parsed);
  if (parsed.kind != FrameKind::kMessage) return;
  FUZZ_REQUIRE(std::memcmp(frame.data(), mac.data(), mac.size()) == 0);
  check_rewrite(frame, parsed);
}

}  // namespace
}  // namespace sluice::dataplane

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  sluice::dataplane::check_frame(data, size);
  return 0;
}
