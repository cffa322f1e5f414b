// A running agent of the library, whose routers refuse it, or whose files change.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <latch>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "tests/unit/include/sdk/library_fixture.hpp"

namespace library_files_test {
namespace {

using testing::HasSubstr;

class LibraryFiles : public sluice::agentlib::LibraryFixture {
 protected:
  ~LibraryFiles() override {
    for (const std::string& path : paths_)
      std::remove(path.c_str());
  }

  std::string write(const std::string& name, const std::string& text) {
    std::string path = testing::TempDir() + name + std::to_string(::getpid());
    std::ofstream(path + ".new") << text << '\n';
    EXPECT_EQ(std::rename((path + ".new").c_str(), path.c_str()), 0);
    paths_.insert(path);
    return path;
  }
  std::string write_agent(const std::string& name, const std::string& lines) {
    return write(name, "name: acme/test/" + name + "/1\ntenant: 1\n" + lines);
  }
  static void serve_echo(sluice::Agent& server) {
    server.serve("echo", [](const sluice::Message& m) { return std::string(m.text()); });
    server.start();
  }
  // Returns the text of the error; empty if the request was answered.
  static std::string ask(sluice::Agent& asker, const char* to) {
    sluice_error error{};
    sluice_message* reply = nullptr;
    sluice_request(asker.get(), to, "x", 1, 30'000, &reply, &error);
    sluice_free(reply);
    return error.text;
  }

  std::set<std::string> paths_;
};

TEST_F(LibraryFiles, ARefusedAgentIsToldByItsCalls) {
  sluice::Agent asker = agent("acme/test/asker/1");
  sluice_error error;
  EXPECT_EQ(sluice_registered(asker.get(), &error), 0);
  router_.set_refuses(true);
  EXPECT_EQ(sluice_serve(asker.get(), "a", &error), -1);
  sluice_event event;
  ASSERT_EQ(sluice_next(asker.get(), &event, 30'000), 1);
  EXPECT_EQ(sluice_registered(asker.get(), &error), -1);
  EXPECT_EQ(error.retryable, 0);
  EXPECT_EQ(sluice_send(asker.get(), "@a", "", 0, 0, &error), -1);
  EXPECT_EQ(error.reason, SLUICE_DENIED);
  EXPECT_THAT(error.text, HasSubstr("the token is wrong"));
  EXPECT_EQ(sluice_post(asker.get(), "@a", "", 0, &error), -1);
  EXPECT_EQ(error.reason, SLUICE_DENIED);
}

TEST_F(LibraryFiles, OfOffersAtTheSameTimeOnlyTheForbiddenFail) {
  sluice::Agent server = agent("acme/test/echo/1");
  router_.refuse_capability("secret");
  std::vector<std::jthread> threads;
  threads.reserve(12);
  for (int i = 0; i < 12; ++i) {
    threads.emplace_back([&server, i] {
      const std::string name = (i % 3 == 0 ? "secret/" : "open/") + std::to_string(i / 2);
      sluice_error error{};
      sluice_serve(server.get(), name.c_str(), &error);
      EXPECT_EQ(error.reason, i % 3 == 0 ? SLUICE_DENIED : SLUICE_OK) << name << error.text;
    });
  }
  threads.clear();
  sluice_event event;
  EXPECT_EQ(sluice_next(server.get(), &event, 0), 0) << "it was registered all the time";
}

// With a registration each, the agent would send 16 kB.
TEST_F(LibraryFiles, OffersThatWaitShareARegistration) {
  constexpr int kThreads = 30;
  sluice::Agent server = agent("acme/test/echo/1");
  router_.set_up(false);
  const std::uint64_t before = router_.bytes();
  std::latch begun(kThreads);
  std::vector<std::jthread> threads;
  threads.reserve(kThreads);
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&, i] {
      const std::string name = "a-long-name-of-a-plug-in/" + std::to_string(i);
      begun.count_down();
      EXPECT_EQ(sluice_serve(server.get(), name.c_str(), nullptr), 0);
    });
  }
  begun.wait();
  router_.set_up(true);
  threads.clear();
  EXPECT_LT(router_.bytes() - before, 8000U);
}

TEST_F(LibraryFiles, TheRoutersOfTheFileAreFollowedAlsoByName) {
  const sluice::agentlib::ToyRouter second;
  const std::string address = second.address();
  sluice::Agent server(write_agent("echo", "routers: " + router_.address()));
  serve_echo(server);
  write_agent("echo", "routers: localhost" + address.substr(address.find(':')));
  second.wait_for_agents(1);
  sluice::Agent asker = agent("acme/test/asker/1", address);
  EXPECT_EQ(ask(asker, "@echo"), "");
}

TEST_F(LibraryFiles, PayloadKeysChangeHostByHostWithoutAFailedCall) {
  const std::string one = "1: " + std::string(64, 'a') + "\n";
  const std::string two = "2: " + std::string(64, 'b') + "\n";
  const auto sealed = [&](const std::string& name, const std::string& keys) {
    return write_agent(
        name, "routers: " + router_.address() + "\npayload-keys: " + write(name + "-keys", keys));
  };
  sluice::Agent server(sealed("echo", one));
  serve_echo(server);
  sluice::Agent ahead(sealed("ahead", one + two));
  sluice::Agent thief(sealed("thief", one));
  sluice::Agent fresh(sealed("fresh", two));
  EXPECT_EQ(ask(ahead, "@echo"), "");
  EXPECT_THAT(ask(fresh, "@echo"), HasSubstr("payload-keys"));
  write("echo-keys", two);
  while (ask(thief, "@echo").empty())
    ASSERT_EQ(ask(ahead, "@echo"), "");
  EXPECT_EQ(ask(ahead, "@echo"), "");
  EXPECT_EQ(ask(fresh, "@echo"), "");
  EXPECT_THAT(ask(thief, "@echo"), HasSubstr("payload-keys"));
}

TEST_F(LibraryFiles, NoErrorShowsASecretThatIsInTheWrongPlace) {
  sluice::Agent asker = agent("acme/test/asker/1");
  const std::string digits = "c0ffee" + std::string(58, '7');
  for (const std::string& secret : {digits, std::string("sluice-pass1.claims.c0ffee")}) {
    sluice_error error{};
    const auto expect_hidden = [&](int result) {
      EXPECT_EQ(result, -1);
      EXPECT_THAT(error.text, testing::Not(HasSubstr("c0ffee")));
    };
    const auto open = [&](const std::string& file) {
      sluice_options options{};
      options.size = sizeof options;
      options.file = file.c_str();
      sluice_agent* opened = nullptr;
      return sluice_open(&options, &opened, &error);
    };
    expect_hidden(open(secret));
    for (const char* key : {"name: ", "routers: ", "payload-keys: "})
      expect_hidden(open(write_agent("a", "routers: " + router_.address() + "\n" + key + secret)));
    expect_hidden(sluice_send(asker.get(), secret.c_str(), "", 0, 0, &error));
    expect_hidden(sluice_send(asker.get(), ("@" + secret).c_str(), "", 0, 50, &error));
    const char* selector = secret.c_str();
    expect_hidden(sluice_want(asker.get(), &selector, 1, 0, &error));
  }
}

}  // namespace
}  // namespace library_files_test
