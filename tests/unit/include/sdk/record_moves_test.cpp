// The order of records when their publisher changes between its agents: with any name and trace
// context, with delayed datagrams, and with publishers and subscribers that know no introductions.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/stand_in_option.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"

namespace sluice::agentlib::record_moves_test {
namespace {

using Net = sealed::Net;

constexpr const char* kSubscriber = "a/b/d/1";
constexpr const char* kName = "a/b/c/1";
constexpr std::size_t kLostBytes = 800;

std::string stand_in_of(const std::string& name, char digit = '0') {
  return name + std::string(kStandInMark) + std::string(16, digit);
}

std::string name_with(std::size_t bytes) {
  return "a/b/c/" + std::string(bytes - 6, 'n');
}

bool is_lost(const std::string& datagram) {
  const auto in = parse(sealed::bytes_in(datagram));
  return in && load<Frame>(in->payload.data()).size.get() == kLostBytes;
}

bool is_introduction(const std::string& datagram) {
  const auto in = parse(sealed::bytes_in(datagram));
  return in && in->payload.size() > sizeof(Frame) &&
         load<Frame>(in->payload.data()).kind() == FrameKind::kCancel;
}

// Records begin with a digit, and other messages with a letter.
class RecordMoves : public testing::TestWithParam<Seal> {
 protected:
  void SetUp() override {
    net_.vouching.seal = GetParam();
    subscriber_ = &net_.start(kSubscriber);
  }
  Net::Outcome& submit(Net::Agent& from, const std::string& text, std::uint64_t timeout_ms = 0) {
    from.driver.submit(
        {.to = {.id = subscriber_->id},
         .payload = Payload::copy(sealed::bytes_in(text)),
         .deadline_ns = timeout_ms == 0 ? kNever : net_.now_ns + (timeout_ms * kNsPerMs),
         .user = &outcomes_.emplace_back(),
         .trace = trace_,
         .is_ordered = true},
        net_.now_ns);
    return outcomes_.back();
  }
  sluice_reason publish(Net::Agent& from, const std::string& text, std::uint64_t timeout_ms = 0) {
    const Net::Outcome& outcome = submit(from, text, timeout_ms);
    for (int i = 0; i < 3000 && !outcome.has_ended; ++i)
      net_.run(10);
    EXPECT_TRUE(outcome.has_ended);
    return outcome.failure.reason;
  }
  // Publishes a record behind a message that never arrives. Its call ends as delivered.
  void hold(Net::Agent& from, const std::string& text) {
    net_.on_path = std::not_fn(is_lost);
    net_.submit(from, kSubscriber, std::string(kLostBytes, 'x'), 0);
    net_.run(1);
    const std::string before = handled();
    EXPECT_EQ(publish(from, text, 1000), SLUICE_OK);
    EXPECT_EQ(handled(), before);
  }
  // Publishes a record that fails, because the network keeps all that the agent sends until
  // deliver_delayed() is called.
  void delay(Net::Agent& from, const std::string& text) {
    net_.on_path = [this, id = from.id](const std::string& datagram) {
      if (load<Envelope>(datagram.data()).source != id) return true;
      // The cancellation is lost.
      const auto in = parse(sealed::bytes_in(datagram));
      if (in && load<Frame>(in->payload.data()).kind() == FrameKind::kPiece)
        delayed_.push_back(datagram);
      return false;
    };
    EXPECT_NE(publish(from, text, 500), SLUICE_OK);
    EXPECT_FALSE(delayed_.empty());
    net_.on_path = [id = from.id](const std::string& datagram) {
      const auto in = parse(sealed::bytes_in(datagram));
      if (!in || in->envelope.source != id) return true;
      const auto frame = load<Frame>(in->payload.data());
      return frame.kind() != FrameKind::kCancel || frame.transfer.get() == kNoTransfer;
    };
  }
  // The pauses let the agent answer whatever the subscriber asks in between.
  void deliver_delayed() {
    for (const std::string& datagram : std::exchange(delayed_, {})) {
      net_.inject(datagram);
      net_.run(100);
    }
    net_.run(16'000);
  }
  void set_seal(Seal seal) {
    net_.vouching.seal = seal;
    subscriber_->driver.session().renew(net_.now_ns);
    net_.run(100);
  }
  void use_trace(std::size_t state_bytes) {
    trace_ = TraceContext{.trace_id = {1}, .parent_id = {1}};
    if (state_bytes != 0) trace_->state = TraceState("k=" + std::string(state_bytes - 2, 'v'));
  }
  std::string handled() const {
    std::string digits;
    for (const Net::Handled& message : subscriber_->handled)
      if (message.text[0] != 'x') digits += message.text[0];
    return digits;
  }
  // Publishes 0, a held 1, and 2 through the second agent. Returns what the subscriber handles.
  std::string move(Net::Agent& from, Net::Agent& to) {
    subscriber_->handled.clear();
    EXPECT_EQ(publish(from, "0"), SLUICE_OK);
    hold(from, "1");
    EXPECT_EQ(publish(to, "2"), SLUICE_OK);
    net_.run(16'000);
    return handled();
  }

  std::list<Net::Outcome> outcomes_;
  std::vector<std::string> delayed_;
  std::optional<TraceContext> trace_;
  Net net_;
  Net::Agent* subscriber_ = nullptr;
};

TEST_P(RecordMoves, KeepOrderWithAnyNameAndTraceContext) {
  for (std::size_t name_bytes : {40UL, 117UL, kMaxNameBytes - kStandInSuffixBytes}) {
    for (const std::size_t state_bytes : {0, 40, 110}) {
      SCOPED_TRACE(testing::Message() << name_bytes << " and " << state_bytes << " bytes");
      use_trace(state_bytes);
      const std::string name = name_with(name_bytes--);
      Net::Agent& named = net_.start(name);
      Net::Agent& first = net_.start(stand_in_of(name, '1'));
      Net::Agent& second = net_.start(stand_in_of(name, '2'));
      EXPECT_EQ(move(named, first), "012");
      EXPECT_EQ(move(first, second), "012");
      EXPECT_EQ(move(second, named), "012");
      const auto& received = subscriber_->handled.back().trace;
      EXPECT_EQ(received ? received->state.text().size() : SIZE_MAX, state_bytes);
    }
  }
}

TEST_P(RecordMoves, KeepOrderIfTheStandInHasAnUnrelatedName) {
  const std::string name = name_with(kMaxNameBytes);
  Net::Agent& named = net_.start(name);
  Net::Agent& stand_in = net_.start("a/b/c/gw-1", {}, agent::PassClaims{}, name.substr(6));
  EXPECT_EQ(move(named, stand_in), "012");
  EXPECT_EQ(move(stand_in, named), "012");
}

TEST_P(RecordMoves, AnAgentCannotStandInForAnotherServiceOrName) {
  Net::Agent& named = net_.start(kName);
  publish(named, "0");
  hold(named, "1");
  publish(net_.start("a/b/e/2", {}, agent::PassClaims{}, "1"), "6");
  Net::Agent& misnamed = net_.start("a/b/e/3");
  misnamed.driver.engine().options().introduction =
      introduction_of(misnamed.id, stand_in_of(kName), "1");
  publish(misnamed, "8");
  EXPECT_EQ(handled(), "068");
}

TEST_P(RecordMoves, KeepOrderIfEncryptionIsSwitchedBeforeTheMove) {
  Net::Agent& named = net_.start(kName);
  publish(named, "0");
  hold(named, "1");
  set_seal(GetParam() == Seal::kOff ? Seal::kOffered : Seal::kOff);
  EXPECT_EQ(publish(net_.start(stand_in_of(kName)), "2"), SLUICE_OK);
  EXPECT_EQ(handled(), "012");
}

TEST_P(RecordMoves, RecordsWaitForALostIntroduction) {
  const std::string name = name_with(200);
  Net::Agent& named = net_.start(name);
  Net::Agent& stand_in = net_.start(stand_in_of(name));
  publish(named, "0");
  hold(named, "1");
  net_.on_path = [](const std::string& datagram) {
    return !is_lost(datagram) && !is_introduction(datagram);
  };
  const Net::Outcome& outcome = submit(stand_in, "2");
  net_.run(3000);
  EXPECT_EQ(handled(), "0");
  net_.on_path = std::not_fn(is_lost);
  net_.run(2000);
  EXPECT_EQ(handled(), "012");
  EXPECT_TRUE(outcome.has_ended && outcome.failure.reason == SLUICE_OK);
}

TEST_P(RecordMoves, AStandInIntroducesItselfOnceToEachProcess) {
  const std::string name = name_with(200);
  Net::Agent& named = net_.start(name);
  Net::Agent& stand_in = net_.start(stand_in_of(name));
  int introductions = 0;
  net_.on_path = [&](const std::string& datagram) {
    introductions += is_introduction(datagram) ? 1 : 0;
    return true;
  };
  for (Net::Agent* agent : {&named, &stand_in, &stand_in})
    publish(*agent, "0");
  EXPECT_EQ(introductions, 1);
  subscriber_ = &net_.start(kSubscriber);
  publish(stand_in, "0");
  EXPECT_EQ(move(stand_in, named), "012");
}

// Release 0.6.0 sends and reads only the option.
TEST_P(RecordMoves, KeepOrderWithoutIntroductionsIfTheNameFits) {
  Net::Agent& named = net_.start(kName);
  Net::Agent& stand_in = net_.start(stand_in_of(kName));
  stand_in.driver.engine().options().introduction.clear();
  EXPECT_EQ(move(named, stand_in), "012");
  EXPECT_EQ(move(stand_in, named), "012");
}

TEST_P(RecordMoves, AFailedRecordThatArrivesAfterTheMoveIsNotHandled) {
  Net::Agent& named = net_.start(kName);
  Net::Agent& first = net_.start(stand_in_of(kName, '1'));
  Net::Agent& second = net_.start(stand_in_of(kName, '2'));
  for (const auto& [from, to] : {std::pair(&named, &first), {&first, &second}, {&second, &named}}) {
    subscriber_->handled.clear();
    publish(*from, "0");
    delay(*from, "1");
    EXPECT_EQ(publish(*to, "2"), SLUICE_OK);
    deliver_delayed();
    EXPECT_EQ(handled(), "02");
  }
}

TEST_P(RecordMoves, AFailedFirstRecordDoesNotArriveBehindLaterOnes) {
  for (const bool moves : {false, true}) {
    const std::string name = name_with(moves ? 20 : 21);
    Net::Agent& named = net_.start(name);
    subscriber_->handled.clear();
    // The reply acknowledges the request, so the agent learns nothing of the subscriber's queue.
    net_.call(named, kSubscriber, "x");
    delay(named, "1");
    EXPECT_EQ(publish(moves ? net_.start(stand_in_of(name)) : named, "2"), SLUICE_OK);
    deliver_delayed();
    EXPECT_EQ(handled(), "2") << moves;
  }
}

TEST_P(RecordMoves, AProgramCanReturnToAnAgentWhoseRecordWasDelayed) {
  Net::Agent& named = net_.start(kName);
  Net::Agent& stand_in = net_.start(stand_in_of(kName));
  publish(named, "0");
  delay(named, "1");
  publish(stand_in, "2");
  deliver_delayed();
  net_.on_path = std::not_fn(is_lost);
  publish(stand_in, "3");
  EXPECT_EQ(publish(named, "4"), SLUICE_OK);
  net_.run(2000);
  EXPECT_EQ(publish(stand_in, "5", 50), SLUICE_OK) << "a challenge takes only a short pause";
  EXPECT_EQ(handled(), "02345");
  EXPECT_EQ(subscriber_->counter("refused_other") + subscriber_->counter("refused_full"), 0U);
}

TEST_P(RecordMoves, AgentsThatPublishAtTheSameTimeBothMakeProgress) {
  Net::Agent& named = net_.start(kName);
  Net::Agent& stand_in = net_.start(stand_in_of(kName));
  publish(named, "x");
  publish(stand_in, "x");
  constexpr int kEach = 1000;
  for (int i = 0; i < kEach; ++i) {
    submit(named, "1", 200);
    submit(stand_in, "2", 200);
    net_.run(1);
  }
  net_.run(200);
  EXPECT_EQ(std::ranges::count(handled(), '1'), kEach);
  EXPECT_EQ(std::ranges::count(handled(), '2'), kEach);
}

INSTANTIATE_TEST_SUITE_P(Encryption, RecordMoves, testing::Values(Seal::kOff, Seal::kRequired));

}  // namespace
}  // namespace sluice::agentlib::record_moves_test
