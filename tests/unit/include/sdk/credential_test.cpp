// How an agent gets its pass, follows its file, and is warned; in virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <random>
#include <set>

#include "sdk/core/session/session.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib::credential_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr std::uint32_t kIssuedS = 1'700'000'000;

std::string pass_text(std::uint64_t id, std::uint32_t lasts_s = 100'000,
                      const char* service = "acme/prod/web") {
  const std::array<std::uint8_t, 16> key{};
  return agent::make_pass(key, {.tenant = 7,
                                .service = service,
                                .id = id,
                                .issued_s = kIssuedS,
                                .expires_s = kIssuedS + lasts_s})
      .value();
}

class AgentCredential : public testing::Test {
 protected:
  ~AgentCredential() override {
    std::remove(path_.c_str());
    ::unsetenv("SLUICE_PASS");
    ::unsetenv("SLUICE_ROUTERS");
  }

  void write(const std::string& lines) const {
    std::ofstream(path_ + ".new") << lines << "\nrouters: 10.0.0.1\n";
    ASSERT_EQ(std::rename((path_ + ".new").c_str(), path_.c_str()), 0);
  }
  Result<Identity> identity_of(const std::string& lines) const {
    write(lines);
    Identity identity;
    identity.credential_file = path_;
    if (auto ok = read_identity(identity, path_); !ok) return std::unexpected(ok.error());
    if (auto ok = check_identity(identity); !ok) return std::unexpected(ok.error());
    return identity;
  }
  void open(const std::string& pass) {
    session_ = std::make_unique<Session>(identity_of("pass: " + pass).value(), 1400);
  }

  // Plays a router that accepts the passes in `accepted_`.
  void answer(const Session::Request& request) {
    auto envelope = load<Envelope>(request.bytes.data());
    for (ProtobufReader reader(std::string_view(request.bytes).substr(kEnvelopeBytes));
         const auto field = reader.next();) {
      if (field->number == 3) used_ = agent::read_claims(field->bytes).value().id;
    }
    if (envelope.type != std::to_underlying(MessageType::kRegister)) return;
    ProtobufWriter reply;
    if (accepted_.contains(used_)) {
      reply.number(4, 1000).number(18, is_previous_key_);
    } else {
      reply.number(1, 3).bytes(2, "not this one").number(17, knows_passes_);
    }
    envelope.type = std::to_underlying(MessageType::kRegisterReply);
    session_->input(request.router, envelope, reply.take(), now_ns_);
  }
  void run(std::uint64_t seconds) {
    for (const auto end_ns = now_ns_ + seconds * kNsPerSecond; now_ns_ < end_ns;
         now_ns_ += 100 * kNsPerMs) {
      while (const auto request = session_->next({now_ns_, kIssuedS * kNsPerSecond + now_ns_})) {
        answer(*request);
        was_refused_ = was_refused_ || session_->error().has_value();
      }
      if (auto warning = session_->take_credential_warning()) warnings_.push_back(*warning);
    }
  }
  std::string error() const {
    const auto& last = session_->error();
    return last ? last->message() : "";
  }

  std::string path_ = testing::TempDir() + "credential-" + std::to_string(::getpid());
  std::unique_ptr<Session> session_;
  std::uint64_t now_ns_ = kNsPerSecond;
  std::set<std::uint64_t> accepted_ = {1, 2};
  bool knows_passes_ = true;
  bool is_previous_key_ = false;
  std::uint64_t used_ = 0;
  bool was_refused_ = false;
  std::vector<std::string> warnings_;
};

TEST_F(AgentCredential, APassGivesTenantAndName) {
  for (const char* key : {"pass: ", "token: ", ""}) {
    const Identity identity = identity_of(key + pass_text(1)).value();
    EXPECT_EQ(identity.tenant, 7);
    EXPECT_THAT(identity.name, testing::MatchesRegex("acme/prod/web/.*[0-9a-f]{8}"));
    EXPECT_TRUE(check_agent_name(identity.name));
    EXPECT_EQ(identity.id, id_of_name(identity.name));
  }
  EXPECT_EQ(identity_of("name: acme/prod/web/0\n" + pass_text(1)).value().name, "acme/prod/web/0");
}

