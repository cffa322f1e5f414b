// A control plane with capabilities, and a dataplane that keeps its tables as they are sent. Tests
// add agents, hosts and addresses, and look at the members that messages reach.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "controlplane/delivery/capabilities/capability.hpp"
#include "fake_tables.hpp"
#include "tests/unit/controlplane/routing/tables/forwarding_fixture.hpp"

namespace sluice::controlplane {

class MemberGroupsTest : public ForwardingTest {
 protected:
  MemberGroupsTest() {
    groups_.stop();
    registry_.directory.observe(capabilities_);
    on_change_ = [this](std::uint32_t slot) { capabilities_.agent_changed(slot); };
    connect();
  }

  void connect(std::uint32_t features = link::kMemberGroups) {
    programmer_.feed().start_replay(++sync_, features);
    capabilities_.use(features);
    if (features != 0) pump();
  }
  void pump() {
    while (capabilities_.flush()) {
    }
    while (programmer_.feed().pump(tables_, 1'000'000, 1)) {
    }
  }
  void join(const std::string& name, std::vector<std::string> capabilities,
            std::uint16_t tenant = 4, const char* where = "10.0.0.2:1") {
    const auto added = registry_.directory.claim({.id = id_of_name(name),
                                                  .name = name,
                                                  .tenant = tenant,
                                                  .kind = AgentKind::kRegistered,
                                                  .endpoint = *parse_endpoint(where),
                                                  .capabilities = capabilities},
                                                 ClaimSource::kMessage, 0);
    ASSERT_TRUE(added) << added.error().message();
  }
  void quit(const std::string& name) { ASSERT_TRUE(registry_.directory.remove(id_of_name(name))); }
  void book(const char* address, GroupPolicy policy = GroupPolicy::kRoundRobin,
            std::uint16_t tenant = AddressUse::kAllTenants,
            AddressOrigin origin = AddressOrigin::kConfiguration) {
    ASSERT_TRUE(capabilities_.book().put(
        *Expression::parse(address),
        {.tenant = tenant, .origin = origin, .settings = {.policy = policy}}));
  }

  static Id key(const std::string& address, std::uint16_t tenant = 4, bool trunk = false) {
    return route_key(Expression::parse(address)->id(), tenant,
                     trunk ? kSecrets.trunk : kSecrets.edge);
  }
  // "name name" of the members for messages of this tenant, each as often as it has slots.
  std::string at(const std::string& address, std::uint16_t tenant = 4, bool trunk = false) {
    pump();
    if (!tables_.routes.contains(key(address, tenant, trunk))) return "no route";
    std::vector<std::string> names;
    for (const Id& id : tables_.members_at(key(address, tenant, trunk))) {
      const auto slot = registry_.agents().find(id);
      names.emplace_back(slot == kNoIndex ? "?" : registry_.agents().at(slot).name_view());
    }
    std::ranges::sort(names);
    std::string text;
    for (const auto& name : names)
      text += (text.empty() ? "" : " ") + name.substr(name.rfind('/') + 1);
    return text;
  }

  static constexpr CapabilitySecrets kSecrets{Id{{1, 2, 3}}, Id{{4, 5, 6}}};
  Tenants tenants_;
  std::uint16_t program_ = 0;     // of every agent
  std::uint64_t renewed_ns_ = 0;  // of every agent
  std::function<bool(std::uint32_t slot)> is_overdue_ = [](std::uint32_t) { return false; };
  CapabilityGroups capabilities_{
      registry_.directory,
      forwarding_,
      peers_,
      programmer_,
      tenants_,
      {id_of_name("router/test"), kSecrets},
      {.request_flush = [] {},
       .renewals = {.renewed_ns = [this](std::uint32_t) { return renewed_ns_; },
                    .is_overdue = [this](std::uint32_t slot,
                                         std::uint64_t) { return is_overdue_(slot); }},
       .program_of = [this](std::uint32_t) { return program_; }}};
  FakeTables tables_;
  std::uint8_t sync_ = 0;
};

}  // namespace sluice::controlplane
