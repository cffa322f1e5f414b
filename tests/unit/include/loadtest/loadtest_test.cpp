// The frames of load tests as the dataplane reads them, their checksums, answers for hosts, the
// places of agents, and how often which agent is chosen.
#include <gtest/gtest.h>

#include <array>
#include <cmath>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/pipeline/parse.hpp"
#include "sluice/loadtest/fleet.hpp"
#include "sluice/loadtest/frame.hpp"
#include "sluice/loadtest/neighbor.hpp"
#include "sluice/loadtest/packet.hpp"
#include "sluice/loadtest/pick.hpp"

namespace sluice::loadtest {
namespace {

IpAddress ip(const char* text) {
  return parse_ip(text).value_or(IpAddress{});
}

// A message as the dataplane's parser sees it.
struct Written {
  Written(const Link& link, const IpAddress& router, MessageSpec spec) {
    spec.source = sender_id(0);
    spec.from = {Hosts(router, 8).address(0), Places::kFirstSenderPort};
    spec.router = router;
    spec.destination = agent_id(7);
    spec.sequence = 3;
    frame.resize(kMaxFrameBytes + 4);
    frame.resize(write_frame(frame.data(), link, spec));
    const std::array<IpAddress, 1> local = {router};
    parsed = dataplane::parse({frame.data(), static_cast<std::uint32_t>(frame.size()), false},
                              {.local = local, .mac = link.port_mac, .vlan = link.vlan});
  }
  Envelope envelope() const { return load<Envelope>(frame.data() + parsed.envelope_offset()); }
  Offsets at() const { return find_message(frame.data(), frame.size()).value_or(Offsets{}); }