TEST_F(AgentCredential, WhatContradictsThePassIsRefused) {
  const std::string pass = pass_text(1);
  const auto why = [&](const std::string& lines) { return identity_of(lines).error().message(); };
  EXPECT_THAT(why("name: acme/prod/bank/0\n" + pass), HasSubstr("for the names acme/prod/web/*"));
  EXPECT_THAT(why("tenant: 8\n" + pass), HasSubstr("to tenant 7, not to tenant 8"));
  EXPECT_THAT(why("token: " + std::string(64, 'a') + "\n" + pass), HasSubstr("remove one of them"));
  EXPECT_THAT(why("pass: " + pass.substr(0, pass.size() - 1)),
              HasSubstr(":1: the pass is truncated"));
  EXPECT_EQ(agent::without_passes("'" + pass + "' and " + pass),
            "'sluice-pass1.***' and sluice-pass1.***");
}

TEST_F(AgentCredential, CommentsAndLineEndsChangeNothing) {
  const std::string lines[] = {"name: acme/prod/web/0", "tenant: \"7\"", pass_text(1)};
  std::minstd_rand random(1);
  for (int round = 0; round < 100; ++round) {
    std::string text = round % 2 == 0 ? "" : "\xef\xbb\xbf";
    for (const std::string& line : lines) {
      text += std::array{"", "  ", "\u00a0", "---\n# a: b\r"}[random() % 4];
      text += line + std::array{"", " ", " # a: b", "\t#"}[random() % 4];
      text += std::array{"\n", "\r\n", "\r", "\n\n"}[random() % 4];
    }
    const auto identity = identity_of(text);
    ASSERT_TRUE(identity) << identity.error().message();
    EXPECT_EQ(identity->name, "acme/prod/web/0");
    EXPECT_EQ(identity->pass, agent::parse_pass(pass_text(1)).value());
    EXPECT_THAT(identity->warnings, IsEmpty());
  }
}

TEST_F(AgentCredential, DoubtfulLinesGetAWarning) {
  const Identity twice = identity_of("compress: 1\ncompress: 2\n" + pass_text(1)).value();
  EXPECT_EQ(twice.compress, 2U);
  EXPECT_THAT(twice.warnings,
              testing::ElementsAre(HasSubstr(":2: compress is given twice, and line 1 is")));
  EXPECT_THAT(identity_of("payload-keys:\n" + pass_text(1)).value().warnings,
              testing::ElementsAre(HasSubstr(":1: payload-keys names no file")));
  EXPECT_THAT(identity_of("\x1b[2J: 1").error().message(), HasSubstr("unknown key '?[2J'"));
}

TEST_F(AgentCredential, TheEnvironmentGivesOnlyWhatIsMissing) {
  ::setenv("SLUICE_PASS", (pass_text(2) + "\n").c_str(), 1);
  ::setenv("SLUICE_ROUTERS", "10.0.0.8, 10.0.0.9", 1);
  Identity bare;
  ASSERT_TRUE(check_identity(bare));
  EXPECT_EQ(bare.pass, agent::parse_pass(pass_text(2)).value());
  EXPECT_EQ(bare.routers.size(), 2U);
  const Identity of_file = identity_of(pass_text(1)).value();
  EXPECT_EQ(of_file.pass, agent::parse_pass(pass_text(1)).value());
  EXPECT_EQ(of_file.routers.size(), 1U);
  EXPECT_FALSE(
      identity_of("name: a/b/c/d\ntenant: 1\ntoken: " + std::string(64, 'a')).value().pass);
  ::setenv("SLUICE_PASS", "secret", 1);
  EXPECT_EQ(identity_of("").error().message(),
            "SLUICE_PASS: this is not a pass, which begins with 'sluice-pass1.'");
}

TEST_F(AgentCredential, OnlyTheEnvironmentReroutesEagerRequests) {
  EXPECT_FALSE(identity_of(pass_text(1)).value().reroutes_eager);
  for (const std::string value : {"", "0", "1"}) {
    ::setenv("SLUICE_REROUTE_EAGER", value.c_str(), 1);
    EXPECT_EQ(identity_of(pass_text(1)).value().reroutes_eager, value == "1");
  }
  ::setenv("SLUICE_REROUTE_EAGER", "no", 1);
  EXPECT_EQ(identity_of(pass_text(1)).error().message(), "SLUICE_REROUTE_EAGER must be 0 or 1");
  ::unsetenv("SLUICE_REROUTE_EAGER");
}

