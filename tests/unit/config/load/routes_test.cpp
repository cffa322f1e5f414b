// Service addresses, gateways and static routes.
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/unit/config/support.hpp"

namespace sluice::config::routes_test {
namespace {

std::string with_uplinks(const std::string& more) {
  return "dataplane: {workers: [1]}\nports:\n"
         "  - {name: up1, device: net_null0, routers: true, addresses: [10.0.1.1/31]}\n"
         "  - {name: up2, device: net_null1, routers: true, addresses: [\"fd02::1/64\"]}\n" +
         more + "\n";
}

TEST(Routes, AreReadShownAndChangedLive) {
  const Config config = good(with_uplinks(R"(
router: {service-addresses: [10.255.0.1], gateways: [10.0.1.0, "fd02::2"]}
routes:
  - {to: 0.0.0.0/0, via: ["fe80::1"], port: up1}
  - {to: "::/0", via: ["fe80::1"], port: up2}
  - {to: 10.50.0.0/16, via: [10.0.1.0, "fd02::2"]})"));
  ASSERT_EQ(config.routes.size(), 3U);
  EXPECT_EQ(to_string(config.routes[0].to), "0.0.0.0/0");
  EXPECT_EQ(good(show_yaml(config)).routes, config.routes);
  const auto differences = diff(good(with_uplinks("")), config);
  EXPECT_EQ(differences.size(), 3U);
  for (const Difference& difference : differences)
    EXPECT_EQ(difference.change, Change::kLive) << difference.key;
}

TEST(Routes, MistakesSayWhatToDo) {
  const std::vector<std::pair<std::string, std::string>> rows = {
      {"router: {service-addresses: [10.0.1.1]}", "is an address of port up1"},
      {"router: {service-addresses: [10.9.0.1, 10.9.0.1]}", "[1]: 10.9.0.1 is listed twice"},
      {R"(router: {service-addresses: ["fe80::1"]})", "is link-local"},
      {"router: {gateways: [10.0.1.2]}", "is in no subnet of a port"},
      {"router: {gateways: [10.0.1.1]}", "this router's own address"},
      {R"(router: {gateways: ["fe80::1"]})", "list it under routes, with its port"},
      {"router: {gateways: [10.0.1.0]}\nroutes: [{to: 0.0.0.0/0, via: [10.0.1.0]}]",
       "is already a next hop to 0.0.0.0/0"},
      {"routes: [{to: 10.50.0.1/16, via: [10.0.1.0]}]", "write 10.50.0.0/16, or /32"},
      {"routes: [{to: nowhere, via: [10.0.1.0]}]", "a network with its prefix length"},
      {R"(routes: [{to: "::/0", via: [10.0.1.0]}])", "needs an IPv6 next hop"},
      {R"(routes: [{to: "::/0", via: ["fe80::1"]}])", "name its port"},
      {"routes: [{to: 10.50.0.0/16, via: [10.9.9.9], port: up3}]", "there is no port 'up3'"},
      {"routes: [{to: 10.50.0.0/16, via: []}]", "routes[0].via"}};
  for (const auto& [text, said] : rows) {
    const std::string mistake = only_mistake(with_uplinks(text));
    EXPECT_TRUE(mistake.starts_with("f:") && mistake.contains(said)) << text << "\n" << mistake;
  }
}

TEST(Routes, ARouterWithoutTheKernelHasOnlyLocalPorts) {
  const auto with = [](const std::string& router, const std::string& more) {
    return "router: {kernel: false" + router + "}\ndataplane: {workers: [1]}\nports:\n" +
           "  - {name: a, device: local, routers: true, addresses: [10.0.1.1/24]}\n" + more + "\n";
  };
  EXPECT_FALSE(good(with("", "")).router.kernel);
  const std::vector<std::pair<std::string, std::string>> rows = {
      {with("", "  - {name: b, device: net_tap0}"), "ports[1].device"},
      {with("", R"(  - {name: b, members: ["0000:01:00.0", "0000:01:00.1"]})"), "ports[1].members"},
      {with(", service-addresses: [10.9.0.1]", ""), "router.service-addresses"},
      {with(", gateways: [10.0.1.2]", ""), "router.gateways"},
      {with("", "routes: [{to: 10.50.0.0/16, via: [10.0.1.2]}]"), "routes"},
      {with("", "peers: [{name: s, address: 10.0.1.2}]"), "peers"},
      {with("", "cluster: {bind: 10.0.1.1, encryption: false}"), "cluster.bind"}};
  for (const auto& [text, key] : rows) {
    const std::string mistake = only_mistake(text);
    EXPECT_TRUE(mistake.contains(key) && mistake.contains("router.kernel is false")) << mistake;
  }
}

TEST(Routes, AClusterOverUplinksKnowsTheServiceAddress) {
  const Config config = good(with_uplinks(
      "router: {service-addresses: [10.255.0.1]}\ncluster: {bind: 0.0.0.0, encryption: false}"));
  EXPECT_EQ(config.cluster.advertise, parse_endpoint("10.255.0.1:7946"));
}

}  // namespace
}  // namespace sluice::config::routes_test