  std::vector<std::uint8_t> frame;
  dataplane::Parsed parsed;
};

// Calls `check` for both families, with and without a tag.
template <class Check>
void for_each_layout(const Check& check) {
  for (const char* router : {"10.77.1.1", "fd77:1::1"}) {
    for (const std::uint16_t vlan : {std::uint16_t{0}, std::uint16_t{12}}) {
      SCOPED_TRACE(std::string(router) + " in VLAN " + std::to_string(vlan));
      check(Link{.port_mac = {2, 0, 0, 0, 0, 1}, .vlan = vlan}, ip(router));
    }
  }
}

// The receiver's test of a checksum, written after RFC 1071 without the code under test.
bool sums_up(const std::vector<std::uint8_t>& frame, std::size_t addresses, std::size_t start,
             unsigned protocol) {
  std::size_t sum = protocol + frame.size() - start;
  for (std::size_t i = addresses; i < frame.size(); ++i)
    sum += std::size_t{frame[i]} << ((i - addresses) % 2 == 0 ? 8 : 0);
  return sum % 0xffff == 0;
}
bool has_right_checksum(const Written& message) {
  const Offsets at = message.at();
  return has_udp_checksum(message.frame.data(), at) &&
         sums_up(message.frame, at.source(), at.udp(), kIpProtocolUdp);
}

TEST(LoadFrame, IsAMessageOrHasTheNamedFault) {
  const std::vector<std::pair<Fault, DropReason>> faults = {
      {Fault::kForeignMac, DropReason::kForeignMac},
      {Fault::kVersion, DropReason::kBadVersion},
      {Fault::kChecksum, DropReason::kBadIpChecksum},
      {Fault::kHopLimit, DropReason::kHopLimit}};
  for_each_layout([&](const Link& link, const IpAddress& router) {
    const std::size_t least = least_frame_bytes(router.family(), Shape::kData);
    EXPECT_EQ(least, router.is_v4() ? 106 : 126);
    for (const std::size_t bytes : {least, std::size_t{1514}, kMaxFrameBytes}) {
      for (const Fault fault : {Fault::kNone, Fault::kSource, Fault::kTenant, Fault::kUnknown}) {
        const Written message(link, router, {.frame_bytes = bytes, .fault = fault});
        EXPECT_EQ(message.parsed.kind, dataplane::FrameKind::kMessage);
        EXPECT_EQ(message.frame.size(), bytes + (link.vlan != 0 ? 4 : 0));
      }
      for (const auto& [fault, reason] : faults) {
        const Written message(link, router, {.frame_bytes = bytes, .fault = fault});
        if (fault == Fault::kChecksum && !router.is_v4()) {
          EXPECT_EQ(info(message.parsed.reason).label, kIpv6ChecksumReason);
          continue;
        }
        EXPECT_EQ(message.parsed.reason, reason);
        EXPECT_EQ(kFaultInfo[static_cast<std::size_t>(fault)].reason, info(reason).label);
      }
    }
  });
}

TEST(LoadFrame, HasAChecksumOverIpv6AndOnRequest) {
  for_each_layout([](Link link, const IpAddress& router) {
    const Written usual(link, router, {});
    EXPECT_EQ(has_right_checksum(usual), !router.is_v4());
    EXPECT_TRUE(is_udp_checksum_right(usual.frame.data(), usual.at()));
    link.checksums = true;
    for (const std::size_t bytes : {0U, 201U, 1514U}) {
      Written message(link, router, {.frame_bytes = bytes});
      EXPECT_TRUE(has_right_checksum(message)) << bytes;
      message.frame.back() ^= 1;
      EXPECT_FALSE(is_udp_checksum_right(message.frame.data(), message.at()));
    }
  });
}

TEST(LoadFrame, HasTheTypeOfItsShape) {
  for_each_layout([](const Link& link, const IpAddress& router) {
    const auto type = [&](Shape shape) {
      const Written message(link, router, {.shape = shape});
      EXPECT_EQ(message.parsed.kind, dataplane::FrameKind::kMessage);
      return static_cast<MessageType>(message.envelope().type);
    };
    EXPECT_EQ(type(Shape::kData), MessageType::kData);
    EXPECT_EQ(type(Shape::kEcho), MessageType::kEcho);
    EXPECT_EQ(type(Shape::kLibrary), MessageType::kData);
    EXPECT_EQ(type(Shape::kHeartbeat), MessageType::kRegister);
  });
}

TEST(LoadFrame, OfTheLibraryHasItsHeaderAndAChecksum) {
  for_each_layout([](const Link& link, const IpAddress& router) {
    const Written message(link, router, {.shape = Shape::kLibrary, .frame_bytes = 300});
    EXPECT_TRUE(has_right_checksum(message));
    EXPECT_EQ(message.envelope().flags, message_flag::kNotify);
    const Content content = content_of(message.frame.data() + message.at().envelope());
    EXPECT_EQ(content.bytes, 300 - least_frame_bytes(router.family(), Shape::kLibrary));
    EXPECT_FALSE(content.movable);
  });
}

TEST(LoadPacket, ChecksumStaysRightWhenTheMessageChanges) {
  for_each_layout([](Link link, const IpAddress& router) {
    link.checksums = true;
    Written message(link, router, {.frame_bytes = 333});
    const Offsets at = message.at();
    // One of all 16-bit values leads to the sum 0, which has a checksum of its own.
    for (std::uint32_t number = 0; number <= 0x10000; ++number) {
      change_envelope(message.frame.data(), at, [&](std::uint8_t* envelope) {
        store(envelope + offsetof(Envelope, sequence), Big32(number));
      });
      ASSERT_TRUE(has_right_checksum(message)) << number;
    }
    swap_addresses(message.frame.data(), at);
    EXPECT_TRUE(has_right_checksum(message));
    EXPECT_EQ(destination_of(message.frame.data(), at),
              (Endpoint{Hosts(router, 8).address(0), Places::kFirstSenderPort}));
    EXPECT_EQ(load<EthernetHeader>(message.frame.data()).source, link.port_mac);
  });
}

TEST(LoadPacket, FindsNoMessageInAFrameThatEndsEarly) {
  for_each_layout([](const Link& link, const IpAddress& router) {
    const Written message(link, router, {.frame_bytes = 140});
    EXPECT_EQ(message.at().envelope(), message.parsed.envelope_offset());
    for (std::size_t bytes = 0; bytes < message.frame.size(); ++bytes) {
      const std::vector<std::uint8_t> part(message.frame.data(), message.frame.data() + bytes);
      EXPECT_FALSE(find_message(part.data(), part.size())) << part.size();
    }
  });
}

TEST(LoadNeighbor, AnswersArpWithTheTagOfTheQuestion) {
  for (const std::uint16_t vlan : {std::uint16_t{0}, std::uint16_t{12}}) {
    std::array<std::uint8_t, kMaxNeighborAnswerBytes> frame{};
    const std::size_t bytes =
        write_arp_request(frame.data(), {.vlan = vlan}, ip("10.0.0.1"), ip("10.0.0.9"));
    ASSERT_EQ(answer_neighbor(frame.data(), bytes), bytes);
    const Packet packet = packet_of(frame.data(), bytes);
    EXPECT_EQ(packet.at, vlan == 0 ? 14 : 18);
    EXPECT_EQ(load<EthernetHeader>(frame.data()).destination, mac_of_host(ip("10.0.0.1")));
    const auto answer = load<ArpPacket>(frame.data() + packet.at);
    EXPECT_EQ(answer.operation.get(), ArpPacket::kAnswer);
    EXPECT_EQ(IpAddress::v4(answer.sender), ip("10.0.0.9"));
    EXPECT_EQ(answer.sender_mac, mac_of_host(ip("10.0.0.9")));
    EXPECT_EQ(answer_neighbor(frame.data(), bytes), 0) << "an answer is no question";
  }
}

TEST(LoadNeighbor, AnswersSolicitationsExceptThoseForAFreeAddress) {
  constexpr std::size_t kIp = 18;
  constexpr std::size_t kBody = kIp + sizeof(Ipv6Header);
  constexpr std::size_t kShortest = kBody + offsetof(NeighborMessage, option);
  const auto solicitation = [](const char* from) {
    std::vector<std::uint8_t> frame(kMaxNeighborAnswerBytes);
    write_ethernet(frame.data(), {.vlan = 12}, {0x33, 0x33, 0xff, 0, 0, 9}, ip(from),
                   kEtherTypeIpv6);
    Ipv6Header header{};
    header.next_header = NeighborMessage::kProtocol;
    header.source = ip(from).bytes;
    store(frame.data() + kIp, header);
    frame[kBody] = NeighborMessage::kSolicitation;
    store(frame.data() + kBody + offsetof(NeighborMessage, target), ip("fd00::9"));
    return frame;
  };
  EXPECT_EQ(answer_neighbor(solicitation("::").data(), kShortest), 0);
  const MacAddress own{2, 0, 0, 0, 0, 7};
  auto from_nic = solicitation("fd00::1");
  ASSERT_EQ(answer_neighbor(from_nic.data(), kShortest, own), from_nic.size());
  EXPECT_EQ(load<EthernetHeader>(from_nic.data()).source, own);
  EXPECT_EQ(load<MacAddress>(&from_nic[from_nic.size() - own.size()]), own);
  auto frame = solicitation("fd00::1");
  EXPECT_EQ(answer_neighbor(frame.data(), kShortest - 1), 0);
  ASSERT_EQ(answer_neighbor(frame.data(), kShortest), frame.size());
  EXPECT_EQ(load<Ipv6Header>(frame.data() + kIp).destination, ip("fd00::1").bytes);
  const auto answer = load<NeighborMessage>(frame.data() + kBody);
  EXPECT_EQ(answer.type, NeighborMessage::kAdvertisement);
  EXPECT_EQ(answer.target, ip("fd00::9").bytes);
  EXPECT_EQ(answer.mac, mac_of_host(ip("fd00::9")));
  EXPECT_TRUE(
      sums_up(frame, kIp + offsetof(Ipv6Header, source), kBody, NeighborMessage::kProtocol));
}

TEST(Fleet, AgentsHavePlacesOfTheirOwn) {
  const Hosts small(ip("10.77.1.5"), 3);  // hosts 1 to 6
  ASSERT_EQ(small.count(), 5u);
  const Places fleet({small}, small.count(), Places::kFirstAgentPort);
  std::set<Endpoint> places;
  std::set<std::uint32_t> hosts;
  for (std::uint32_t agent = 0; agent < 1000; ++agent) {
    const Endpoint place = fleet.at(agent);
    hosts.insert(place.address.bytes[15]);
    EXPECT_TRUE(places.insert(place).second);
  }
  EXPECT_EQ(hosts, (std::set<std::uint32_t>{1, 2, 3, 4, 6}));
  const auto last = static_cast<std::uint32_t>(fleet.capacity() - 1);
  EXPECT_GE(fleet.at(last).port, fleet.at(0).port);
  EXPECT_NE(agent_id(5), sender_id(5));
}

TEST(Fleet, HostsHaveNoAddressOfTheRouter) {
  const std::array taken = {ip("fd00::3"), ip("fd00::1"), ip("fd01::2"), ip("10.0.0.4")};
  const Hosts hosts(ip("fd00::1"), 3, taken);
  std::string all;
  for (std::uint32_t i = 0; i < hosts.count(); ++i)
    all += to_string(hosts.address(i)) + ' ';
  EXPECT_EQ(all, "fd00::2 fd00::4 fd00::5 fd00::6 ");
}

TEST(Fleet, TwoFamiliesTakeTurns) {
  const Places both({Hosts(ip("10.0.0.1"), 8), Hosts(ip("fd00::1"), 64)}, 2, 9000);
  std::string all;
  for (std::uint32_t i = 0; i <= both.hosts(); ++i)
    all += to_string(both.at(i)) + ' ';
  EXPECT_EQ(all, "10.0.0.2:9000 [fd00::2]:9000 10.0.0.3:9000 [fd00::3]:9000 10.0.0.2:9001 ");
}

TEST(Zipf, ChoosesEachRankAsOftenAsTheLawSays) {
  constexpr std::uint32_t kRanks = 1000;
  constexpr int kDraws = 1'000'000;
  for (const double skew : {0.8, 1.0, 1.2}) {
    Random random(1);
    const Zipf zipf(kRanks, skew);
    std::vector<int> drawn(kRanks);
    for (int i = 0; i < kDraws; ++i)
      ++drawn.at(zipf.next(random));
    double sum = 0;
    for (std::uint32_t rank = 1; rank <= kRanks; ++rank)
      sum += std::pow(rank, -skew);
    for (const std::uint32_t rank : {1u, 2u, 10u, 100u}) {
      const double expected = kDraws * std::pow(rank, -skew) / sum;
      EXPECT_NEAR(drawn[rank - 1], expected, 5 * std::sqrt(expected)) << skew << ' ' << rank;
    }
  }
}

}  // namespace
}  // namespace sluice::loadtest
