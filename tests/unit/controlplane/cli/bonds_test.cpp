// What the command says about a bond.
#include <gtest/gtest.h>

#include <string>

#include "controlplane/cli/router/doctor.hpp"
#include "fixture.hpp"

namespace sluice::cli::bonds_test {
namespace {

TEST(BondFindings, SayWhatKeepsEachMemberOut) {
  FakeControlPlane router;
  fill(router.state());
  auto& status = router.state().status;
  status.clear_cluster();
  auto& bond = *status.mutable_dataplane()->mutable_ports(0)->mutable_bond();
  bond.set_mode("lacp");
  bond.add_members()->set_state("active");
  auto& member = *bond.add_members();
  member.set_device("0000:3b:00.1");
  member.mutable_partner()->set_system("02:00:00:00:00:09");
  member.mutable_partner()->set_key(7);
  const auto found = [&](const char* state) {
    member.set_state(state);
    std::string text;
    for (const auto& finding : problems_of(status))
      text += finding.message + "; " + finding.remedy;
    return text;
  };
  for (const char* state : {"active", "standby", "unknown"})
    EXPECT_EQ(found(state), "") << state;
  EXPECT_EQ(found("down"),
            "member 0000:3b:00.1 has no link; check the cable and the port at its other end");
  EXPECT_TRUE(found("no-partner").contains("receives no LACP frames; turn on LACP"));
  EXPECT_TRUE(found("other-partner").contains("is connected to 02:00:00:00:00:09 (key 7)"));
  EXPECT_TRUE(
      found("negotiating").contains("is not accepted by its LACP partner 02:00:00:00:00:09"));
  EXPECT_TRUE(found("looped").contains("the bond's own LACP frames"));
  EXPECT_TRUE(router.run({"status"}).out.contains("lacp, 1 of 2 members"));
}

}  // namespace
}  // namespace sluice::cli::bonds_test
