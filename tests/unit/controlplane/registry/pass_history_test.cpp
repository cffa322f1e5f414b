// Which passes a router remembers after their agents have left, and what a renewal keeps.
#include "controlplane/registry/credentials/pass_history.hpp"

#include <gtest/gtest.h>

#include <array>
#include <vector>

#include "config/pass_renewal.hpp"

namespace sluice::controlplane::pass_history_test {
namespace {

using Ids = std::vector<std::uint64_t>;

Credential issued(std::uint64_t id, std::uint32_t issued_s, std::uint32_t expires_s,
                  std::string_view service = "a/b/job") {
  return {CredentialKind::kPass, 1, 7, id, issued_s, expires_s, service};
}

Ids ids_in(const PassHistory& history) {
  Ids ids;
  for (const auto& [key, entry] : history.entries())
    ids.push_back(key.id);
  return ids;
}

TEST(PassHistory, OnlyANewerAndLongerPassOfTheSameServiceSupersedes) {
  PassHistory history;
  history.begin_use(issued(1, 100, 1000));
  history.begin_use(issued(2, 200, 300));
  history.begin_use(issued(3, 200, 5000, "a/b/other"));
  EXPECT_EQ(ids_in(history), (Ids{2, 1, 3}));
  history.begin_use(issued(4, 250, 2000));
  history.end_use(issued(1, 100, 1000));  // the last old replica of a rolling deployment
  EXPECT_EQ(ids_in(history), (Ids{4, 3}));
}

TEST(PassHistory, AForgottenCopyStaysUntilItExpires) {
  PassHistory history;
  for (int night = 0; night < 2; ++night) {
    history.begin_use(issued(1, 100, 1000));
    history.begin_use(issued(2, 200, 2000));
  }
  EXPECT_EQ(ids_in(history), (Ids{1, 2}));
  history.tick(1000);
  EXPECT_EQ(ids_in(history), Ids{2});
}

TEST(PassHistory, TheLatestRevocationOfAPassCounts) {
  PassHistory history;
  history.note_revocation({.time_ns = 20, .tenant = 1, .id = 7, .in_force = true});
  history.note_revocation({.time_ns = 10, .tenant = 1, .id = 7, .in_force = false});
  history.tick(UINT32_MAX);
  EXPECT_TRUE(history.was_revoked(1, 7));
  EXPECT_FALSE(history.was_revoked(2, 7));
  history.note_revocation({.time_ns = 30, .tenant = 1, .id = 7, .in_force = false});
  EXPECT_FALSE(history.was_revoked(1, 7));
}

TEST(PassRenewal, KeepsEveryClaimIncludingUnknownOptionalOnes) {
  const std::array<std::uint8_t, 16> old_key{1};
  const std::array<std::uint8_t, 16> new_key{2};
  agent::PassClaims claims{.tenant = 1,
                           .service = "a/b/c",
                           .id = 4,
                           .issued_s = 1,
                           .expires_s = 2,
                           .offer = {"x"},
                           .weight = 3,
                           .instances = 5,
                           .call = {"y"},
                           .want = std::vector<std::string>{"city"},
                           .sealed = true,
                           .users = true,
                           .tools = {"s/t"}};
  const std::string optional = ProtobufWriter().bytes(agent::kFirstOptionalClaim, "later").take();
  const auto old =
      agent::parse_pass(agent::sign_claims(old_key, optional + write_claims(claims))).value();
  const auto next = agent::parse_pass(config::renewed_pass(old, new_key, 10, 20).value()).value();
  EXPECT_TRUE(config::is_signed_by(next, new_key));
  EXPECT_FALSE(config::is_signed_by(next, old_key));
  EXPECT_TRUE(next.bytes.contains(optional));
  EXPECT_NE(std::exchange(claims.id, next.claims.id), next.claims.id);
  claims.issued_s = 10;
  claims.expires_s = 20;
  claims.key = agent::key_id(new_key);
  EXPECT_EQ(next.claims, claims);
}

TEST(PassRenewal, OnlyTheReservedClaimsAreOptional) {
  const std::string known =
      agent::write_claims({.tenant = 1, .service = "a/b/c", .id = 4, .expires_s = 2});
  for (const auto& [field, is_refused] :
       {std::pair(1023U, true), {1024, false}, {2047, false}, {2048, true}}) {
    const auto claims = agent::read_claims(known + ProtobufWriter().number(field, 1).take());
    EXPECT_EQ(claims.value().has_unknown, is_refused) << field;
  }
}

}  // namespace
}  // namespace sluice::controlplane::pass_history_test
