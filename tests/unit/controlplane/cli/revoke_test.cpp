// What `sluice revoke` sends, and when it fails.
#include <gtest/gtest.h>

#include <fstream>
#include <string>
#include <vector>

#include "fixture.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli::revoke_test {
namespace {

using Words = std::vector<std::string>;

class Revoke : public testing::Test {
 protected:
  Revoke() { fill(router_.state()); }
  FakeControlPlane router_;
};

TEST_F(Revoke, FailsUnlessAllRoutersConfirm) {
  const Words words{"revoke", "acme/prod/web", "--tenant", "1"};
  api::RevokeReply& reply = router_.state().revoked;
  reply.set_error("disk full");
  EXPECT_EQ(router_.run(words).status, kFailed);
  reply.clear_error();
  *reply.mutable_unconfirmed() = router_.state().revocations[0].unconfirmed();
  const auto ran = router_.run(words);
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_TRUE(ran.out.contains("not confirmed by r3: its control plane")) << ran.out;
}

TEST_F(Revoke, WarnsOfAClockThatIsBehind) {
  const Words words{"revoke", "acme/prod/web", "--tenant", "1"};
  EXPECT_FALSE(router_.run(words).err.contains("clock"));
  api::Revocation& record = *router_.state().revoked.add_revocations();
  record.set_kind("pattern");
  record.set_time_ns(realtime_ns() + 3600 * kNsPerSecond);
  EXPECT_TRUE(router_.run(words).err.contains("clock seems to be behind"));
}

TEST_F(Revoke, SendsManyInPiecesAndNeverASecret) {
  Words words{"revoke", "--tenant", "1"};
  words.resize(words.size() + 1001, "0123456789abcdef");
  EXPECT_EQ(router_.run(words).status, kDone);
  ASSERT_EQ(router_.state().requests.size(), 2U);
  EXPECT_EQ(router_.state().requests[1],
            R"(Revoke tenant: 1 what: "0123456789abcdef" wait_ms: 3000)");
  const std::string token(64, 'a');
  const auto ran = router_.run({"revoke", token, "--tenant", "1"});
  EXPECT_NE(ran.status, kDone);
  EXPECT_FALSE(ran.err.contains(token));
  EXPECT_EQ(router_.state().requests.size(), 2U);
}

TEST_F(Revoke, TakesNameAndTenantFromTheFileOfAToken) {
  const std::string file = router_.socket() + ".agent";
  std::ofstream(file) << "# an agent\nname: a/b/c/1\r\ntenant: 7\ntoken: 0123\n";
  EXPECT_EQ(router_.run({"revoke", "--file", file, "--wait", "0.5"}).status, kDone);
  EXPECT_NE(router_.run({"revoke", "--file", file, "--tenant", "1"}).status, kDone);
  std::ofstream(file) << "pass: sluice-pass1.cut\n";
  EXPECT_TRUE(router_.run({"revoke", "--file", file}).err.contains("truncated"));
  EXPECT_EQ(router_.state().requests, Words{R"(Revoke tenant: 7 what: "a/b/c/1" wait_ms: 500)"});
}

}  // namespace
}  // namespace sluice::cli::revoke_test
