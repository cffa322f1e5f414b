// How a context block travels: at the size limits, under loss, past content rules, and when its
// receiver or its channel changes during the call.
#include <gtest/gtest.h>

#include <cstdint>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/compression.hpp"
#include "sluice/wire/content.hpp"
#include "tests/unit/include/sdk/context_fixture.hpp"

namespace sluice::agentlib::sealed::context_transport_test {
namespace {

class ContextTransport : public ContextFixture {
 protected:
  static std::string pattern(std::size_t bytes) {
    std::string text(bytes, '\0');
    for (std::size_t i = 0; i < bytes; ++i)
      text[i] = static_cast<char>(i % 251);
    return text;
  }
  void lose_one_in(unsigned count) {
    on_path = [count, random = std::mt19937(1)](std::string&) mutable {
      return random() % count != 0;
    };
  }
  void expect_no_readable_context() {
    on_path = [](std::string& datagram) {
      EXPECT_FALSE(datagram.contains(kMetadata) || datagram.contains(kAnn));
      return true;
    };
  }
  void replace_pass(Agent& desk, std::vector<std::string> act_for) {
    const agent::PassClaims claims{.act_for = std::move(act_for)};
    ASSERT_TRUE(desk.driver.session().offer_pass(vouching.pass_for(kDesk, claims), now_ns));
    run(10);
  }

