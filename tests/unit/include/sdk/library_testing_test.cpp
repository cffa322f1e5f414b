// Handlers in C++ and C with messages that are made by hand. No agent is open.
#include <gmock/gmock.h>

#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include "sluice/agent_testing.hpp"

namespace {

TEST(HandlerAlone, SeesTheMessageAndItsReplyIsKept) {
  auto message = sluice::test_message("hello");
  message.fields().capability = "greet";
  const auto reply = sluice::test_handle(
      [](const sluice::Message& got) { return std::string(got.capability()).append(got.text()); },
      std::move(message));
  EXPECT_EQ(reply.text, "greethello");
  EXPECT_THAT(reply.parts, ::testing::ElementsAre("greethello"));
  EXPECT_FALSE(reply.error);

  const auto empty = sluice::test_handle([](const sluice::Message&) {}, sluice::test_message(""));
  EXPECT_THAT(empty.parts, ::testing::IsEmpty());
  EXPECT_FALSE(empty.error);
}

TEST(HandlerAlone, OnlyItsOwnOversizedOutputEndsAJob) {
  const std::string huge(17 << 20, 'x');
  const auto code_after = [](const auto& output) {
    sluice_message* message = nullptr;
    const sluice_test_reply* reply = nullptr;
    EXPECT_EQ(sluice_test_message("", 0, &message, &reply, nullptr), 0);
    sluice_test_set_job(message, nullptr, 1, nullptr);
    sluice_error error{};
    std::thread([&] { output(message, &error); }).join();
    const std::string text = std::string("failed: ") + error.text;
    sluice_fail(nullptr, message, 0, text.data(), text.size(), nullptr);
    const int code = reply->code;
    sluice_free(message);
    sluice_test_free(reply);
    return code;
  };
  const auto replies = [&](sluice_message* message, sluice_error*) {
    sluice_reply(nullptr, message, huge.data(), huge.size(), 0, nullptr);
  };
  const auto streams_instead = [&](sluice_message* message, sluice_error*) {
    replies(message, nullptr);
    sluice_reply(nullptr, message, "x", 1, SLUICE_PART, nullptr);
  };
  const auto saves = [&](sluice_message* message, sluice_error* error) {
    sluice_job_save(message, huge.data(), huge.size(), error);
  };
  const auto continues = [&](sluice_message* message, sluice_error*) { saves(message, nullptr); };
  EXPECT_EQ(code_after(replies), 413);
  EXPECT_EQ(code_after(streams_instead), 0);
  EXPECT_EQ(code_after(saves), 413);
  EXPECT_EQ(code_after(continues), 0);
}

TEST(HandlerAlone, AJobKeepsItsCheckpointInMemory) {
  auto message = sluice::test_message("");
  EXPECT_FALSE(message.job());
  EXPECT_EQ(sluice_job_save(message.get(), "", 0, nullptr), -1);
  EXPECT_THROW(message.set_job(1, "no UUID"), sluice::Error);
  const sluice::JobAttempt job = message.set_job(2);
  EXPECT_FALSE(job.load());
  EXPECT_THROW(job.save(std::string((1 << 20) + 1, 'x')), sluice::Error);
  job.save("page ");
  const auto handler = [](const sluice::Message& got) {
    const auto mine = got.job();
    if (mine) mine->save(mine->load().value_or("") + std::to_string(mine->attempt()));
    return mine ? mine->id() : "";
  };
  EXPECT_EQ(sluice::test_handle(handler, std::move(message)).text, job.id());
  EXPECT_EQ(job.load(), "page 2");
}

TEST(HandlerAlone, ACallerCanBeGiven) {
  auto message = sluice::test_message("");
  EXPECT_FALSE(message.caller());
  EXPECT_THROW(message.set_caller("a/b/c"), sluice::Error);
  message.set_caller("a/b/c/7", 2, "ann");
  const sluice::Caller caller = message.caller().value_or(sluice::Caller());
  EXPECT_EQ(caller.name + ' ' + caller.service + ' ' + caller.user, "a/b/c/7 a/b/c ann");
  EXPECT_EQ(caller.tenant, 2U);
}

TEST(HandlerAlone, ReadsPartsAndThoseBeforeAFailureAreKept) {
  const auto reply = sluice::test_handle(
      [](sluice::Reader& reader, sluice::Parts& parts) {
        for (sluice::Message part; reader.next(part);)
          parts.write(part.text());
        throw std::runtime_error("no more");
      },
      sluice::test_message({"a", "", "bc"}));
  EXPECT_THAT(reply.parts, ::testing::ElementsAre("a", "", "bc"));
  EXPECT_EQ(reply.text, "abc");
  EXPECT_EQ(reply.error, "no more");
  EXPECT_THROW(sluice::test_handle([](const sluice::Message&) {}, sluice::test_message({"a", "b"})),
               std::invalid_argument);
}

TEST(HandlerAlone, ReturningEndsAReplyInParts) {
  const auto unended =
      sluice::test_handle([](const sluice::Message&, sluice::Parts& parts) { parts.write("a"); },
                          sluice::test_message(""));
  EXPECT_THAT(unended.parts, ::testing::ElementsAre("a"));
  EXPECT_FALSE(unended.error);
  EXPECT_FALSE(
      sluice::test_handle([](sluice::Reader&, sluice::Parts&) {}, sluice::test_message("")).error);
}

TEST(HandlerAlone, OnlyAHandlerErrorHasACode) {
  const auto fails_with = [](int code) {
    return sluice::test_handle(
        [code](const sluice::Message&) { throw sluice::HandlerError(code, "no such order"); },
        sluice::test_message(""));
  };
  EXPECT_EQ(fails_with(404).code, 404);
  EXPECT_EQ(fails_with(404).error, "no such order");
  EXPECT_EQ(fails_with(32768).code, 0);
  EXPECT_THAT(fails_with(-1).error.value_or(""), ::testing::HasSubstr("not -1: no such order"));
}

TEST(HandlerAlone, WhatARequesterWouldNotGetIsAnError) {
  const auto large = sluice::test_handle(
      [](const sluice::Message&) { return std::string(SLUICE_MAX_MESSAGE_BYTES + 1, 'x'); },
      sluice::test_message(""));
  EXPECT_THAT(large.error.value_or(""), ::testing::HasSubstr("16 MiB"));
}

TEST(HandlerAlone, InCTheReplyOutlivesTheMessageAndEndsOnce) {
  sluice_message* message = nullptr;
  const sluice_test_reply* reply = nullptr;
  sluice_error error;
  ASSERT_EQ(sluice_test_message("ab", 2, &message, &reply, &error), 0);
  EXPECT_EQ(sluice_reply(nullptr, message, message->data, 1, SLUICE_PART, &error), 0);
  EXPECT_EQ(sluice_reply(nullptr, message, "c", 1, SLUICE_PART | SLUICE_LAST, &error), 0);
  EXPECT_EQ(sluice_reply(nullptr, message, "d", 1, 0, &error), -1);
  EXPECT_EQ(error.reason, SLUICE_CANCELLED);
  sluice_free(message);
  EXPECT_STREQ(reply->text, "ac");
  ASSERT_EQ(reply->count, 2U);
  EXPECT_STREQ(static_cast<const char*>(reply->parts[1]->data), "c");
  EXPECT_EQ(reply->error, nullptr);
  sluice_test_free(reply);
}

TEST(HandlerAlone, InCFreeingTheReplyCancelsTheCall) {
  sluice_message* message = nullptr;
  sluice_message* part = nullptr;
  const sluice_test_reply* reply = nullptr;
  sluice_error error;
  EXPECT_EQ(sluice_test_message(nullptr, 1, &message, &reply, &error), -1);
  EXPECT_EQ(sluice_test_add_part(nullptr, "b", 1, &error), -1);
  ASSERT_EQ(sluice_test_message("a", 1, &message, &reply, &error), 0);
  ASSERT_EQ(sluice_test_add_part(message, "b", 1, &error), 0);
  sluice_test_free(reply);
  EXPECT_EQ(sluice_read(nullptr, message, &part, -1, &error), -1);
  EXPECT_EQ(error.reason, SLUICE_CANCELLED);
  EXPECT_EQ(sluice_reply(nullptr, message, "", 0, 0, &error), -1);
  EXPECT_EQ(error.reason, SLUICE_CANCELLED);
  sluice_free(message);
}

}  // namespace
