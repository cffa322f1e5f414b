// Runs the program on a socket, whose kernel filter is of the same kind. There, the result is the
// number of bytes that arrive: TC_ACT_SHOT (2) cuts the frame off, TC_ACT_UNSPEC (-1) does not.
#include "dataplane/io/kernel_filter.hpp"

#include <gtest/gtest.h>
#include <linux/pkt_cls.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <string>

#include "sluice/base/unique_fd.hpp"

namespace sluice::dataplane::kernel_filter_test {
namespace {

constexpr std::uint16_t kMessagePort = 7600;

struct Frame {
  std::string to;
  std::uint8_t protocol = IPPROTO_UDP;
  std::uint16_t port = kMessagePort;
  std::uint16_t fragment = 0;
  std::uint32_t options = 0;  // bytes of IPv4 options
};

std::vector<std::uint8_t> bytes_of(const Frame& frame) {
  const IpAddress to = *parse_ip(frame.to);
  std::vector<std::uint8_t> bytes(100);
  const bool is_v4 = to.is_v4();
  EthernetHeader ethernet{};
  ethernet.type = Big16(is_v4 ? kEtherTypeIpv4 : kEtherTypeIpv6);
  sluice::store(bytes.data(), ethernet);
  std::uint8_t* ip = bytes.data() + sizeof ethernet;
  std::uint32_t length = sizeof(Ipv6Header);
  if (is_v4) {
    length = sizeof(Ipv4Header) + frame.options;
    Ipv4Header header{};
    header.version_and_length = static_cast<std::uint8_t>(0x40 | length / 4);
    header.fragment = Big16(frame.fragment);
    header.protocol = frame.protocol;
    header.destination = to.v4_part();
    sluice::store(ip, header);
  } else {
    Ipv6Header header{};
    header.next_header = frame.protocol;
    header.destination = to.bytes;
    sluice::store(ip, header);
  }
  sluice::store(ip + length + offsetof(UdpHeader, destination_port), Big16(frame.port));
  return bytes;
}

class KernelFilterProgram : public ::testing::Test {
 protected:
  void filter(const std::vector<std::string>& to, const std::vector<std::string>& messages_to) {
    const auto parse = [](const auto& texts, std::vector<IpAddress>& addresses) {
      for (const auto& text : texts)
        addresses.push_back(*parse_ip(text));
    };
    IgnoredPackets ignored{.to = {}, .messages_to = {}, .message_port = kMessagePort};
    parse(to, ignored.to);
    parse(messages_to, ignored.messages_to);
    std::vector<sock_filter> program = kernel_filter_program(ignored);
    std::array<int, 2> ends{};
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, ends.data()), 0);
    in_ = UniqueFd(ends[0]);
    out_ = UniqueFd(ends[1]);
    const sock_fprog code{static_cast<unsigned short>(program.size()), program.data()};
    ASSERT_EQ(::setsockopt(out_.get(), SOL_SOCKET, SO_ATTACH_FILTER, &code, sizeof code), 0);
  }
  bool drops(const Frame& frame) {
    const auto bytes = bytes_of(frame);
    std::array<std::uint8_t, 200> got{};
    EXPECT_EQ(::send(in_.get(), bytes.data(), bytes.size(), 0), std::ssize(bytes));
    const auto size = ::recv(out_.get(), got.data(), got.size(), 0);
    EXPECT_TRUE(size == TC_ACT_SHOT || size == std::ssize(bytes)) << size;
    return size == TC_ACT_SHOT;
  }

 private:
  UniqueFd in_;
  UniqueFd out_;
};

TEST_F(KernelFilterProgram, DropsEverythingToAnAddress) {
  filter({"10.77.1.1", "fd77:1::1"}, {});
  for (const std::string to : {"10.77.1.1", "fd77:1::1"}) {
    EXPECT_TRUE(drops({to}));
    EXPECT_TRUE(drops({to, IPPROTO_UDP, 53}));
    EXPECT_TRUE(drops({to, IPPROTO_TCP}));
  }
  EXPECT_TRUE(drops({.to = "10.77.1.1", .fragment = 100}));
  EXPECT_FALSE(drops({"10.77.1.2"}));
  EXPECT_FALSE(drops({"fd77:1::2"}));
  EXPECT_FALSE(drops({"fd77:2::1"}));
  EXPECT_FALSE(drops({"ff02::1"}));
}

TEST_F(KernelFilterProgram, DropsOnlyMessages) {
  filter({}, {"10.77.1.1", "fd77:1::1"});
  for (const std::string to : {"10.77.1.1", "fd77:1::1"}) {
    EXPECT_TRUE(drops({to}));
    EXPECT_FALSE(drops({to, IPPROTO_UDP, 53}));
    EXPECT_FALSE(drops({to, IPPROTO_TCP}));
  }
  EXPECT_TRUE(drops({.to = "10.77.1.1", .options = 8}));
  EXPECT_FALSE(drops({.to = "10.77.1.1", .fragment = 100})) << "has no UDP header";
  EXPECT_FALSE(drops({"10.77.1.2"}));
}

TEST_F(KernelFilterProgram, WithoutAddressesEverythingPasses) {
  filter({}, {});
  EXPECT_FALSE(drops({"10.77.1.1"}));
}

TEST_F(KernelFilterProgram, KnowsManyAddresses) {
  std::vector<std::string> all;
  for (int i = 0; i < 20; ++i)
    all.push_back("fd77::1:" + std::to_string(i));
  filter(all, {});
  for (const auto& address : all)
    EXPECT_TRUE(drops({address}));
  EXPECT_FALSE(drops({"fd77::1:20"}));
}

}  // namespace
}  // namespace sluice::dataplane::kernel_filter_test
