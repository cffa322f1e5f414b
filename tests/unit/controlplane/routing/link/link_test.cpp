#include "controlplane/routing/link/link.hpp"

#include <gtest/gtest.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "sluice/base/clock.hpp"
#include "tests/support/link_listener.hpp"
#include "tests/unit/controlplane/routing/link/fake_dataplane.hpp"

namespace sluice::controlplane {
namespace {

class LinkTest : public ::testing::Test {
 protected:
  LinkTest() { spdlog::default_logger()->sinks().push_back(sink_); }
  ~LinkTest() override {
    spdlog::default_logger()->sinks().pop_back();
    std::filesystem::remove_all(folder_);
  }
  static std::string make_folder() {
    std::string pattern = ::testing::TempDir() + "link-XXXXXX";
    return ::mkdtemp(pattern.data());
  }
  template <class Done>
  void run_until(Done&& done) {
    const std::uint64_t give_up = monotonic_ns() + 20 * kNsPerSecond;
    while (!done()) {
      ASSERT_LT(monotonic_ns(), give_up);
      io_.restart();
      io_.run_one_for(std::chrono::milliseconds(10));
    }
  }

  const std::string folder_ = make_folder();
  std::ostringstream log_;
  std::shared_ptr<spdlog::sinks::sink> sink_ =
      std::make_shared<spdlog::sinks::ostream_sink_st>(log_);
  asio::io_context io_;
  Programmer programmer_;
  FakeDataplane dataplane_{folder_ + "/dataplane.sock"};
  Link link_{io_, folder_ + "/dataplane.sock", programmer_};
};

link::Event sync_done() {
  link::Event event{};
  event.kind = link::EventKind::kSyncDone;
  return event;
}

TEST_F(LinkTest, WhatIsInvalidIsCountedAndTheFirstIsLogged) {
  link::Event event{};
  event.kind = link::EventKind::kPortCarrier;
  event.body.port_carrier.port = kMaxPorts;
  dataplane_.send(event);
  dataplane_.send(event);
  dataplane_.send(sync_done());
  dataplane_.send(link::SlotHeader{});
  link_.start();
  dataplane_.accept();
  run_until([this] { return link_.info().events == 1; });
  EXPECT_EQ(link_.info().invalid, 3u);
  const std::string log = log_.str();
  const auto first = log.find("event=link_invalid_data");
  ASSERT_NE(first, std::string::npos) << log;
  EXPECT_NE(log.find("element=event field=port", first), std::string::npos) << log;
  EXPECT_EQ(log.find("event=link_invalid_data", first + 1), std::string::npos) << log;
}

TEST_F(LinkTest, TheReportsInASlotAreHandedOutUpToTheFirstThatIsInvalid) {
  struct ReportObserver final : LinkObserver {
    void on_report(const link::Report&, std::string_view payload) override { all += payload; }
    std::string all;
  } reports;
  link_.observe(reports);
  const auto report = [](const std::string& payload, std::uint8_t port = 0) {
    link::Report head{};
    head.from.port = port;
    head.bytes = static_cast<std::uint32_t>(payload.size());
    return std::string(reinterpret_cast<const char*>(&head), sizeof head) + payload;
  };
  const auto send = [this](const std::string& data, int more_bytes = 0) {
    link::SlotHeader header{};
    header.kind = link::SlotKind::kReports;
    header.bytes = static_cast<std::uint32_t>(std::ssize(data) + more_bytes);
    dataplane_.send(header, data);
  };
  send(report("a") + report("bc"));
  send(report("d") + report("cut"), -1);
  send(report("e"), 5);
  send(report("too long"), 5000);
  send(report("no port", kMaxPorts) + report("behind"));
  link_.start();
  dataplane_.accept();
  run_until([this] { return link_.info().invalid == 4; });
  link_.stop();
  EXPECT_EQ(reports.all, "abcde");
}

TEST_F(LinkTest, AnswersToReportsLeaveHalfOfTheRingToOtherReplies) {
  struct Answers final : LinkObserver {
    explicit Answers(Link& its_link) : link(its_link) {}
    void on_report(const link::Report&, std::string_view) override {
      EXPECT_TRUE(link.inject({}, {}));
    }
    Link& link;
  } answers(link_);
  link_.observe(answers);
  link::SlotHeader header{};
  header.kind = link::SlotKind::kReports;
  header.bytes = 20 * sizeof(link::Report);
  for (int i = 0; i < 60; ++i)
    dataplane_.send(header);
  link_.start();
  dataplane_.accept();
  run_until([this] { return link_.info().injects + link_.info().injects_lost == 1200; });
  EXPECT_EQ(link_.info().injects, link::InjectRing::capacity / 2 + 1);
  link_.stop();
}

TEST_F(LinkTest, ASyncIsAbandonedAndRepeatedIfItsRulesCannotBeSent) {
  struct Rules final : LinkObserver {
    explicit Rules(Link& its_link) : link(its_link) {}
    void on_state(LinkState state) override {
      if (state != LinkState::kSyncing) return;
      EXPECT_FALSE(link.offer_object({}, -1, link::ObjectKind::kRules));
    }
    Link& link;
  } rules(link_);
  link_.observe(rules);
  link_.start();
  dataplane_.accept();
  run_until([this] { return link_.info().connections == 1; });
  EXPECT_EQ(link_.info().state, LinkState::kDisconnected);
  EXPECT_EQ(link_.info().commands_sent, 0u);
  EXPECT_NE(link_.info().last_error, "");
  run_until([this] { return link_.info().state == LinkState::kConnecting; });
  link_.stop();
}

TEST_F(LinkTest, ACallbackForAnEventMayStopTheLink) {
  int events = 0;
  LinkListener listener(link_);
  listener.event = [&](const link::Event&) {
    ++events;
    link_.stop();
  };
  dataplane_.send(sync_done());
  dataplane_.send(sync_done());
  link_.start();
  dataplane_.accept();
  run_until([&] { return events > 0; });
  EXPECT_EQ(events, 1) << "nothing is passed on afterwards";
  EXPECT_EQ(link_.info().state, LinkState::kDisconnected);
}

TEST_F(LinkTest, AllObserversLearnEverythingInTheOrderOfTheirSubscription) {
  std::string told;
  LinkListener first(link_);
  LinkListener second(link_);
  const auto record = [&told](LinkListener& listener, const std::string& name) {
    listener.connected = [&told, name] { told += name + ":connected "; };
    listener.state = [&told, name](LinkState state) {
      told += name + ":" + std::string(to_string(state)) + " ";
    };
    listener.event = [&told, name](const link::Event&) { told += name + ":event "; };
  };
  record(first, "1");
  record(second, "2");
  dataplane_.send(sync_done());
  link_.start();
  dataplane_.accept();
  run_until([this] { return link_.info().events == 1; });
  link_.stop();
  // This dataplane has no heartbeat, so it counts as stalled at once. That is no new state.
  EXPECT_EQ(told,
            "1:connecting 2:connecting 1:connected 2:connected 1:syncing 2:syncing "
            "1:event 2:event 1:disconnected 2:disconnected ");
}

TEST_F(LinkTest, AnObserverMayStopTheLinkWhenItConnects) {
  LinkListener listener(link_);
  listener.connected = [this] { link_.stop(); };
  link_.start();
  dataplane_.accept();
  run_until([this] { return link_.info().connections == 1; });
  EXPECT_EQ(link_.info().state, LinkState::kDisconnected);
}

class LinkStates : public LinkTest, public ::testing::WithParamInterface<LinkState> {};

TEST_P(LinkStates, ACallbackMayStopTheLink) {
  bool stopped = false;
  LinkListener listener(link_);
  listener.state = [&](LinkState state) {
    if (state != GetParam()) return;
    link_.stop();
    stopped = true;
  };
  LinkListener later(link_);
  LinkState last = LinkState::kReady;
  later.state = [&last](LinkState state) { last = state; };
  dataplane_.apply_everything();
  link_.start();
  if (!stopped) dataplane_.accept();
  run_until([&] { return stopped; });
  EXPECT_EQ(link_.info().state, LinkState::kDisconnected);
  EXPECT_EQ(last, LinkState::kDisconnected) << "later observers are not told an outdated state";
}
INSTANTIATE_TEST_SUITE_P(All, LinkStates,
                         ::testing::Values(LinkState::kConnecting, LinkState::kSyncing,
                                           LinkState::kReady));

}  // namespace
}  // namespace sluice::controlplane
