// The option with a trace context and the flag for routers' records, between drivers. The
// simulation agent_fleet sends them with every kind of call under faults.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/unit/include/sdk/sealed_net.hpp"
#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib::traces_test {
namespace {

using sealed::bytes_in;
using sealed::has;
using sealed::Net;

const TraceContext kContext{{1, 2, 3}, {4, 5}, TraceContext::kSampled};

struct Traces : ::testing::Test {
  void start(Seal seal) {
    net.vouching.seal = seal;
    member = &net.start("a/b/member/1", {"work"});
    caller = &net.start("a/b/caller/1");
    net.on_path = [this](std::string& datagram) {
      sent.push_back(datagram);
      return true;
    };
  }
  void call(std::string_view to, const std::string& text, std::uint32_t flags = 0) {
    caller->driver.submit({.to = Net::target_of(to),
                           .payload = Payload::copy(bytes_in(text)),
                           .flags = SLUICE_ANSWER_WANTED | flags,
                           .trace = context},
                          net.now_ns);
    net.run(300);
  }
  void post(std::size_t bytes) {
    ASSERT_TRUE(caller->driver.post(Net::target_of("@work"), bytes_in(std::string(bytes, 'p')), 0,
                                    net.now_ns, {.trace = context}));
    net.run(300);
  }
  std::ptrdiff_t with_option() const {
    return std::ranges::count_if(sent, [](auto& one) { return has(one, OptionKind::kTrace); });
  }

  TraceContext context = kContext;
  Net net;
  Net::Agent* member = nullptr;
  Net::Agent* caller = nullptr;
  std::vector<std::string> sent;
};

TEST_F(Traces, OnlyTheFirstPieceHasTheOptionAndNoDatagramGrows) {
  for (const Seal seal : {Seal::kOff, Seal::kRequired}) {
    start(seal);
    for (std::size_t bytes = 1280; bytes < 1400; bytes += 8) {
      for (const std::uint32_t flags : {0U, std::uint32_t{SLUICE_REPEATABLE}}) {
        sent.clear();
        call("@work", std::string(bytes, 'x'), flags);
        EXPECT_EQ(with_option(), 1) << bytes;
        EXPECT_EQ(member->handled.back().text.size(), bytes);
        EXPECT_EQ(member->handled.back().trace, kContext);
        EXPECT_LE(std::ranges::max(sent, {}, &std::string::size).size(), 1472U);
      }
    }
  }
}

TEST_F(Traces, AStateOfAnyLengthArrivesAndIsOmittedBeforeTheParent) {
  for (const Seal seal : {Seal::kRequired, Seal::kOff}) {
    start(seal);
    for (const std::size_t bytes : {3, 14, 15, 110}) {
      context.state = TraceState("k=" + std::string(bytes - 2, 'v'));
      ASSERT_EQ(context.state.text().size(), bytes);
      call("@work", std::string(3000, 'x'));
      EXPECT_EQ(member->handled.back().trace, context);
      EXPECT_LE(std::ranges::max(sent, {}, &std::string::size).size(), 1472U);
    }
  }
  post(1472 - kEnvelopeBytes - trace_option_bytes(context));
  EXPECT_EQ(member->handled.back().trace, context);
  post(1472 - kEnvelopeBytes - trace_option_bytes(context) + 1);
  EXPECT_EQ(member->handled.back().trace, kContext);
}

TEST_F(Traces, TheSealCoversTheOption) {
  for (const bool is_readable : {false, true}) {
    net.vouching.is_readable = is_readable;
    start(Seal::kRequired);
    net.on_path = [is_first = true](std::string& datagram) mutable {
      if (has(datagram, OptionKind::kTrace) && std::exchange(is_first, false))
        datagram[kEnvelopeBytes + sizeof(SealOption) + offsetof(TraceOption, parent_id)] ^= 1;
      return true;
    };
    call("@work", "x");
    EXPECT_EQ(member->counter("dropped_altered"), 1U);
    ASSERT_EQ(member->handled.size(), 1U);
    EXPECT_EQ(member->handled[0].trace, kContext);
  }
}

TEST_F(Traces, APostHasTheOptionIfThereIsRoom) {
  start(Seal::kOff);
  post(1472 - kEnvelopeBytes - sizeof(TraceOption));
  post(1472 - kEnvelopeBytes - sizeof(TraceOption) + 1);
  ASSERT_EQ(member->handled.size(), 2U);
  EXPECT_EQ(member->handled[0].trace, kContext);
  EXPECT_EQ(member->handled[1].trace, std::nullopt);
  start(Seal::kRequired);
  post(1400);
  ASSERT_EQ(member->handled.size(), 1U);
  EXPECT_EQ(member->handled[0].trace, kContext);
}

TEST_F(Traces, AMessageToAllMembersLosesItsContextRatherThanFail) {
  start(Seal::kOff);
  caller->driver.engine().options().datagram_bytes = PathSize::kLeast;
  call("*work", std::string(PathSize::kLeast - sizeof(Datagram::Head), 'x'));
  ASSERT_EQ(member->handled.size(), 1U);
  EXPECT_EQ(member->handled[0].trace, std::nullopt);
}

TEST_F(Traces, AnAgentWithPayloadKeysSendsNoOption) {
  start(Seal::kOff);
  caller->driver.engine().options().sends_options = false;
  call("@work", "x");
  EXPECT_EQ(member->handled.size(), 1U);
  EXPECT_EQ(with_option(), 0);
}

TEST_F(Traces, RoutersAreAskedToRecordTheOfferAndTheFirstPiece) {
  start(Seal::kOff);
  call("@work", std::string(5000, 'x'), SLUICE_TRACE);
  call("@work", "x");
  const auto is_flagged = [](const std::string& one) {
    return (load<Envelope>(one.data()).flags & message_flag::kTrace) != 0;
  };
  EXPECT_EQ(std::ranges::count_if(sent, is_flagged), 2);
}

TEST(TracedMessages, ShareNoDatagramAndSurviveTheSmallestMtu) {
  World world(1, {.most_bytes = PathSize::kLeast});
  const std::size_t from = world.add();
  world[from].router().shares_until_ns = kNever;
  const std::size_t to = world.add();
  for (std::uint16_t i = 0; i < 60; ++i) {
    world[from].submit({.to = {.id = world.id(to)},
                        .payload = Payload::copy(bytes_in(std::string(i < 4 ? 3000 : 10, 'x'))),
                        .type = i,
                        .trace = i % 3 == 0 ? std::optional(kContext) : std::nullopt},
                       world.now_ns);
    if (i % 20 != 19) continue;
    world.flush(from);
    for (int n = 0; n < 20; ++n) {
      const auto event = world.next(to, 5 * kNsPerSecond);
      ASSERT_TRUE(event && event->message);
      EXPECT_EQ(event->message->trace.has_value(), event->message->type % 3 == 0);
    }
  }
}

}  // namespace
}  // namespace sluice::agentlib::traces_test
