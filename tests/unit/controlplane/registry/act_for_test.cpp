// The claim with which a pass may name users, and the text that names a user.
#include <gtest/gtest.h>

#include "config/pass_renewal.hpp"
#include "sluice/agent/users.hpp"

namespace sluice::agent::act_for_test {
namespace {

PassClaims desk() {
  return {.tenant = 1,
          .service = "acme/prod/desk",
          .id = 4,
          .expires_s = 2,
          .act_for = {"acme/prod/people", "acme/prod/staff"}};
}

TEST(ActFor, IsAnOptionalClaimThatSurvivesRenewal) {
  PassClaims plain = desk();
  plain.act_for.clear();
  EXPECT_EQ(write_claims(desk()), write_claims(plain) + "\x82\x40\x10" + "acme/prod/people" +
                                      "\x82\x40\x0f" + "acme/prod/staff");
  const std::array<std::uint8_t, 16> key{1};
  for (const PassClaims& claims : {desk(), plain}) {
    const Pass old = parse_pass(make_pass(key, claims).value()).value();
    const Pass next = parse_pass(config::renewed_pass(old, key, 10, 20).value()).value();
    EXPECT_EQ(next.claims.act_for, claims.act_for);
    EXPECT_FALSE(next.claims.has_unknown);
  }
}

TEST(ActFor, AcceptsOnlyServicesAndExcludesUsers) {
  for (const char* entry : {"", "people", "acme/prod/*", "acme/**", "acme/prod/people/ann"}) {
    PassClaims claims = desk();
    claims.act_for.emplace_back(entry);
    EXPECT_FALSE(check_claims(claims)) << entry;
    EXPECT_EQ(read_claims(write_claims(claims)).value(), desk()) << entry;
  }
  PassClaims claims = desk();
  claims.users = true;
  EXPECT_FALSE(check_claims(claims));
  EXPECT_FALSE(may_act_for(claims, "acme/prod/people/ann"));
}

TEST(ActFor, CoversOnlyTheUsersOfTheListedServices) {
  for (const char* user : {"acme/prod/people/ann", "acme/prod/staff/a/b", "acme/prod/people/Jörg"})
    EXPECT_TRUE(may_act_for(desk(), user)) << user;
  for (const char* user : {"acme/prod/desk/ann", "acme/prod/people2/ann", "acme/prod/peopl/e/ann",
                           "ACME/prod/people/ann", "acme/prod/people", "acme/prod/people/"})
    EXPECT_FALSE(may_act_for(desk(), user)) << user;
  EXPECT_FALSE(may_act_for({.service = "acme/prod/people"}, "acme/prod/people/ann"));
}

TEST(UserName, IsAServiceAndAnyNameWithinTheLimit) {
  const UserName user = parse_user("a/b/c/https://id.example/ann b").value();
  EXPECT_EQ(user.service, "a/b/c");
  EXPECT_EQ(user.name, "https://id.example/ann b");
  const std::string longest = "a/b/c/" + std::string(kMaxUserBytes - 6, 'x');
  EXPECT_TRUE(check_user(longest));
  for (const std::string& text :
       {longest + 'x', std::string("a/b/c/x\0y", 9), std::string(), std::string("a/b/c/\xff"),
        std::string("a//c/x"), std::string("a/b/*/x"), std::string("ann")})
    EXPECT_FALSE(check_user(text)) << text;
}

}  // namespace
}  // namespace sluice::agent::act_for_test
