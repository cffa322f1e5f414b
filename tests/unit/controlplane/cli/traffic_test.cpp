// ping, send and listen against a made-up router on loopback.
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <thread>

#include "fake_switch.hpp"
#include "fixture.hpp"
#include "sluice/agent/agent.hpp"

namespace sluice::cli::traffic_test {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using Words = std::vector<std::string>;

// As the process runs it: with real sleeps. `listening` is set when it says that it listens, or
// shows the first answer to a ping.
Ran run_real(const Words& words, std::atomic<bool>* listening = nullptr) {
  Ran ran;
  Environment environment;
  const auto into = [listening](std::string& stream) {
    return [listening, &stream](std::string_view text) {
      stream += text;
      const bool begins =
          text.starts_with("listening") || text.starts_with("1: ") || text.starts_with(" 1  ");
      if (listening != nullptr && begins) *listening = true;
    };
  };
  environment.out = [take = into(ran.out)](std::string_view text) {
    take(text);
    return 0;
  };
  environment.err = into(ran.err);
  // lint: allow sleep: the pauses of the product; the test itself waits for nothing here
  environment.sleep = [](std::chrono::nanoseconds time) { std::this_thread::sleep_for(time); };
  environment.default_config = "/nowhere/sluice.yaml";
  ran.status = run(words, environment);
  return ran;
}

template <class Condition>
bool comes_true(const Condition& condition) {
  const auto deadline = monotonic_ns() + 20 * kNsPerSecond;
  while (!condition() && monotonic_ns() < deadline)
    ::poll(nullptr, 0, 1);
  return condition();
}

class Traffic : public testing::Test {
 protected:
  Words words(Words command, const std::string& name) const {
    command.insert(command.end(),
                   {"--router", switch_.endpoint(), "--name", name, "--tenant", "1"});
    return command;
  }
  // Runs `listen` beside the test; returns when it listens.
  std::thread start_listener(Words command, Ran& heard) {
    std::thread thread([this, command = std::move(command), &heard] {
      heard = run_real(words(command, "t/t/in/1"), &listening_);
    });
    const auto deadline = monotonic_ns() + 10 * kNsPerSecond;
    while (!listening_ && monotonic_ns() < deadline)
      std::this_thread::yield();
    EXPECT_TRUE(listening_);
    return thread;
  }

