// What a program on this host may send through its port.
#include "dataplane/io/local_port.hpp"

#include <gtest/gtest.h>

#include <array>
#include <cstring>

#include "sluice/wire/inet.hpp"

namespace sluice::dataplane::local_port_test {
namespace {

agent::LocalGreeting greeting() {
  agent::LocalGreeting text{};
  text.router = Big32(0x0a000001U);
  text.program = Big32(0x0a000002U);
  text.message_port = Big16(std::uint16_t{7600});
  text.program_port = Big16(std::uint16_t{10'000});
  text.program_mac = {2, 0, 0, 0, 0, 2};
  return text;
}

using Frame = std::array<std::uint8_t, 60>;

Frame message() {
  const auto text = greeting();
  Frame frame{};
  sluice::store(frame.data(),
                EthernetHeader{{2, 0, 0, 0, 0, 1}, text.program_mac, Big16(kEtherTypeIpv4)});
  sluice::store(frame.data() + 14, Ipv4Header{.version_and_length = 0x45,
                                              .service = 0,
                                              .total_length = Big16(std::uint16_t{46}),
                                              .identification = Big16(std::uint16_t{0}),
                                              .fragment = Big16(std::uint16_t{0x4000}),
                                              .ttl = 64,
                                              .protocol = kIpProtocolUdp,
                                              .checksum = Big16(std::uint16_t{0}),
                                              .source = text.program,
                                              .destination = text.router});
  sluice::store(frame.data() + 34, UdpHeader{text.program_port, text.message_port,
                                             Big16(std::uint16_t{26}), Big16(std::uint16_t{0})});
  return frame;
}

TEST(LocalPort, TakesMessagesOnlyFromTheProgramsOwnAddressToTheRouter) {
  const Frame good = message();
  EXPECT_TRUE(may_send(greeting(), good.data(), good.size()));
  EXPECT_FALSE(may_send(greeting(), good.data(), 41));
  // Source MAC, type, version, fragment, protocol, addresses, ports.
  for (const std::size_t at : {11U, 12U, 14U, 21U, 23U, 29U, 33U, 35U, 37U}) {
    Frame bad = good;
    bad[at] ^= 1;
    EXPECT_FALSE(may_send(greeting(), bad.data(), bad.size())) << at;
  }
}

TEST(LocalPort, AGatewayHasAllUdpPortsOfPrograms) {
  auto gateway = greeting();
  gateway.for_gateway = Big16(std::uint16_t{1});
  for (const int port : {7600, 9999, 10'000, 49'151, 49'152}) {
    Frame frame = message();
    sluice::store(frame.data() + 34, Big16(static_cast<std::uint16_t>(port)));
    EXPECT_EQ(may_send(gateway, frame.data(), frame.size()), port == 10'000 || port == 49'151);
  }
}

TEST(LocalPort, TakesArpOnlyWithTheProgramsOwnAddresses) {
  const auto text = greeting();
  Frame good{};
  sluice::store(good.data(), EthernetHeader{{}, text.program_mac, Big16(std::uint16_t{0x0806})});
  sluice::store(good.data() + 22, text.program_mac);
  sluice::store(good.data() + 28, text.program);
  EXPECT_TRUE(may_send(text, good.data(), good.size()));
  for (const std::size_t at : {11U, 27U, 31U}) {
    Frame bad = good;
    bad[at] ^= 1;
    EXPECT_FALSE(may_send(text, bad.data(), bad.size())) << at;
  }
}

}  // namespace
}  // namespace sluice::dataplane::local_port_test
