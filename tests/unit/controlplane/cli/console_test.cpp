// The console without a browser: who gets an answer, which commands can be reached, and what it
// makes of counters. Also the findings and options that were made for it.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <random>

#include "controlplane/cli/console/site.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/parse.hpp"
#include "fixture.hpp"

namespace sluice::cli::console_test {
namespace {

using Words = std::vector<std::string>;

class Console : public testing::Test {
 protected:
  Console() { fill(router_.state()); }

  static web::Request get(std::string path, web::Pairs query = {}) {
    return {"GET", std::move(path), std::move(query), "127.0.0.1:9465", {}, "Bearer sesame"};
  }
  int status_of(const web::Request& request) { return site_.answer(request, 9465).status; }
  nlohmann::json json_of(const web::Request& request) {
    return nlohmann::json::parse(site_.answer(request, 9465).body);
  }

  FakeControlPlane router_;
  web::Queries queries_{router_.socket(), {"sluice"}, {}};
  web::Sampler sampler_{router_.socket()};
  web::Site site_{{"sesame",
                   {"https://sluice.example.com", "http://proxy.example:8080"},
                   test::source_path("controlplane/cli/console/pages")},
                  queries_,
                  sampler_};
};

TEST_F(Console, AnswersWhatTheCommandPrints) {
  const auto got = json_of(
      get("/api/capability/members", {{"address", "translate/* and gpu"}, {"tenant", "research"}}));
  EXPECT_EQ(got["command"], "sluice capability members 'translate/* and gpu' --tenant research");
  const auto ran =
      router_.run({"capability", "members", "translate/* and gpu", "--tenant", "1", "--json"});
  EXPECT_EQ(got["answer"], nlohmann::json::parse(ran.out));
  EXPECT_EQ(json_of(get("/api/agent/show", {{"agent", "a/b/c/d"}}))["error"]["code"], "not found");
}

TEST_F(Console, GivesItsPagesThePhrasesThatTheCommandsReplace) {
  const std::string module = site_.answer(get("/old-phrases.js"), 9465).body;
  ASSERT_TRUE(module.starts_with("export default ["));
  const auto phrases = nlohmann::json::parse(module.substr(module.find('[')));
  EXPECT_EQ(phrases.size(), old_phrases().size());
  EXPECT_EQ(std::ranges::count(phrases, nlohmann::json{"sealed calls", "encrypted calls", ""}), 1);
}

TEST_F(Console, RefusesWithoutTheSecretAndForOtherSites) {
  const auto with = [&](auto field, const char* value, const char* path = "/api/drops") {
    auto request = get(path);
    request.*field = value;
    return status_of(request);
  };
  for (const char* wrong : {"", "Bearer ", "Bearer sesam", "Bearer sesame1", "sesame"})
    EXPECT_EQ(with(&web::Request::authorization, wrong), 401) << wrong;
  for (const char* path : {"/", "/api/drops"}) {
    for (const char* host : {"", "other.example", "127.0.0.1", "127.0.0.1:1", "localhost:94650",
                             "127.0.0.1:9465.other.example", "example.com", "proxy.example:1"})
      EXPECT_EQ(with(&web::Request::host, host, path), 403) << host;
    for (const char* origin : {"", "null", "http://localhost:3000", "http://sluice.example.com"})
      EXPECT_EQ(with(&web::Request::origin, origin, path), 403) << origin;
    EXPECT_EQ(with(&web::Request::method, "POST", path), 405);
  }
  EXPECT_TRUE(router_.state().requests.empty());
  for (const char* host : {"LocalHost:9465", "sluice.example.com", "sluice.example.com:443",
                           "proxy.example:8080", "proxy.example"})
    EXPECT_EQ(with(&web::Request::host, host), 200) << host;
  EXPECT_EQ(with(&web::Request::origin, "https://sluice.example.com"), 200);
}

TEST_F(Console, LeavesAuthorizationToAProxyAndNamesAWrongHost) {
  auto request = get("/api/drops");
  request.authorization = "Basic b3BzOndvcmQ=";
  request.secret = "sesam";
  EXPECT_EQ(status_of(request), 401);
  request.secret = "sesame";
  EXPECT_EQ(status_of(request), 200);
  request.host = "other.example";
  EXPECT_TRUE(site_.answer(request, 9465).body.contains("Host says 'other.example'"));
}

TEST_F(Console, ReachesNoOtherCommandOptionOrFile) {
  for (const char* path : {"/api/agent/delete", "/api/agent/token", "/api/stats", "/api/console",
                           "/../site.cpp", "/../pages/app.js", "//etc/passwd", "/.js"})
    EXPECT_EQ(status_of(get(path)), 404) << path;
  for (const char* option : {"socket", "config", "wait", "help", ""})
    EXPECT_EQ(status_of(get("/api/status", {{option, "1"}})), 400) << option;
  for (const web::Pairs& query : {web::Pairs{}, web::Pairs{{"limit", "1001"}}})
    EXPECT_EQ(json_of(get("/api/agent/list", query))["error"]["code"], "invalid argument");
  EXPECT_TRUE(router_.state().requests.empty());
  EXPECT_EQ(status_of(get("/app.js")), 200);
}

TEST(ConsoleWords, NoValueBecomesAnOption) {
  const Words pieces = {"--socket", "--help", "-h", "--", "-", "=", "'", " ", "a", "/", "1"};
  std::mt19937 random(1);
  const auto text = [&] {
    std::string made;
    for (auto n = random() % 3; n-- > 0;)
      made += pieces[random() % pieces.size()];
    return made;
  };
  for (int round = 0; round < 2000; ++round) {
    for (const auto& words :
         {web::words_of("capability/show", {{"address", text()}, {"address", text()}}),
          web::words_of("port/show", {{"port", text()}}),
          web::words_of("agent/list", {{"search", text()}})}) {
      const auto args = parse(words.value());
      EXPECT_TRUE(!args || (!args->help && !args->has("socket"))) << web::shell_line(*words);
    }
  }
  EXPECT_EQ(web::shell_line({"a/b", "$(x)", "it's", ""}), R"(a/b '$(x)' 'it'\''s' '')");
}

TEST(ConsoleUrl, BecomesTheOriginThatABrowserSends) {
  EXPECT_EQ(web::origin_of("https://Sluice.example.com:443/r1/").value(),
            "https://sluice.example.com");
  EXPECT_EQ(web::origin_of("http://[::1]:8000").value(), "http://[::1]:8000");
  for (const char* wrong : {"", "example.com", "ftp://a", "http://", "http://a b", "http://u@a"})
    EXPECT_FALSE(web::origin_of(wrong)) << wrong;
  EXPECT_EQ(run_words({"console", "--port", "65536"}).status, kWrongUsage);
}

TEST(RecentRates, DropsAreAFindingForAMinuteAndOldOnesNever) {
  web::RecentRates rates;
  const auto add = [&](std::uint64_t second, std::uint64_t dropped, std::uint64_t instance = 1) {
    api::StatsReply stats;
    stats.set_taken_ns(second * 1'000'000'000);
    stats.set_dataplane_instance(instance);
    stats.add_ports()->set_port("p1");
    auto& drop = *stats.mutable_ports(0)->mutable_counters()->add_drops();
    drop.set_reason("too_big");
    drop.set_text("too large");
    drop.set_remedy("send less");
    drop.set_count(dropped);
    api::DropsReply drops;
    *drops.add_ports()->add_drops() = drop;
    rates.add(stats, drops, second * 1000);
  };
  add(1, 500);
  add(2, 500);
  EXPECT_TRUE(rates.findings(2000).empty());
  add(4, 506);
  add(5, 9000, 2);  // another dataplane
  EXPECT_EQ(
      rates.findings(64'000),
      (Findings{{Severity::kNote, "drops too_big",
                 "too large: 6 messages dropped in the last minute, from port p1", "send less"}}));
  EXPECT_TRUE(rates.findings(64'001).empty());
  JsonWriter json;
  rates.write(json.begin_object(), 2000, 5000);
  const auto samples = nlohmann::json::parse(json.end_object().take())["samples"];
  ASSERT_EQ(samples.size(), 1U);
  EXPECT_EQ(samples[0]["drops"]["too_big"], 3);
}

TEST_F(Console, StatusNamesAFullDiskAndARouterThatIsGone) {
  api::StatusReply& status = router_.state().status;
  status.mutable_cluster()->add_unreachable("r3");
  status.mutable_cluster()->add_unreachable("r4");
  for (const std::uint64_t free_mb : {63U, 1024U}) {
    auto& disk = *status.add_disks();
    disk.set_free_bytes(free_mb << 20);
    disk.set_total_bytes(std::uint64_t{1} << 40);
  }
  const Findings found = problems_of(status);
  ASSERT_EQ(found.size(), 3U);
  EXPECT_EQ(found[0].check, "disk");
  EXPECT_EQ(found[1].message, "r3: no connection to 192.0.2.3:7601");
  EXPECT_TRUE(found[1].remedy.contains("sluice node force-leave r3"));
  EXPECT_EQ(found[2].message, "r4: it is not responding");
}

TEST_F(Console, AgentListLeavesTheSearchToTheRouter) {
  const auto ran =
      router_.run({"agent", "list", "--search", "TRANSLATE/7", "--limit", "5", "--json"});
  EXPECT_EQ(router_.state().requests.back(), R"(List limit: 5 name_part: "TRANSLATE/7")");
  EXPECT_EQ(nlohmann::json::parse(ran.out)["agents"].size(), 1U);
}

}  // namespace
}  // namespace sluice::cli::console_test