  std::atomic<bool> listening_ = false;
  FakeSwitch switch_;
};

TEST_F(Traffic, MessagesSentArePlayedBackByTheListener) {
  Ran heard;
  std::thread listener =
      start_listener({"listen", "--count", "5000", "--timeout", "20", "--json"}, heard);
  const auto sent = run_real(words({"send", "t/t/in/1", "--count", "5k", "--rate", "50k", "--size",
                                    "100", "--class", "6", "--lifetime", "1", "--json"},
                                   "t/t/out/1"));
  listener.join();
  ASSERT_EQ(sent.status, kDone) << sent.err;
  ASSERT_EQ(heard.status, kDone) << heard.err;
  EXPECT_EQ(heard.err, "listening\n");
  const auto s = json::parse(sent.out);
  EXPECT_EQ(s["sent"], 5000);
  EXPECT_EQ(s["errors"], 0);
  EXPECT_GT(s["duration_ns"], 90'000'000);  // 4999 gaps of 20 us are 99.98 ms
  const auto h = json::parse(heard.out);
  EXPECT_EQ(h["received"], 5000);
  EXPECT_EQ(h["lost"], 0);
  EXPECT_EQ(h["reordered"], 0);
  EXPECT_EQ(h["payload_bytes"], 500'000);
  EXPECT_EQ(h["senders"], 1);
  EXPECT_EQ(h["one_way"]["count"], 5000);
  EXPECT_LE(h["one_way"]["p50_ns"], h["one_way"]["p999_ns"]);
  EXPECT_EQ(switch_.traffic_class, 6);
  EXPECT_EQ(switch_.lifetime, 11);
  EXPECT_EQ(switch_.registered, 2u);
  EXPECT_EQ(switch_.left, 2u);
}

TEST_F(Traffic, LossesAreCountedBySequence) {
  switch_.lose_every = 10;
  Ran heard;
  std::thread listener = start_listener({"listen", "--count", "181", "--timeout", "20"}, heard);
  // 202 messages, of which 20 are lost; the last one seen is number 201 of them.
  const auto sent = run_real(words({"send", "t/t/in/1", "--count", "202"}, "t/t/out/1"));
  listener.join();
  EXPECT_EQ(sent.status, kDone) << sent.err;
  EXPECT_EQ(heard.status, kDone) << heard.out << heard.err;
  EXPECT_NE(heard.out.find("20 (9.95 %)"), std::string::npos) << heard.out;
}

TEST_F(Traffic, ALatecomerIsAFailureOfTheListener) {
  const auto ran = run_real(words({"listen", "--count", "1", "--timeout", "50ms"}, "t/t/in/1"));
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_NE(ran.out.find("0 messages from 0 senders"), std::string::npos) << ran.out;
}

// The token was changed, or the name is somebody else's by now.
TEST_F(Traffic, AListenerSaysThatItIsNotRegisteredAnyMore) {
  switch_.refusals = 1;
  const auto back = run_real(words({"listen", "--timeout", "2600ms"}, "t/t/in/1"));
  EXPECT_NE(back.err.find("no longer registered: "), std::string::npos) << back.err;
  EXPECT_NE(back.err.find("registered again\n"), std::string::npos) << back.err;
  EXPECT_EQ(back.status, kDone);

  switch_.refusals = 100;
  const auto lost = run_real(words({"listen", "--timeout", "1300ms"}, "t/t/in/2"));
  EXPECT_NE(lost.err.find("no longer registered: "), std::string::npos) << lost.err;
  EXPECT_EQ(lost.status, kFailed);
}

TEST_F(Traffic, AListenerKeepsItsLeaseWithShortHeartbeats) {
  switch_.gives_tickets = true;
  Ran heard;
  std::thread listener = start_listener({"listen"}, heard);
  EXPECT_TRUE(comes_true([&] { return switch_.short_heartbeats >= 1; }));
  const unsigned registrations = switch_.registrations;
  EXPECT_TRUE(comes_true([&] { return switch_.short_heartbeats >= 2; }));
  EXPECT_EQ(switch_.registrations, registrations);
  ::pthread_kill(listener.native_handle(), SIGINT);
  listener.join();
  EXPECT_EQ(heard.status, kDone) << heard.err;
}

// The library gives up a router after four probes, 25 ms apart. Three registrations would take 1.5
// s.
TEST_F(Traffic, AListenerLeavesADeadRouterAfterTheProbesOfTheLibrary) {
  FakeSwitch first;
  first.heartbeat_s = 3600;
  Ran heard;
  std::thread listener = start_listener({"listen", "--json", "--router", first.endpoint()}, heard);
  EXPECT_TRUE(comes_true([&] { return switch_.standbys >= 1; }));
  first.is_dead = true;
  const unsigned registrations = first.registrations;
  // Only the standby delivers these.
  const auto sent = run_real(
      words({"send", "t/t/in/1", "--no-register", "--count", "40", "--rate", "100"}, "t/t/out/1"));
  EXPECT_EQ(sent.status, kDone) << sent.err;
  EXPECT_TRUE(comes_true([&] { return switch_.registrations >= 1; }));
  EXPECT_TRUE(comes_true([&] { return first.probes >= 4; }));
  EXPECT_EQ(first.registrations, registrations);
  // The listener answers this after it has read the reply to its registration.
  EXPECT_TRUE(comes_true([&] {
    return run_real(words({"ping", "t/t/in/1", "--count", "1"}, "t/t/ping/1")).status == kDone;
  }));
  ::pthread_kill(listener.native_handle(), SIGINT);
  listener.join();
  EXPECT_EQ(json::parse(heard.out)["router"], switch_.endpoint());
  EXPECT_EQ(json::parse(heard.out)["received"], 40);
  EXPECT_EQ(heard.err, "listening\nregistered at router " + switch_.endpoint() + "\n");
}

TEST_F(Traffic, ASenderWatchesItsRouterAndDoesNotCountTheProbes) {
  FakeSwitch first;
  const auto sent = run_real(words({"send", "t/t/in/1", "--count", "50", "--rate", "100", "--json",
                                    "--router", first.endpoint()},
                                   "t/t/out/1"));
  EXPECT_EQ(sent.status, kDone) << sent.out << sent.err;
  EXPECT_GE(first.probes, 1u);
  EXPECT_EQ(json::parse(sent.out)["echoes_or_data_received"], 0);
}

TEST_F(Traffic, AnAgentAnswersItsOwnPing) {
  const auto ran = run_real(words({"ping", "t/t/ping/1", "--count", "1"}, "t/t/ping/1"));
  EXPECT_EQ(ran.status, kDone) << ran.out << ran.err;
}

TEST_F(Traffic, ListenShowsMessages) {
  Ran heard;
  std::thread listener = start_listener(
      {"listen", "--count", "1", "--timeout", "20", "--show", "--capability", "greet"}, heard);
  const auto sent = run_real(
      words({"send", "greet", "--capability", "--text", "hello\x1b", "--tag", "9"}, "t/t/out/1"));
  listener.join();
  EXPECT_EQ(sent.status, kDone) << sent.err;
  EXPECT_NE(heard.out.find("class 3 tag 9, 6 bytes: hello?\n"), std::string::npos) << heard.out;
}

TEST_F(Traffic, DataCanNameAFileAndTextCannot) {
  Ran heard;
  std::thread listener = start_listener(
      {"listen", "--count", "3", "--timeout", "20", "--show", "--capability", "@greet"}, heard);
  for (const char* payload : {"--data=hello", "--data=@/dev/null", "--text=@ann"})
    EXPECT_EQ(run_real(words({"send", "@greet", payload}, "t/t/out/1")).status, kDone) << payload;
  listener.join();
  for (const char* line : {", 5 bytes: hello\n", ", 0 bytes", ", 4 bytes: @ann\n"})
    EXPECT_TRUE(heard.out.contains(line)) << heard.out;
}

TEST_F(Traffic, SendTakesAnExpressionAsCapability) {
  Ran heard;
  std::thread listener =
      start_listener({"listen", "--count", "1", "--timeout", "20", "--capability", "greet"}, heard);
  const auto sent =
      run_real(words({"send", "greet and not beta", "--capability", "--notify"}, "t/t/out/1"));
  listener.join();
  EXPECT_EQ(sent.status, kDone) << sent.out << sent.err;
  EXPECT_EQ(heard.status, kDone) << heard.out;

  const auto wrong = run_real(words({"send", "not beta", "--capability"}, "t/t/out/1"));
  EXPECT_EQ(wrong.status, kWrongUsage);
  EXPECT_NE(wrong.err.find("add a name without 'not'"), std::string::npos) << wrong.err;
  const auto no_flag = run_real(words({"send", "greet and beta"}, "t/t/out/1"));
  EXPECT_EQ(no_flag.status, kWrongUsage);
  EXPECT_NE(no_flag.err.find("add --capability"), std::string::npos) << no_flag.err;
}

TEST_F(Traffic, NoticesAreCountedByReason) {
  const auto ran = run_real(words({"send", "t/t/nobody/1", "--count", "30", "--rate", "10k",
                                   "--wait-notices", "300ms", "--json"},
                                  "t/t/out/1"));
  EXPECT_EQ(ran.status, kFailed) << ran.err;
  EXPECT_EQ(json::parse(ran.out)["notices"], (json{{"unknown destination", 30}}));
  const auto asked = run_real(words({"send", "t/t/nobody/1", "--notify", "--json"}, "t/t/out/1"));
  EXPECT_EQ(asked.status, kFailed) << asked.err;
  EXPECT_EQ(json::parse(asked.out)["notices"], (json{{"unknown destination", 1}}));
}

TEST_F(Traffic, SendFlagsTheFirstMessageAndSaysHowToSeeItsWay) {
  const auto text = run_real(words({"send", "t/t/no/1", "--count", "3", "--trace"}, "t/t/out/1"));
  EXPECT_EQ(text.status, kDone) << text.err;
  EXPECT_NE(text.out.find("sluice trace --source t/t/out/1 --destination t/t/no/1 --sequence "),
            std::string::npos)
      << text.out;
  EXPECT_EQ(switch_.flagged, 1u);
}

TEST_F(Traffic, PingMeasuresRoundTrips) {
  Ran heard;
  std::thread listener = start_listener({"listen", "--timeout", "1500ms"}, heard);
  const Words ping = {"ping", "t/t/in/1", "--count", "5", "--interval", "10ms", "--size", "32"};
  const auto text = run_real(words(ping, "t/t/ping/1"));
  Words as_json = ping;
  as_json.emplace_back("--json");
  const auto j = run_real(words(as_json, "t/t/ping/1"));
  listener.join();
  EXPECT_EQ(text.status, kDone) << text.err;
  EXPECT_NE(text.out.find("1: answer from " + to_string(id_of_name("t/t/in/1")) + ": 32 bytes in"),
            std::string::npos)
      << text.out;
  EXPECT_NE(text.out.find("5 sent, 5 answered, 0 % lost\nround trip p50 "), std::string::npos)
      << text.out;
  EXPECT_EQ(json::parse(j.out)["answered"], 5);
  EXPECT_EQ(json::parse(j.out)["round_trip"]["count"], 5);
}

TEST_F(Traffic, PingWithoutPausesReadsAnswersMeanwhile) {
  Ran heard;
  std::thread listener = start_listener({"listen", "--timeout", "1500ms"}, heard);
  const auto j = run_real(
      words({"ping", "t/t/in/1", "--count", "500", "--interval", "0", "--json"}, "t/t/ping/1"));
  listener.join();
  EXPECT_EQ(json::parse(j.out)["answered"], 500) << j.out << j.err;
}

TEST_F(Traffic, PingShowsTheRoutersOnTheWay) {
  switch_.routers = 2;
  Ran heard;
  std::thread listener = start_listener({"listen", "--timeout", "1500ms"}, heard);
  const auto j = run_real(words({"ping", "t/t/in/1", "--route", "--json"}, "t/t/ping/1"));
  const auto text = run_real(words({"ping", "t/t/no/1", "--route"}, "t/t/ping/1"));
  listener.join();
  ASSERT_EQ(j.status, kDone) << j.err;
  const auto hops = json::parse(j.out)["hops"];
  ASSERT_EQ(hops.size(), 3u) << j.out;
  EXPECT_EQ(hops[0]["answers"][0]["name"], "router/0");
  EXPECT_EQ(hops[1]["answers"][0]["id"], to_string(id_of_name("router/1")));
  EXPECT_EQ(hops[2]["answers"][0]["id"], to_string(id_of_name("t/t/in/1")));
  EXPECT_EQ(hops[2]["answers"][0]["round_trips_ns"].size(), 3u);
  EXPECT_EQ(text.status, kFailed);
  EXPECT_TRUE(text.out.starts_with(" 1  router/0  ")) << text.out;
  EXPECT_TRUE(text.out.ends_with("not delivered: unknown destination\n")) << text.out;
}

TEST_F(Traffic, PingSaysWhyNobodyAnswers) {
  const auto nobody = run_real(words({"ping", "t/t/no/1", "--count", "1"}, "t/t/ping/1"));
  EXPECT_EQ(nobody.status, kFailed);
  EXPECT_NE(nobody.out.find("1: not delivered: unknown destination\n"), std::string::npos)
      << nobody.out;
  // A registered agent that never reads its socket.
  agent::Options silent;
  silent.name = "t/t/silent/1";
  silent.tenant = 1;
  silent.router = *parse_endpoint(switch_.endpoint());
  auto other = agent::Agent::create(silent);
  ASSERT_TRUE(other && other->register_with_router(5s));
  const auto lost = run_real(
      words({"ping", "t/t/silent/1", "--count", "2", "--interval", "1ms", "--timeout", "50ms"},
            "t/t/ping/1"));
  EXPECT_EQ(lost.status, kFailed);
  EXPECT_NE(lost.out.find("2 sent, 0 answered, 100 % lost"), std::string::npos) << lost.out;
}

TEST_F(Traffic, CtrlCEndsARunWithItsResultAndGivesTheLeaseBack) {
  Ran heard;
  // The signal goes to the thread that listens, as it would to a process of one thread.
  std::thread listener = start_listener({"listen"}, heard);
  ::pthread_kill(listener.native_handle(), SIGINT);
  listener.join();
  EXPECT_EQ(heard.status, kDone) << heard.err;
  EXPECT_NE(heard.out.find("received"), std::string::npos);
  EXPECT_EQ(switch_.unregistered, 1u);
}

TEST_F(Traffic, AListenerCountsWhatArrivedBeforeCtrlC) {
  std::string out;
  Environment environment;
  environment.out = [&](std::string_view text) {
    out += text;
    return 0;
  };
  // The listener stands still while it says that it listens.
  environment.err = [&](std::string_view text) {
    EXPECT_EQ(text, "listening\n");
    EXPECT_EQ(run_real(words({"send", "t/t/in/1", "--count", "100"}, "t/t/out/1")).status, kDone);
    ::pthread_kill(::pthread_self(), SIGINT);
  };
  environment.default_config = "/nowhere/sluice.yaml";
  EXPECT_EQ(run(words({"listen", "--json"}, "t/t/in/1"), environment), kDone);
  EXPECT_EQ(json::parse(out)["received"], 100);
}

// The agent answers its own requests, so the second one is on its way when the first is answered.
TEST_F(Traffic, CtrlCLosesNoPingThatIsOnItsWay) {
  std::string out;
  Environment environment;
  environment.out = [&](std::string_view text) {
    if (out.empty()) ::pthread_kill(::pthread_self(), SIGINT);
    out += text;
    return 0;
  };
  environment.err = [](std::string_view) {};
  environment.default_config = "/nowhere/sluice.yaml";
  const Words ping{"ping", "t/t/ping/1", "--count", "20", "--interval", "1us", "--timeout", "60"};
  EXPECT_EQ(run(words(ping, "t/t/ping/1"), environment), kDone) << out;
  EXPECT_NE(out.find("\n2: answer from"), std::string::npos) << out;
}

TEST_F(Traffic, CtrlCEndsAPingThatWaits) {
  switch_.routers = 1;
  agent::Options silent;
  silent.name = "t/t/silent/1";
  silent.tenant = 1;
  silent.router = *parse_endpoint(switch_.endpoint());
  auto other = agent::Agent::create(silent);
  ASSERT_TRUE(other && other->register_with_router(5s));
  for (const Words& command : {Words{"ping", "t/t/no/1", "--interval", "60"},
                               Words{"ping", "t/t/silent/1", "--route", "--timeout", "60"}}) {
    std::atomic<bool> waits = false;
    Ran ran;
    std::thread pinging([&] { ran = run_real(words(command, "t/t/ping/1"), &waits); });
    while (!waits)
      std::this_thread::yield();
    const std::uint64_t begun = monotonic_ns();
    ::pthread_kill(pinging.native_handle(), SIGINT);
    pinging.join();
    EXPECT_LT(monotonic_ns() - begun, 30 * kNsPerSecond) << command.back();
    EXPECT_EQ(ran.status, kFailed) << ran.out;
  }
}

TEST_F(Traffic, ANoRegisterAgentDoesNotAskTheRouter) {
  const auto ran = run_real(words({"send", "t/t/in/1", "--no-register"}, "t/t/out/1"));
  EXPECT_EQ(ran.status, kDone) << ran.err;
  EXPECT_EQ(switch_.registered, 0u);
}

TEST_F(Traffic, ANoRegisterAgentCanSendToAnExpression) {
  const auto ran = run_real(words({"send", "@greet and not beta", "--no-register"}, "t/t/out/1"));
  EXPECT_EQ(ran.status, kDone) << ran.err;
  EXPECT_EQ(switch_.registered, 0u);
}

TEST_F(Traffic, TokenFilesAreRead) {
  const std::string path = testing::TempDir() + "/sluice-cli-token";
  std::ofstream(path) << std::string(64, 'a') << "\n";
  EXPECT_EQ(run_real(words({"send", "t/t/in/1", "--token-file", path}, "t/t/out/1")).status, kDone);
  std::ofstream(path) << "nonsense\n";
  const auto bad = run_real(words({"send", "t/t/in/1", "--token-file", path}, "t/t/out/1"));
  EXPECT_EQ(bad.status, kFailed);
  EXPECT_NE(bad.err.find("does not contain a token"), std::string::npos) << bad.err;
  EXPECT_EQ(run_real(words({"send", "t/t/in/1", "--token-file", "/nowhere"}, "t/t/out/1")).status,
            kFailed);
  std::filesystem::remove(path);
}

TEST_F(Traffic, WrongUsageIsFoundBeforeAnythingIsSent) {
  const std::string router = switch_.endpoint();
  const std::vector<Words> wrong = {
      {"send", "t/t/in/1", "--router", router, "--tenant", "1"},        // who are we?
      {"send", "t/t/in/1", "--router", router, "--name", "t/t/out/1"},  // whose?
      words({"send", "short"}, "t/t/out/1"),                            // a capability?
      words({"send", "t/t/in/1", "--tag", "70000"}, "t/t/out/1"),
      words({"ping", "t/t/in/1", "--local", "x"}, "t/t/out/1"),
      words({"listen", "--register", "--no-register"}, "t/t/out/1"),
      words({"listen", "--id", "11111111-2222-3333-4444-555555555555"}, "t/t/o/1"),
  };
  for (const auto& command : wrong) {
    const auto ran = run_real(command);
    EXPECT_EQ(ran.status, kWrongUsage) << fmt::format("{}", fmt::join(command, " ")) << ran.err;
    EXPECT_NE(ran.err, "");
  }
  EXPECT_EQ(switch_.registered, 0u);
}

TEST(TrafficWithoutRouter, SaysWhereNobodyListens) {
  const auto ran = run_real(
      {"ping", "a/b/c/d", "--router", "127.0.0.1:9", "--name", "a/b/c/e", "--tenant", "1"});
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_NE(ran.err.find(
                "registering: receiving from router 127.0.0.1:9: no process listens on this port"),
            std::string::npos)
      << ran.err;
}

TEST(TrafficWithoutRouter, SaysWhyThereIsNoToken) {
  const auto ran = run_real({"ping", "a/b/c/d", "--router", "127.0.0.1:9", "--name", "a/b/c/e",
                             "--tenant", "1", "--token-file", "/nowhere/token"});
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_EQ(ran.err, "sluice: /nowhere/token cannot be read: No such file or directory\n");
}

}  // namespace
}  // namespace sluice::cli::traffic_test
