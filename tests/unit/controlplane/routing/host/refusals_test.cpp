#include "controlplane/routing/host/refusals.hpp"

#include <gtest/gtest.h>

#include <vector>

#include "sluice/wire/envelope.hpp"

namespace sluice::controlplane::refusals_test {
namespace {

using Bytes = std::vector<std::uint8_t>;

constexpr Id kAgent{{1, 2, 3}};

template <class T>
void put(Bytes& bytes, const T& value) {
  const auto* from = reinterpret_cast<const std::uint8_t*>(&value);
  bytes.insert(bytes.end(), from, from + sizeof value);
}

IpAddress ip(const char* text) {
  return *parse_ip(text);
}

// What a host at `host` sends when nobody receives a message at port 9000.
Bytes refusal(const IpAddress& host, std::uint8_t protocol = kIpProtocolUdp) {
  Bytes packet = host.is_v4() ? Bytes{3, 3, 0, 0, 0, 0, 0, 0} : Bytes{1, 4, 0, 0, 0, 0, 0, 0};
  if (host.is_v4()) {
    Ipv4Header header{};
    header.version_and_length = 0x45;
    header.fragment = Big16(std::uint16_t{0x4000});
    header.protocol = protocol;
    header.destination = host.v4_part();
    put(packet, header);
  } else {
    Ipv6Header header{};
    header.next_header = protocol;
    header.destination = host.bytes;
    put(packet, header);
  }
  put(packet, UdpHeader{.source_port = Big16(std::uint16_t{7600}),
                        .destination_port = Big16(std::uint16_t{9000}),
                        .length = {},
                        .checksum = {}});
  Envelope envelope{};
  envelope.version_and_length = kVersionAndLength;
  envelope.destination = kAgent;
  put(packet, envelope);
  return packet;
}

TEST(Refusals, NamesWhatWasRefused) {
  for (const char* host : {"10.0.0.2", "fd00::2"}) {
    const auto found = parse_refusal(ip(host), refusal(ip(host)));
    ASSERT_TRUE(found) << host;
    EXPECT_EQ(found->host, ip(host));
    EXPECT_EQ(found->port, 9000);
    EXPECT_EQ(found->envelope.destination, kAgent);
  }
}

TEST(Refusals, AnEnvelopeMayHaveOptions) {
  const IpAddress host = ip("10.0.0.2");
  Bytes packet = refusal(host);
  for (unsigned first = 0; first < 256; ++first) {
    packet[8 + sizeof(Ipv4Header) + sizeof(UdpHeader)] = static_cast<std::uint8_t>(first);
    EXPECT_EQ(parse_refusal(host, packet).has_value(), first >= 0x14 && first <= 0x1f) << first;
  }
}

TEST(Refusals, HostsSpeakOnlyForThemselves) {
  EXPECT_FALSE(parse_refusal(ip("10.0.0.3"), refusal(ip("10.0.0.2"))));
  EXPECT_FALSE(parse_refusal(ip("fd00::3"), refusal(ip("fd00::2"))));
  EXPECT_FALSE(parse_refusal(ip("fd00::2"), refusal(ip("10.0.0.2"))));
}

TEST(Refusals, OtherErrorsAndPacketsDoNotCount) {
  const IpAddress host = ip("10.0.0.2");
  EXPECT_FALSE(parse_refusal(host, refusal(host, 6))) << "TCP";
  Bytes other = refusal(host);
  other[1] = 1;  // host unreachable
  EXPECT_FALSE(parse_refusal(host, other));
  other = refusal(host);
  other[8 + sizeof(Ipv4Header) + sizeof(UdpHeader)] = 0;
  EXPECT_FALSE(parse_refusal(host, other)) << "no envelope";
}

TEST(Refusals, AnyPartOfOneIsNone) {
  for (const char* host : {"10.0.0.2", "fd00::2"}) {
    const Bytes whole = refusal(ip(host));
    for (std::size_t bytes = 0; bytes < whole.size(); ++bytes)
      EXPECT_FALSE(parse_refusal(ip(host), std::span(whole).first(bytes))) << bytes;
  }
  Bytes long_header = refusal(ip("10.0.0.2"));
  long_header[8] |= 15;  // 60 bytes
  EXPECT_FALSE(parse_refusal(ip("10.0.0.2"), long_header));
}

// What a gateway sends about a packet of 1500 bytes to `host`.
Bytes too_big(const IpAddress& host, std::uint16_t mtu) {
  Bytes packet = refusal(host);
  packet[0] = host.is_v4() ? 3 : 2;
  packet[1] = host.is_v4() ? 4 : 0;
  sluice::store(packet.data() + 6, Big16(mtu));
  sluice::store(packet.data() + (host.is_v4() ? 10 : 12), Big16(host.is_v4() ? 1500 : 1460));
  return packet;
}
// 0: the packet is ignored.
int mtu_in(const IpAddress& host, const Bytes& packet, std::uint16_t port = 7600) {
  const auto path = parse_too_big(host.family(), packet, port);
  EXPECT_TRUE(!path || path->destination == host);
  return path ? path->mtu : 0;
}

TEST(Refusals, AGatewayNamesTheMtuOfAPath) {
  for (const IpAddress& host : {ip("10.0.0.2"), ip("fd00::2")}) {
    EXPECT_EQ(mtu_in(host, too_big(host, 1380)), 1380);
    EXPECT_EQ(mtu_in(host, too_big(host, 1500)), 0) << "the packet was not larger";
    EXPECT_EQ(mtu_in(host, too_big(host, 1380), 7601), 0) << "another program's packet";
    EXPECT_EQ(mtu_in(host, too_big(host, 1000)), host.is_v4() ? 1000 : 0);
    EXPECT_EQ(mtu_in(host, too_big(host, 500)), 0);
    EXPECT_EQ(mtu_in(host, refusal(host)), 0);
    EXPECT_FALSE(parse_refusal(host, too_big(host, 1380)));
  }
}

TEST(Refusals, OldGatewaysNameNoMtuAndQuoteOnlyTheUdpHeader) {
  const IpAddress host = ip("10.0.0.2");
  Bytes packet = too_big(host, 0);
  packet.resize(8 + sizeof(Ipv4Header) + sizeof(UdpHeader));
  EXPECT_EQ(mtu_in(host, packet), 1280);
  while (!packet.empty()) {
    packet.pop_back();
    EXPECT_EQ(mtu_in(host, packet), 0) << packet.size();
  }
}

}  // namespace
}  // namespace sluice::controlplane::refusals_test
