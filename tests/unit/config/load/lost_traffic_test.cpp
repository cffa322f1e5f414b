// Valid settings that cut off traffic get a warning, and similar settings that work do not.
#include <gmock/gmock.h>

#include "config/gateway.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/config/support.hpp"

namespace sluice::config::lost_traffic_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

std::vector<std::string> warnings_in(const std::string& text) {
  const Checked checked = check_text(text, "f");
  EXPECT_THAT(mistakes(text), IsEmpty());
  std::vector<std::string> found;
  found.reserve(checked.warnings.size());
  for (const Diagnostic& warning : checked.warnings)
    found.push_back(warning.key + ": " + warning.message);
  return found;
}

std::vector<std::string> of_ports(const std::string& a, const std::string& b,
                                  const std::string& more = "") {
  return warnings_in("dataplane: {workers: [1]}\nports:\n- {name: a, device: net_null0, " + a +
                     "}\n- {name: b, device: net_null1, " + b + "}\n" + more);
}

TEST(LostTraffic, OverlappingSubnetsNameBothPorts) {
  EXPECT_THAT(
      of_ports("addresses: [10.0.1.1/24]", "addresses: [10.0.1.9/25]"),
      ElementsAre("ports[1].addresses[0]: the subnet of 10.0.1.9/25 on port b overlaps with "
                  "that of 10.0.1.1/24 on port a, so hosts on a are unreachable in the "
                  "smaller subnet; give each port its own subnet"));
  EXPECT_THAT(of_ports("addresses: ['fd00:0:0:1::1/64']", "addresses: ['fd00::1/48']"),
              ElementsAre(HasSubstr("hosts on b are unreachable")));
  EXPECT_THAT(of_ports("vlan: 1, addresses: [10.0.1.1/24]", "vlan: 2, addresses: [10.0.1.2/24]"),
              ElementsAre(HasSubstr("only one of these ports")));
}

TEST(LostTraffic, SeparateSubnetsAreFine) {
  EXPECT_THAT(of_ports("addresses: [10.0.1.1/25, 10.0.1.2/26, 'fe80::1/64', 'fd00::1/8']",
                       "addresses: [10.0.1.129/25, 10.0.1.3/32, 'fe80::2/64']"),
              IsEmpty());
}

TEST(LostTraffic, ARouteCanDivertAPartOfASubnet) {
  const auto with_route = [](const std::string& route) {
    return of_ports("addresses: [10.0.1.1/24]", "addresses: [10.0.2.1/24]",
                    "routes: [" + route + "]");
  };
  EXPECT_THAT(with_route("{to: 10.0.1.0/25, via: [10.0.2.2]}"), ElementsAre(HasSubstr("port a")));
  EXPECT_THAT(with_route("{to: 10.0.1.128/25, via: [10.0.1.2]}"), IsEmpty());
  EXPECT_THAT(with_route("{to: 10.0.0.0/8, via: [10.0.2.2]}"), IsEmpty());
}

TEST(LostTraffic, AnAllowEntryNeedsItsCounterpart) {
  const std::string start =
      "tenants: [{id: 1, name: a, allow: [{tenant: b, capabilities: [x]}]}, {id: 2, name: b";
  EXPECT_THAT(warnings_in(with_top(start + "}]")),
              ElementsAre(HasSubstr("add tenants.b.allow '{tenant: 1, capabilities: []}'")));
  EXPECT_THAT(warnings_in(with_top(start + ", allow: [{tenant: 1, capabilities: []}]}]")),
              IsEmpty());
}

TEST(LostTraffic, ARuleIsHiddenIfAnEarlierOneMatchesAllItsMessages) {
  struct Row {
    std::string first;
    std::string second;
    bool is_hidden;
  };
  const std::string id = sluice::to_string(id_of_name("a/b/c/1"));
  for (const Row& row :
       std::vector<Row>{{"from: ['a/*/*/*']", "from: [a/b/c/1, 'a/x/*/2']", true},
                        {"from: ['a/*/*/*']", "from: [a/b/c/1, b/b/c/1]", false},
                        {"from: [a/b/c/1]", "from: ['a/b/c/*']", false},
                        {"from: [" + id + "]", "from: [a/b/c/1], to: ['@x'], match: abc", true},
                        {"from: [a/b/c/1]", "literal: abc", false},
                        {"to: ['*/*/*/*']", "to: ['@a/b/c/1']", false},
                        {"to: ['@x', '@y']", "to: ['@y'], unreadable: true", true},
                        {"unreadable: true", "unreadable: true, to: ['@y']", true},
                        {"unreadable: true", "to: ['@y']", false},
                        {"literal: abc", "unreadable: true", false},
                        {"literal: pass", "match: password", true},
                        {"literal: pass", "match: 'pass|word'", false},
                        {"literal: pass", "literal: password, bytes: 128", false},
                        {"literal: password", "literal: pass", false},
                        {"match: 'a.c+', bytes: 128", "match: 'a.c+'", true},
                        {"match: 'abc$', bytes: 128", "match: 'abc$'", false},
                        {"match: 'a.c'", "literal: 'a.c', from: [a/b/c/1], bytes: 128", false}}) {
    const auto found = [&](const std::string& tenant) {
      return warnings_in(with_top(
          "tenants: [{id: 1, name: a}, {id: 2, name: b}]\nrules:\n- {name: first, tenant: 1, "
          "action: drop, " +
          row.first + "}\n- {name: second, action: count, tenant: " + tenant + ", " + row.second +
          "}"));
    };
    EXPECT_EQ(found("1").size(), row.is_hidden ? 1U : 0U) << row.first << " / " << row.second;
    EXPECT_THAT(found("1"), testing::Each(HasSubstr("move rules.second --before first")));
    EXPECT_THAT(found("2"), IsEmpty());
  }
}

TEST(LostTraffic, ANonBreakingSpaceIsNamed) {
  EXPECT_THAT(warnings_in(with_top("cluster: {label: 'a\u00a0b'}")),
              ElementsAre(HasSubstr("non-breaking")));
  Gateway gateway;
  gateway.sign_in.grants.push_back({.claim = "groups", .has = "Site\u00a0Ops"});
  EXPECT_THAT(gateway_warnings(gateway), ElementsAre(HasSubstr("non-breaking")));
}

}  // namespace
}  // namespace sluice::config::lost_traffic_test
