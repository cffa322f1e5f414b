#include "controlplane/routing/host/local_network.hpp"

#include <gtest/gtest.h>

#include <map>

#include "controlplane/routing/host/host.hpp"

namespace sluice::controlplane::local_network_test {
namespace {

IpAddress ip(const char* text) {
  return *parse_ip(text);
}

// The real Host on a LocalNetwork.
class LocalNetworks : public testing::Test, private NextHopListener {
 protected:
  LocalNetworks() {
    host_.set_listener(*this);
    network_.start(host_);
    settle();
  }

  void set_ports(std::vector<HostPort> ports) {
    host_.set_ports(std::move(ports), [](const auto&) {});
    settle();
  }
  NextHop hop_to(const char* address) {
    host_.watch(ip(address));
    settle();
    return hops_[ip(address)];
  }

  static HostPort port_a() { return {"a", {{ip("169.254.1.9"), 24}}}; }
  static HostPort port_b() { return {"b", {{ip("169.254.2.1"), 29}}}; }
  std::map<std::uint16_t, std::vector<InterfaceAddress>> addresses_;

 private:
  void settle() {
    for (int round = 0; round < 3; ++round) {
      host_.tick(now_ns_ += kNsPerSecond);
      io_.restart();
      io_.poll();
    }
  }
  std::vector<std::string> names() const {
    std::vector<std::string> all(host_.port_count());
    for (std::size_t port = 0; port < all.size(); ++port)
      all[port] = host_.interface(static_cast<std::uint16_t>(port));
    return all;
  }
  void next_hop_changed(const IpAddress& to, const NextHop& hop) override { hops_[to] = hop; }
  void addresses_changed(std::uint16_t port, std::span<const InterfaceAddress> all) override {
    addresses_[port].assign(all.begin(), all.end());
  }

  asio::io_context io_;
  LocalNetwork network_{io_, [this] { return names(); }};
  Host host_{network_, {port_a()}};
  std::uint64_t now_ns_ = 0;
  std::map<IpAddress, NextHop> hops_;
};

TEST_F(LocalNetworks, OnlyProgramsAreReached) {
  EXPECT_EQ(addresses_[0], port_a().addresses);
  const NextHop third = hop_to("169.254.1.12");
  EXPECT_EQ(third.state, NextHop::State::kUp);
  EXPECT_EQ(sluice::to_string(third.mac), "02:53:6c:6f:63:02");
  EXPECT_EQ(third.source, ip("169.254.1.9"));
  EXPECT_EQ(hop_to("169.254.1.8").state, NextHop::State::kFailed);
  for (const char* elsewhere : {"169.254.1.9", "169.254.2.2", "10.0.0.1", "fd00::1"})
    EXPECT_EQ(hop_to(elsewhere).state, NextHop::State::kNoRoute) << elsewhere;
}

TEST_F(LocalNetworks, FollowsPortsAndAddresses) {
  EXPECT_EQ(hop_to("169.254.1.10").state, NextHop::State::kUp);
  set_ports({port_a(), port_b()});
  EXPECT_EQ(hop_to("169.254.2.2").port, 1);
  EXPECT_EQ(hop_to("169.254.2.2").state, NextHop::State::kUp);
  EXPECT_EQ(hop_to("169.254.1.10").state, NextHop::State::kUp);
  set_ports({{}, {"b", {{ip("169.254.3.1"), 29}}}});
  EXPECT_EQ(hop_to("169.254.1.10").state, NextHop::State::kNoRoute);
  EXPECT_EQ(hop_to("169.254.2.2").state, NextHop::State::kNoRoute);
  EXPECT_EQ(hop_to("169.254.3.2").state, NextHop::State::kUp);
}

}  // namespace
}  // namespace sluice::controlplane::local_network_test