TEST_F(AgentCredential, ANewPassIsUsedLongBeforeTheNextHeartbeat) {
  open(pass_text(1));
  run(5);
  write(pass_text(2));
  run(3);
  EXPECT_EQ(used_, 2U);
  EXPECT_FALSE(was_refused_);
  EXPECT_THAT(warnings_, IsEmpty());
}

TEST_F(AgentCredential, TheFileIsReadAgainAfterARefusal) {
  open(pass_text(1));
  run(1);
  accepted_ = {2};
  write(pass_text(2));
  session_->renew(now_ns_);
  run(1);
  EXPECT_EQ(used_, 2U);
  EXPECT_FALSE(was_refused_);
}

TEST_F(AgentCredential, TheEarlierPassServesWhileTheNewOneIsRefused) {
  open(pass_text(1));
  run(1);
  write(pass_text(3));
  run(10);
  EXPECT_EQ(used_, 1U);
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr(path_ + ": the router refused: not this one")));
  accepted_.insert(3);
  run(31);
  EXPECT_EQ(used_, 3U);
  EXPECT_FALSE(was_refused_);

  accepted_ = {1};  // but that one is forgotten by now
  session_->renew(now_ns_);
  run(5);
  EXPECT_EQ(error(), "the router refused: not this one");
}

TEST_F(AgentCredential, AnOfferedPassIsTriedOnceAndByRegistrationsOnly) {
  open(pass_text(1));
  run(1);
  const auto offer = [&](const std::string& text) {
    return session_->offer_pass(agent::parse_pass(text).value(), now_ns_);
  };
  EXPECT_FALSE(offer(pass_text(2, 1000, "acme/prod/bank")));
  ASSERT_TRUE(offer(pass_text(2)));
  run(1);
  EXPECT_TRUE(session_->take_pass_outcome().value_or(fail(ErrorCode::kTimeout, "none")));
  EXPECT_EQ(used_, 2U);
  std::remove(path_.c_str());
  ASSERT_TRUE(offer(pass_text(3)));
  answer({0, session_->question(1, "", {now_ns_, now_ns_})});
  EXPECT_EQ(used_, 2U);
  run(1);
  EXPECT_FALSE(session_->take_pass_outcome().value_or(Status{}));
  accepted_.insert(3);
  run(60);
  EXPECT_EQ(used_, 2U);
  EXPECT_FALSE(was_refused_);
}

TEST_F(AgentCredential, AFileThatCannotBeUsedChangesNothing) {
  open(pass_text(1));
  run(1);
  write(pass_text(2).substr(0, 40));
  run(10);
  write(pass_text(2, 1000, "acme/prod/bank"));
  run(10);
  std::remove(path_.c_str());
  run(10);
  EXPECT_EQ(used_, 1U);
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("truncated"), HasSubstr("acme/prod/bank/*")));
}

TEST_F(AgentCredential, TheProgramIsWarnedOnceOfTheEndAndOfThePreviousKey) {
  open(pass_text(1, 100));
  run(78);
  EXPECT_THAT(warnings_, IsEmpty());
  run(15);
  EXPECT_THAT(warnings_,
              ElementsAre(HasSubstr("of acme/prod/web expires at 2023-11-14 22:15:00 UTC")));
  warnings_.clear();
  is_previous_key_ = true;
  write(pass_text(2));
  run(30);
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("made with the tenant's previous key")));
}

TEST(PassInRequests, LeavesLessRoomForSelectors) {
  const agent::RecordSearch search(std::vector<Id>(100), 450);
  EXPECT_EQ(search.next().value_or(agent::RecordQuestion{}).selectors.size(), 35 * sizeof(Id));
}

TEST_F(AgentCredential, AnOlderRouterIsNamedAsTheReason) {
  accepted_.clear();
  knows_passes_ = false;
  open(pass_text(1));
  run(1);
  EXPECT_THAT(error(), HasSubstr("its release is too old to support passes"));
}

}  // namespace
}  // namespace sluice::agentlib::credential_test