  const std::string longest_ = "k=" + std::string(Baggage::kMaxBytes - 2, 'v');
  const std::string longest_user_ = std::string(kAnn).append(235, 'n');
};

TEST_F(ContextTransport, TheLargestBlockSurvivesLossWithPayloadsOfAnySize) {
  for (const bool is_readable : {false, true}) {
    vouching.is_readable = is_readable;
    Agent& pay = start(kPay, {"pay"});
    Agent& desk = start_desk();
    lose_one_in(10);
    for (const std::size_t bytes : {0, 1, 1303, 1304, 1305, 100'000}) {
      const std::string text = pattern(bytes);
      expect_whole(deliver(desk, request("@pay", text, {longest_, longest_user_}), pay), text,
                   longest_, longest_user_);
    }
    EXPECT_GT(desk.counter("resent"), 0U);
    run(5000);
    EXPECT_EQ(pay.driver.engine().status().memory, 0U);
  }
}

TEST_F(ContextTransport, TheBlockDoesNotCountTowardsTheSizeLimit) {
  Agent& pay = start(kPay);
  Agent& desk = start_desk();
  lose_one_in(50);
  std::string text = pattern(SLUICE_MAX_MESSAGE_BYTES);
  expect_whole(deliver(desk, request(kPay, text, {longest_, longest_user_}), pay), text, longest_,
               longest_user_);
  CallOptions options;
  EXPECT_FALSE(set_context(options, {.metadata = longest_ + 'v'}, nullptr));
  EXPECT_FALSE(set_context(options, {.for_user = longest_user_ + 'n'}, nullptr));

  text.resize(pay.driver.engine().options().max_memory = 50'000);
  run(5000);
  expect_whole(deliver(desk, request(kPay, text), pay), text);
  for (const ContextOptions& given : {ContextOptions{.metadata = kMetadata}, ContextOptions{}})
    EXPECT_EQ(finish(submit(desk, request(kPay, text + 'x', given))).failure.reason,
              SLUICE_TOO_LARGE);
}

TEST_F(ContextTransport, AStreamHasTheBlockAfterItsFirstChunk) {
  Agent& pay = start(kPay, {"pay"});
  Agent& desk = start_desk();
  lose_one_in(10);
  for (const std::string first : {"", "first "}) {
    CallOptions options = request("@pay", first, {longest_, kAnn});
    options.flags |= SLUICE_MORE;
    const Outcome& outcome = submit(desk, std::move(options));
    for (const std::uint32_t flags : {0U, std::uint32_t{SLUICE_LAST}}) {
      Payload chunk = Payload::copy(bytes_in("chunk"));
      ASSERT_EQ(desk.driver.engine().write(outcome.id, chunk, flags, now_ns), ReplyOutcome::kTaken);
    }
    ASSERT_EQ(finish(outcome).failure.reason, SLUICE_OK);
    expect_whole(pay.handled.back(), first + "chunkchunk", longest_);
  }
}

TEST_F(ContextTransport, ACompressedPayloadIsSeparatedFromItsBlock) {
  vouching.is_readable = true;
  Agent& pay = start(kPay, {"pay"});
  const std::string text = pattern(100'000);
  CallOptions options = request("@pay", text);
  options.compressed = compress(bytes_in(text)).value();
  std::size_t bytes = 0;
  on_path = [&](std::string& datagram) {
    if (load<Envelope>(datagram.data()).destination == pay.id) bytes += datagram.size();
    return true;
  };
  expect_whole(deliver(start_desk(), std::move(options), pay), text);
  EXPECT_LT(bytes, text.size() / 2);
}

TEST_F(ContextTransport, ASmallCallIsOneEncryptedDatagram) {
  Agent& pay = start(kPay);
  Agent& desk = start_desk();
  expect_no_readable_context();
  expect_whole(deliver(desk, request(kPay, "text"), pay), "text");
  run(100);
  int datagrams = 0;
  on_path = [&](std::string& datagram) {
    if (pay.handled.empty() && load<Envelope>(datagram.data()).source == desk.id) ++datagrams;
    return true;
  };
  expect_whole(deliver(desk, request(kPay, ""), pay), "");
  EXPECT_EQ(datagrams, 1);
}

TEST_F(ContextTransport, TheOptionLeavesRoomForATraceAndAJob) {
  Agent& pay = start(kPay);
  Agent& desk = start_desk();
  const JobOption job{.attempt = Big32(3)};
  for (const bool is_job : {false, true}) {
    const std::size_t room = is_job ? 62 : 94;
    for (const std::size_t bytes : {room, room + 1}) {
      const std::string state = "a=" + std::string(bytes - 2, 's');
      CallOptions options = request(kPay, "text");
      options.trace =
          parse_traceparent("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", state);
      if (is_job) options.header_option = std::as_bytes(std::span(&job, 1));
      const Handled got = deliver(desk, std::move(options), pay);
      expect_whole(got, "text");
      EXPECT_EQ(got.job.has_value(), is_job);
      EXPECT_EQ(got.trace.value().state.c_str(), bytes == room ? state : "");
    }
  }
}

TEST_F(ContextTransport, ContentRulesSeeOnlyThePayloadOfAReadableCall) {
  vouching.is_readable = true;
  Agent& pay = start(kPay, {"pay"});
  Agent& desk = start_desk();
  for (const std::string text : {"text", ""}) {
    bool is_block_readable = false;
    int scanned = 0;
    on_path = [&](std::string& datagram) {
      is_block_readable |= datagram.contains(kMetadata);
      const Content content = content_of(reinterpret_cast<const std::uint8_t*>(datagram.data()));
      if (content.bytes == 0 || load<Envelope>(datagram.data()).source != desk.id) return true;
      ++scanned;
      EXPECT_EQ(std::string(reinterpret_cast<const char*>(content.data), content.bytes),
                text.empty() ? "\xff" : text);
      return true;
    };
    expect_whole(deliver(desk, request("@pay", text), pay), text);
    EXPECT_TRUE(is_block_readable);
    EXPECT_GT(scanned, 0);
  }
}

// The caller learns of each restart only from the answer to its fragments.
TEST_F(ContextTransport, QueuedMessagesFollowEachRestartOfTheirReceiver) {
  vouching.seal = Seal::kOffered;
  Agent& desk = start_desk();
  expect_no_readable_context();
  const auto expect_calls = [&](Agent& pay, std::string_view metadata, std::string_view user) {
    std::vector<const Outcome*> outcomes;
    for (const char* text : {"", "one", "two"})
      outcomes.push_back(&submit(desk, request(kPay, text)));
    for (const Outcome* outcome : outcomes)
      EXPECT_EQ(finish(*outcome).failure.reason, SLUICE_OK) << outcome->failure.text;
    ASSERT_EQ(pay.handled.size(), 3U);
    std::ranges::sort(pay.handled, {}, &Handled::text);
    expect_whole(pay.handled[0], "", metadata, user);
    expect_whole(pay.handled[1], "one", metadata, user);
    expect_whole(pay.handled[2], "two", metadata, user);
    run(100);
  };
  expect_calls(start(kPay), kMetadata, kAnn);
  expect_calls(start(kPay), kMetadata, kAnn);
  expect_calls(start_older(kPay, {}), "", "");
  expect_calls(start(kPay), kMetadata, kAnn);
  expect_calls(start(kPay, {}, std::nullopt), "", "");
}

TEST_F(ContextTransport, ARollbackDuringALargeCallGivesTheExactPayload) {
  Agent& desk = start_desk();
  start(kPay, {"pay"});
  const std::string text = pattern(1 << 20);
  int fragments = 0;
  on_path = [&](std::string& datagram) { return datagram.size() < 1000 || ++fragments < 50; };
  const Outcome& outcome = submit(desk, request("@pay", text));
  run(5);
  ASSERT_GE(fragments, 50);
  on_path = [](std::string&) { return true; };
  Agent& older = start_older(kPay, {"pay"});
  ASSERT_EQ(finish(outcome).failure.reason, SLUICE_OK) << outcome.failure.text;
  ASSERT_EQ(older.handled.size(), 1U);
  expect_whole(older.handled[0], text, "", "");
}

// Each pass of a service may use the name of any replica, and so continue that replica's messages.
TEST_F(ContextTransport, ThePassOfEveryFragmentMustCoverTheUser) {
  for (const bool is_covered : {true, false}) {
    Agent& pay = start(kPay);
    Agent& desk = start_desk();
    const std::string text = pattern(5000);
    int fragments = 0;
    on_path = [&](std::string& datagram) { return datagram.size() < 1000 || ++fragments < 2; };
    const Outcome& outcome = submit(desk, request(kPay, text));
    run(5);
    ASSERT_GE(fragments, 2);
    replace_pass(desk, {"acme/prod/staff", is_covered ? "acme/prod/people" : "acme/prod/guests"});
    on_path = [](std::string&) { return true; };
    ASSERT_EQ(finish(outcome).failure.reason, SLUICE_OK) << outcome.failure.text;
    ASSERT_EQ(pay.handled.size(), 1U);
    expect_whole(pay.handled[0], text, kMetadata, is_covered ? kAnn : "");
  }
}

TEST_F(ContextTransport, ThePassOfEveryChunkMustCoverTheUser) {
  for (const bool is_covered : {true, false}) {
    Agent& pay = start(kPay, {"pay"});
    Agent& desk = start_desk();
    CallOptions options = request("@pay", "first ");
    options.flags |= SLUICE_MORE;
    const Outcome& outcome = submit(desk, std::move(options));
    run(200);
    replace_pass(desk, {"acme/prod/staff", is_covered ? "acme/prod/people" : "acme/prod/guests"});
    Payload chunk = Payload::copy(bytes_in("chunk"));
    ASSERT_EQ(desk.driver.engine().write(outcome.id, chunk, SLUICE_LAST, now_ns),
              ReplyOutcome::kTaken);
    const Failure& failure = finish(outcome).failure;
    if (is_covered) {
      ASSERT_EQ(failure.reason, SLUICE_OK) << failure.text;
      expect_whole(pay.handled.back(), "first chunk");
    } else {
      EXPECT_EQ(failure.reason, SLUICE_DENIED);
      EXPECT_TRUE(failure.text.contains("--act-for")) << failure.text;
      EXPECT_NE(failure.delivered, SLUICE_NOT_DELIVERED);  // A handler may have the first chunk.
      run(5000);
      EXPECT_TRUE(pay.handled.empty());
      EXPECT_EQ(pay.driver.engine().status().memory, 0U);
    }
  }
}

TEST_F(ContextTransport, TheBlockIsErasedIfEncryptionEndsDuringTheCall) {
  for (const bool is_sender_first : {true, false}) {
    vouching.seal = Seal::kOffered;
    Agent& pay = start(kPay);
    Agent& desk = start_desk();
    const std::string text = pattern(5000);
    int fragments = 0;
    on_path = [&](std::string& datagram) {
      return !has(datagram, OptionKind::kSeal) ||
             load<Envelope>(datagram.data()).source == pay.id || datagram.size() < 200 ||
             ++fragments < 3;
    };
    const Outcome& outcome = submit(desk, request(kPay, text));
    run(5);
    ASSERT_GE(fragments, 3);
    ASSERT_TRUE(pay.handled.empty());
    expect_no_readable_context();
    (is_sender_first ? desk : pay).driver.engine().transport().set_seal(Seal::kOff);
    ASSERT_EQ(finish(outcome).failure.reason, SLUICE_OK) << outcome.failure.text;
    ASSERT_EQ(pay.handled.size(), 1U);
    expect_whole(pay.handled[0], text, "", "");
    EXPECT_EQ(desk.counter("dropped_metadata"), 1U);
  }
}

}  // namespace
}  // namespace sluice::agentlib::sealed::context_transport_test
